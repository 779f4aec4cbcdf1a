"""Dynamic resource allocation (DRA): chooses the devices for a pod's ResourceClaims on a node. No I/O."""
