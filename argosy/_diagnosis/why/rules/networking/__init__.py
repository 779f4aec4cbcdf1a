"""The rules for Services, Ingresses, the Gateway API, DNS, NetworkPolicies and the pod network."""
