"""The message tables of the API groups that upstream defines outside k8s.io/api."""
