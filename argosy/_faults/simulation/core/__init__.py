"""Runs the real control plane on virtual time, with models of kubelets, machines and disks.

The API server, etcd's state machine, the controllers, the scheduler, the HPA, KEDA, the node autoscaler and the
kubelet's code for a pod's status are real. There is no VPA. Raft, TLS and leader election are left out, because they
only matter when the control plane fails, and so is each `Shortcut`. A test runs one scenario with and without the
shortcuts, and compares every decision and its time.

In the model, images, Secrets and ConfigMaps are never missing, and there is no node-pressure eviction. `Hooks` supply
metrics and trigger values. The seed chooses each message's delay and each component's start time. An exception that a
component logs fails the run, and so does a loop that never lets time pass.
"""
