"""What the processes of a cluster share: startup, lookups, the pod network and the packet shaper."""
