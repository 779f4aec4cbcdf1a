"""Shows etcd, the control plane, DNS and kube-proxy as pods in kube-system, with the health of their processes."""
