"""Commands that show a cluster's health and logs."""
