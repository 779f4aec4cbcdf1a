"""The fields of the Kubernetes protobuf messages in storagemigration/v1, as a text table.

`api_types.messages` explains and parses the table. Field numbers are part of the wire format and must never change.
"""

MESSAGES = """\
StorageVersionMigration
  1 metadata meta.ObjectMeta; 2 spec StorageVersionMigrationSpec; 3 status StorageVersionMigrationStatus
StorageVersionMigrationSpec
  1 resource meta.GroupResource
StorageVersionMigrationStatus
  1 conditions []meta.Condition; 2 resourceVersion string
"""
