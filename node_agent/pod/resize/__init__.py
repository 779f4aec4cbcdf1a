"""In-place pod resize: allocating the new resources and applying them to containers (KEP-1287)."""
