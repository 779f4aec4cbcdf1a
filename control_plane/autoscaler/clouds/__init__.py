"""Node groups of AWS, Google Cloud and Azure for the node autoscaler, each through its own library."""
