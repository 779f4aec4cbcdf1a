"""The fields of the Kubernetes protobuf messages in meta/v1, as a text table.

`api_types.messages` explains and parses the table. Field numbers are part of the wire format and must never change.
"""

MESSAGES = """\
APIGroup
  1 name string!; 2 versions []GroupVersionForDiscovery!; 3 preferredVersion GroupVersionForDiscovery;
  4 serverAddressByClientCIDRs []ServerAddressByClientCIDR
APIGroupList
  1 groups []APIGroup!
APIResource
  1 name string!; 2 namespaced bool!; 3 kind string!; 4 verbs *Strings!; 5 shortNames []string;
  6 singularName string!; 7 categories []string; 8 group string; 9 version string; 10 storageVersionHash string
APIResourceList
  1 groupVersion string!; 2 resources []APIResource!
APIVersions
  1 versions []string!; 2 serverAddressByClientCIDRs []ServerAddressByClientCIDR!
Condition
  1 type string!; 2 status string!; 3 observedGeneration int64; 4 lastTransitionTime Time; 5 reason string!;
  6 message string!
DeleteOptions
  1 gracePeriodSeconds *int64; 2 preconditions *Preconditions; 3 orphanDependents *bool; 4 propagationPolicy *string;
  5 dryRun []string; 6 ignoreStoreReadErrorWithClusterBreakingPotential *bool
FieldSelectorRequirement
  1 key string!; 2 operator string!; 3 values []string
GroupResource
  1 group string!; 2 resource string!
GroupVersionForDiscovery
  1 groupVersion string!; 2 version string!
GroupVersionKind
  1 group string!; 2 version string!; 3 kind string!
LabelSelector
  1 matchLabels map[string]string; 2 matchExpressions []LabelSelectorRequirement
LabelSelectorRequirement
  1 key string!; 2 operator string!; 3 values []string
ListMeta
  1 selfLink string; 2 resourceVersion string; 3 continue string; 4 remainingItemCount *int64; 5 shardInfo *ShardInfo
ManagedFieldsEntry
  1 manager string; 2 operation string; 3 apiVersion string; 4 time *Time; 6 fieldsType string; 7 fieldsV1 *FieldsV1;
  8 subresource string
ObjectMeta
  1 name string; 2 generateName string; 3 namespace string; 4 selfLink string; 5 uid string; 6 resourceVersion string;
  7 generation int64; 8 creationTimestamp Time!OmitUnsetCreationTimestamp; 9 deletionTimestamp *Time;
  10 deletionGracePeriodSeconds *int64; 11 labels map[string]string; 12 annotations map[string]string;
  13 ownerReferences []OwnerReference; 14 finalizers []string; 17 managedFields []ManagedFieldsEntry
OwnerReference
  1 kind string!; 3 name string!; 4 uid string!; 5 apiVersion string!; 6 controller *bool; 7 blockOwnerDeletion *bool
PartialObjectMetadata
  1 metadata ObjectMeta
Preconditions
  1 uid *string; 2 resourceVersion *string
ServerAddressByClientCIDR
  1 clientCIDR string!; 2 serverAddress string!
ShardInfo
  1 selector string!
Status
  1 metadata ListMeta; 2 status string; 3 message string; 4 reason string; 5 details *StatusDetails; 6 code int32
StatusCause
  1 reason string; 2 message string; 3 field string
StatusDetails
  1 name string; 2 group string; 3 kind string; 4 causes []StatusCause; 5 retryAfterSeconds int32; 6 uid string
TypeMeta
  1 kind string; 2 apiVersion string
"""
