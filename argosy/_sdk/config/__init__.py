"""Finds a cluster's address and credentials as kubectl does, in kubeconfig files or inside a pod."""
