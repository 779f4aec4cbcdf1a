"""Issues and renews a cluster's certificates, and maintains the kubeconfigs that hold them."""
