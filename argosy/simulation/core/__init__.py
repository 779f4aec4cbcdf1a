"""Runs the real control plane on virtual time, with models of kubelets, machines and disks."""
