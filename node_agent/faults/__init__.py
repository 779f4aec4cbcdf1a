"""Applies PodFaults to the pods of one node.

A controller writes each PodFault's pods and peer addresses to its status, because a kubelet can read only its own
pods. A kubelet may write only its own entries in `status.nodes` and `status.hitsByNode`.

The `injector`, its `keeper`, the kubelet's `stand_in` and the `workers` run only while the node has faults. No effect
lives in the injector, so its death changes nothing for a pod. It checks and repairs the effects once a second, and a
lapse is counted from the last check that found the effect intact.

To add an effect, implement the interface in `effect.py`, register it in `effects.py`, and give it a case in
tests/support/fault_matrix.py.
"""
