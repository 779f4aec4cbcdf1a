"""The supervisor, which keeps a cluster's processes and nodes running on this machine."""
