"""The API server's access to etcd: the v3 client, the object encoding, transactional writes and encryption."""
