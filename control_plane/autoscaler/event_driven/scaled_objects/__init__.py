"""ScaledObjects, of Argosy's group and of KEDA's: the replicas of a workload."""
