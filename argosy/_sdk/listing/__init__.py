"""Selects, pages and caches collections of objects, for resource handles and informers."""
