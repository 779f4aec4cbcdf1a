"""Shows etcd, the control plane and DNS as pods in kube-system, with the health of their processes."""
