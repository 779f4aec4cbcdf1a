"""Network and DNS faults on pods."""
