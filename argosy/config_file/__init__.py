"""Configuration files that people write by hand: read with their lines, and judged by a table of fields."""
