"""The OpenAPI definitions of PodFault. Their descriptions are what `kubectl explain podfault` prints."""

from typing import Final

from argosy._kube.kinds.chaos.group import (
    META,
    array,
    boolean,
    integer,
    kind_definitions,
    number,
    reference,
    string,
    strings,
    struct,
)
from argosy._kube.kinds.chaos.pod_fault_io_schema import IO_EFFECTS, IO_OPTIONS
from argosy._kube.kinds.chaos.pod_fault_status_schema import STATUS

_SELECTOR: Final = {
    "namespaces": strings("The namespaces to select from, or `*` for all. The default is `default`."),
    "names": strings("Pod names, each as NAME or NAMESPACE/NAME."),
    "uids": strings("Select only pods with these UIDs, which leaves out their replacements."),
    "labelSelector": reference(META + "LabelSelector", "Pod labels. An empty selector matches every pod."),
    "service": string("The name of a Service, which stands for its pods whether or not they are ready."),
    "nodes": strings("Select only pods on these nodes."),
    "count": integer("Choose this many of the matching pods at random. The default is all of them."),
    "percent": integer("Choose this percentage of the matching pods at random, rounded up."),
}
_CORRELATION: Final = number("How much each packet's fate depends on that of the previous one, from 0 to 100.")
_CHANCE: Final = {"percent": number("The percentage of packets to affect."), "correlation": _CORRELATION}
_EFFECT: Final = struct(
    "PodFaultEffect says what happens to the pods. Set one field, any combination of delay, loss, duplicate, "
    "corrupt, reorder and bandwidth, or any of httpAbort, httpDelay, httpReplace and httpPatch, which act in that "
    "order.",
    {
        "kill": reference("PodFaultKill", "Delete the pods, once."),
        "containerKill": reference("PodFaultNoOptions", "Kill the containers with SIGKILL, once."),
        "failure": reference("PodFaultNoOptions", "Kill the containers and keep them from starting."),
        "pause": reference("PodFaultNoOptions", "Freeze the containers' processes. Their connections stay open."),
        "partition": reference("PodFaultPartition", "Drop all packets."),
        "delay": reference("PodFaultDelay", "Delay packets."),
        "loss": reference("PodFaultLoss", "Drop random packets."),
        "duplicate": reference("PodFaultChance", "Deliver random packets twice."),
        "corrupt": reference("PodFaultChance", "Flip one bit in random packets."),
        "reorder": reference("PodFaultReorder", "Let random packets skip the delay, so that they overtake others."),
        "bandwidth": reference("PodFaultBandwidth", "Limit the bandwidth of each pod, in each direction."),
        "dnsError": reference("PodFaultDnsError", "Replace the DNS responses that the pods receive over UDP."),
        "endpointDelay": reference("PodFaultEndpointDelay", "Publish the pods' changes late in their endpoints."),
        "cpuLimit": reference("PodFaultCpuLimit", "Lower the CPU limit of each container."),
        "cpuStress": reference("PodFaultCpuStress", "Use CPU time in the containers' cgroups."),
        "memoryStress": reference("PodFaultMemoryStress", "Use memory in the containers' cgroups."),
        "clockSkew": reference("PodFaultClockSkew", "Shift the clocks that the containers' processes read."),
        **IO_EFFECTS,
    },
)
_OPTIONS: Final = {
    "PodFaultNoOptions": struct("This effect has no options. Write it as `{}`.", {}),
    "PodFaultKill": struct(
        "PodFaultKill says how pods are deleted.",
        {"gracePeriodSeconds": integer("How long the pods may take to stop. The default is 0.")},
    ),
    "PodFaultPartition": struct(
        "PodFaultPartition says what the senders of the dropped packets notice.",
        {
            "refuse": boolean("Refuse new connections and reset open ones. By default, they get no response."),
            "openOnly": boolean("Drop only the packets of the TCP connections that are open at first, as a NAT may."),
        },
    ),
    "PodFaultDelay": struct(
        "PodFaultDelay is added latency.",
        {
            "latency": string("The delay, such as 100ms. It is at most 1m."),
            "jitter": string("How much the delay varies either way, such as 10ms."),
            "unordered": boolean("Let jitter reorder packets. By default they stay in order."),
            "correlation": _CORRELATION,
        },
        ["latency"],
    ),
    "PodFaultEndpointDelay": struct(
        "PodFaultEndpointDelay is how long EndpointSlices and Endpoints lag behind the pods.",
        {
            "latency": string("The delay, such as 5s. It is at most 24h."),
            "removalsOnly": boolean("Publish a pod that is new or has become ready without delay."),
        },
        ["latency"],
    ),
    "PodFaultChance": struct("PodFaultChance chooses packets at random.", _CHANCE, ["percent"]),
    "PodFaultLoss": struct(
        "PodFaultLoss chooses the packets that are lost.",
        {
            **_CHANCE,
            "resetReplies": boolean(
                "Lose only the data that a TCP server sends, and reset the client's connection in its place."
            ),
        },
        ["percent"],
    ),
    "PodFaultCpuLimit": struct(
        "PodFaultCpuLimit is a CPU limit. A container whose own limit is lower keeps that.",
        {"cpu": string("A quantity of at least 10m.")},
        ["cpu"],
    ),
    "PodFaultReorder": struct(
        "PodFaultReorder chooses the packets that are not delayed.",
        {**_CHANCE, "gap": integer("At most one in this many consecutive packets is chosen. The default is 1.")},
        ["percent"],
    ),
    "PodFaultBandwidth": struct(
        "PodFaultBandwidth is a rate limit.",
        {
            "rate": string("The limit, such as 512kbit or 10mbit."),
            "burstBytes": integer("How many bytes may pass at once after an idle period."),
            "limitBytes": integer("How many bytes may wait in the queue before packets are dropped."),
        },
        ["rate"],
    ),
    "PodFaultDnsError": struct(
        "PodFaultDnsError says which lookups fail, and how.",
        {
            "patterns": strings(
                "Host names, with or without the cluster's search domains. `*` matches any text and `?` one "
                "character. A name with a final dot is absolute. The default is all names."
            ),
            "action": string("Error (the default) responds with SERVFAIL, and Random with a random address."),
        },
    ),
    "PodFaultClockSkew": struct(
        "PodFaultClockSkew is an offset for clocks. The offsets of several faults add up.",
        {
            "offset": string("The offset, such as 10m, or -90s to set the clocks back."),
            "clocks": strings("The clocks to shift, such as CLOCK_MONOTONIC. The default is all wall clocks."),
        },
        ["offset"],
    ),
    "PodFaultCpuStress": struct(
        "PodFaultCpuStress is a CPU load. It counts against the container's limit.",
        {
            "workers": integer("The number of busy processes. The default is 1."),
            "load": integer("The percentage of one CPU that each tries to use. The default is 100."),
            "timeoutSeconds": integer("How long the processes are busy. By default, as long as the fault lasts."),
        },
    ),
    "PodFaultMemoryStress": struct(
        "PodFaultMemoryStress is a memory load. It counts against the container's limit.",
        {
            "size": string("A quantity such as 256Mi, or a percentage of the container's limit or else the node."),
            "oomScoreAdj": integer(
                "The oom_score_adj of the process that holds the memory. By default, exceeding the container's "
                "limit kills the container first."
            ),
        },
        ["size"],
    ),
}
_SPEC: Final = {
    "PodFaultSpec": struct(
        "PodFaultSpec describes a fault. It cannot be changed.",
        {
            "target": reference("PodFaultTarget", "The pods to affect, including those that appear later."),
            "effect": reference("PodFaultEffect", "What happens to them."),
            "network": reference("PodFaultNetwork", "The traffic that a network effect applies to."),
            "selectOnce": boolean(
                "Keep the targets and peers that are chosen first, instead of following their labels. They are kept "
                "by name, so a StatefulSet's replacement of one is affected too."
            ),
            "duration": string("How long the fault lasts, such as 30s. By default it lasts until it is deleted."),
        },
        ["target", "effect"],
    ),
    "PodFaultTarget": struct(
        "PodFaultTarget selects pods, which must match every field that is set.",
        {
            **_SELECTOR,
            "containers": strings(
                "The containers to kill, fail, pause, limit or stress, or whose volume or clock is affected. The "
                "default is the first container for stress, and otherwise all."
            ),
            "containerIDs": strings(
                "Limit stress, volume and clock effects to containers with these IDs, so that a restart ends them."
            ),
        },
    ),
    "PodFaultPeer": struct("PodFaultPeer selects pods, which must match every field that is set.", _SELECTOR),
    "PodFaultNetwork": struct(
        "PodFaultNetwork selects traffic. Without peers and cidrs it selects all, including the kubelet's probes.",
        {
            "direction": string(
                "Egress (what the pods send), Ingress or Both. The default is Both for partition and bandwidth, and "
                "otherwise Egress."
            ),
            "peers": array(reference("PodFaultPeer"), "The pods at the other end, directly or through a Service."),
            "cidrs": strings("The addresses or CIDRs at the other end. A ClusterIP stands for its endpoints."),
            "ports": array(
                {"format": "int64", "type": "integer"}, "Select only TCP packets with these destination ports."
            ),
            "exclusive": boolean("Of a pod's exclusive faults that select a packet, only one shapes it."),
        },
    ),
}

DEFINITIONS: Final = kind_definitions(
    "PodFault",
    "PodFault injects a fault into pods until it expires or is deleted. Its deletion completes once it is healed.",
    {"PodFaultEffect": _EFFECT, **_SPEC, **_OPTIONS, **IO_OPTIONS, **STATUS},
)
