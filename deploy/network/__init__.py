"""The network that a cluster's components run in: a private LAN of namespaces, or the host's own."""
