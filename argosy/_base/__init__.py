"""Basics that any module may import. They depend only on the standard library."""
