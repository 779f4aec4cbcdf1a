"""The fields of the Kubernetes protobuf messages in scheduling/v1alpha3 that a Job embeds, as a text table.

`api_types.messages` explains and parses the table. Field numbers are part of the wire format and must never change.
"""

MESSAGES = """\
TopologyConstraint
  1 key string!
WorkloadPodGroupAllDisruptionMode
WorkloadPodGroupBasicSchedulingPolicy
WorkloadPodGroupDisruptionMode
  1 single *WorkloadPodGroupSingleDisruptionMode; 2 all *WorkloadPodGroupAllDisruptionMode
WorkloadPodGroupGangSchedulingPolicy
  1 minCount *int32
WorkloadPodGroupResourceClaim
  1 name string!; 2 resourceClaimName *string; 3 resourceClaimTemplateName *string
WorkloadPodGroupSchedulingConstraints
  1 topology []TopologyConstraint
WorkloadPodGroupSchedulingPolicy
  1 basic *WorkloadPodGroupBasicSchedulingPolicy; 2 gang *WorkloadPodGroupGangSchedulingPolicy
WorkloadPodGroupSingleDisruptionMode
"""
