package argosyhook

import ctrl "sigs.k8s.io/controller-runtime"

// NewManager is a variable, so this reaches its callers in every package and under every import name.
func init() { WrapManager(&ctrl.NewManager) }
