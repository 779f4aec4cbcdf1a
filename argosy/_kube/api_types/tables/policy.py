"""The fields of the Kubernetes protobuf messages in policy/v1, as a text table.

`api_types.messages` explains and parses the table. Field numbers are part of the wire format and must never change.
"""

MESSAGES = """\
Eviction
  1 metadata meta.ObjectMeta; 2 deleteOptions *meta.DeleteOptions
PodDisruptionBudget
  1 metadata meta.ObjectMeta; 2 spec PodDisruptionBudgetSpec; 3 status PodDisruptionBudgetStatus
PodDisruptionBudgetSpec
  1 minAvailable *IntOrString; 2 selector *meta.LabelSelector; 3 maxUnavailable *IntOrString;
  4 unhealthyPodEvictionPolicy *string
PodDisruptionBudgetStatus
  1 observedGeneration int64; 2 disruptedPods map[string]Time; 3 disruptionsAllowed int32!; 4 currentHealthy int32!;
  5 desiredHealthy int32!; 6 expectedPods int32!; 7 conditions []meta.Condition
"""
