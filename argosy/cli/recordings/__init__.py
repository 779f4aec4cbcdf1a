"""Commands that record a cluster, query recordings and open the web UI."""
