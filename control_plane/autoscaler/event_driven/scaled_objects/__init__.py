"""ScaledObjects, which scale a workload's replicas, in both Argosy's API group and KEDA's."""
