"""A cluster's desired state as data: its configuration, its topology and its processes' command lines."""
