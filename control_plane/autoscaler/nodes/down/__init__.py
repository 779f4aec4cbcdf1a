"""Node scale-down: find unneeded nodes, check what blocks their removal, and remove them."""
