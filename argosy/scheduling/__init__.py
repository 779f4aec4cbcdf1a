"""Pod placement rules without I/O, shared by the scheduler, kubelet admission, DaemonSets and the autoscalers."""
