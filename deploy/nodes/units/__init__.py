"""Lets scripts manage a node's kubelet and containerd as they manage the systemd units in kind's nodes."""
