"""The controller for StorageVersionMigrations, which rewrites the stored objects of a resource."""
