"""The fields of the Kubernetes protobuf messages in authentication/v1, as a text table.

`api_types.messages` explains and parses the table. Field numbers are part of the wire format and must never change.
"""

MESSAGES = """\
BoundObjectReference
  1 kind string; 2 apiVersion string; 3 name string; 4 uid string
SelfSubjectReview
  1 metadata meta.ObjectMeta; 2 status SelfSubjectReviewStatus
SelfSubjectReviewStatus
  1 userInfo UserInfo
TokenRequest
  1 metadata meta.ObjectMeta; 2 spec TokenRequestSpec; 3 status TokenRequestStatus
TokenRequestSpec
  1 audiences []string!; 3 boundObjectRef *BoundObjectReference!; 4 expirationSeconds *int64!;
  5 attestations map[string]Strings
TokenRequestStatus
  1 token string!; 2 expirationTimestamp Time
TokenReview
  1 metadata meta.ObjectMeta; 2 spec TokenReviewSpec; 3 status TokenReviewStatus
TokenReviewSpec
  1 token string; 2 audiences []string
TokenReviewStatus
  1 authenticated bool; 2 user UserInfo; 3 error string; 4 audiences []string
UserInfo
  1 username string; 2 uid string; 3 groups []string; 4 extra map[string]Strings
"""
