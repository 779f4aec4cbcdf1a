"""A `crictl` with the commands that scripts run in kind's nodes, for hosts that lack the real one."""
