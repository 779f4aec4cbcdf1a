"""Subresources that need their own handler, such as scale, binding, eviction, token and approval."""
