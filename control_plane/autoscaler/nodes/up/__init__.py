"""More nodes: how many each group would need, which group is taken, and asking for them."""
