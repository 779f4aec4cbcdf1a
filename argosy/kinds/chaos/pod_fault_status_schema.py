"""The OpenAPI definitions of a PodFault's status."""

from __future__ import annotations

from typing import Final

from argosy.kinds.chaos.group import META, array, reference, string, strings, struct

STATUS: Final = {
    "PodFaultStatus": struct(
        "PodFaultStatus reports which pods a fault affects.",
        {
            "phase": string(
                "Pending, Active once it is applied to every running pod that it selects, NoPods if it selects "
                "none, Failed if it cannot be applied to one, or Finished."
            ),
            "message": string("Why the fault is not active."),
            "startedAt": reference(META + "MicroTime", "When the duration began."),
            "pods": array(reference("PodFaultPod"), "The selected pods."),
            "peerAddresses": strings("The current addresses of spec.network's peers and cidrs."),
            "nodes": {
                "additionalProperties": array(reference("PodFaultResult"), "The results for one node's pods."),
                "description": "What each kubelet reports, by node name. A kubelet removes its entry after healing.",
                "type": "object",
            },
            "conditions": array(
                reference(META + "Condition"), "Ready is true once the fault has taken effect, and stays true."
            ),
        },
    ),
    "PodFaultResult": struct(
        "PodFaultResult is a kubelet's report on one pod.",
        {
            "uid": string("The pod's UID."),
            "state": string("Waiting (for the pod to run), Applied or Failed."),
            "message": string("Why the fault is not applied."),
        },
    ),
    "PodFaultPod": struct(
        "PodFaultPod is a selected pod.",
        {
            "namespace": string("The pod's namespace."),
            "name": string("The pod's name."),
            "uid": string("The pod's UID."),
            "node": string("The pod's node."),
            "state": string(
                "Pending until the kubelet reports, then Waiting (for the pod to run), Applied or Failed."
            ),
            "message": string("Why the fault is not applied."),
        },
    ),
}
