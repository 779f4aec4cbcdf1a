"""Protobuf messages of coordination/v1, in the notation of `api_types.messages`. Numbers never change."""

MESSAGES = """\
Lease
  1 metadata meta.ObjectMeta; 2 spec LeaseSpec
LeaseSpec
  1 holderIdentity *string; 2 leaseDurationSeconds *int32; 3 acquireTime *MicroTime; 4 renewTime *MicroTime;
  5 leaseTransitions *int32; 6 strategy *string; 7 preferredHolder *string
"""
