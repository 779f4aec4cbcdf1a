"""The control plane of a cluster without nodes, in one unprivileged process. `argosy up --api-only` runs it."""
