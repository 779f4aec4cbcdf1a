"""Static estimation of the worst-case cost of a CEL expression."""
