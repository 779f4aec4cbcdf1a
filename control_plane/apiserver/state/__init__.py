"""The API server's state: etcd storage, the watch cache and the table of served resources."""
