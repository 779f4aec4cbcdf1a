"""Routes traffic to other machines' pods, directly or through a VXLAN tunnel, for nodes and control planes."""
