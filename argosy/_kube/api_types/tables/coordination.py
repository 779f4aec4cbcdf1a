"""The fields of the Kubernetes protobuf messages in coordination/v1, as a text table.

`api_types.messages` explains and parses the table. Field numbers are part of the wire format and must never change.
"""

MESSAGES = """\
Lease
  1 metadata meta.ObjectMeta; 2 spec LeaseSpec
LeaseSpec
  1 holderIdentity *string; 2 leaseDurationSeconds *int32; 3 acquireTime *MicroTime; 4 renewTime *MicroTime;
  5 leaseTransitions *int32; 6 strategy *string; 7 preferredHolder *string
"""
