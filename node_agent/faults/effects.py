"""Lists the kinds of effect that the injector applies. Each is imported only when a fault needs it."""

from typing import Final, NamedTuple

from argosy._kube.objects.chaos import pod_faults
from argosy.node_agent.faults.injection import Injection


class EffectKind(NamedTuple):
    """An implementation of `effect.Effect`, as `module:class`, and the fields of `spec.effect` that it applies."""

    factory: str
    fields: tuple[str, ...]

    def handles(self, injection: Injection) -> bool:
        """Return whether an injection is of this kind."""
        return any(field in injection.effects for field in self.fields)


EFFECTS: Final = {
    "pause": EffectKind("argosy.node_agent.faults.pause:Pauses", ("pause",)),
    "cpu-limit": EffectKind("argosy.node_agent.faults.cpu_limit:CpuLimits", ("cpuLimit",)),
    "network": EffectKind("argosy.node_agent.faults.network.effect:NetworkEffect", (*pod_faults.NETWORK, "dnsError")),
    "http": EffectKind("argosy.node_agent.faults.http.effect:HttpFaults", pod_faults.HTTP),
    "stress": EffectKind("argosy.node_agent.faults.stress:Stress", pod_faults.STRESS),
    "volume": EffectKind("argosy.node_agent.faults.tracing.effect:VolumeFaults", pod_faults.TRACED),
}
