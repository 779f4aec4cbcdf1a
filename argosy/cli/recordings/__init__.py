"""Making recordings, and reading them."""
