"""Container images: pulling them, finding their credentials, and deciding which pods may use a cached one."""
