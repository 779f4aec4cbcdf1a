"""Commands that manage the parts of a running cluster: nodes, images, etcd members and add-ons."""
