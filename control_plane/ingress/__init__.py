"""The ingress controller, which translates Ingress objects into the configuration of an nginx that it manages."""
