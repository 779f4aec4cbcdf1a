"""Access from the host to workloads in a cluster: published ports, addresses and URLs."""
