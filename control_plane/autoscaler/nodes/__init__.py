"""The node autoscaler (upstream: Cluster Autoscaler).

It adds nodes for unschedulable pods and removes unneeded ones.
"""
