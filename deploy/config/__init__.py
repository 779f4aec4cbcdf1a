"""Reads cluster configuration files (kind's, with kubeadm patches, and Argosy's own) and registry settings."""
