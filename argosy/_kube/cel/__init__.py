"""Kubernetes' dialect of the Common Expression Language (CEL), built on Google's cel-expr-python."""
