"""The process that provides failover between control planes on several machines."""
