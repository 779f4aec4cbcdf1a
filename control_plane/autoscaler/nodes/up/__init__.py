"""Node scale-up: estimate how many nodes each group would need, choose a group, and request the nodes."""
