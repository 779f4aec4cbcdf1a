"""The ways to other machines' pods, direct or through a VXLAN tunnel; nodes and control planes keep them alike."""
