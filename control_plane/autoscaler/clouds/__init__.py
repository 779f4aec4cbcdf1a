"""Node group providers for AWS, Google Cloud and Azure, each built on that cloud's SDK."""
