"""Pod placement rules without I/O, shared by the scheduler, kubelet admission, DaemonSets and the autoscalers.

Always count a pod's resources with `resources.pod_requests`, which accounts for a resize in progress.
"""
