"""The checks of the baseline Pod Security Standard, which prevents known ways to escape a container.

The checks, their versions and their messages follow k8s.io/pod-security-admission `policy`.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from typing import Final

from argosy.control_plane.apiserver.pipeline.admission.pod_security.pod import (
    Breach,
    Candidate,
    context,
    in_containers,
    in_contexts,
    plural,
    pluralise,
    quote,
    using,
)
from argosy.objects.types import JsonObject

PROFILES: Final = ("Localhost", "RuntimeDefault")
APP_ARMOR: Final = "container.apparmor.security.beta.kubernetes.io/"
SECCOMP_POD: Final = "seccomp.security.alpha.kubernetes.io/pod"
SECCOMP_CONTAINER: Final = "container.seccomp.security.alpha.kubernetes.io/"

CAPABILITIES: Final = frozenset(
    {
        "AUDIT_WRITE",
        "CHOWN",
        "DAC_OVERRIDE",
        "FOWNER",
        "FSETID",
        "KILL",
        "MKNOD",
        "NET_BIND_SERVICE",
        "SETFCAP",
        "SETGID",
        "SETPCAP",
        "SETUID",
        "SYS_CHROOT",
    }
)
SELINUX_TYPES: Final = {
    "": 0,
    "container_t": 0,
    "container_init_t": 0,
    "container_kvm_t": 0,
    "container_engine_t": 31,
}
"""The allowed SELinux types, each with the minor release that first allowed it. `SYSCTLS` has the same form."""
SYSCTLS: Final = {
    "kernel.shm_rmid_forced": 0,
    "net.ipv4.ip_local_port_range": 0,
    "net.ipv4.tcp_syncookies": 0,
    "net.ipv4.ping_group_range": 0,
    "net.ipv4.ip_unprivileged_port_start": 0,
    "net.ipv4.ip_local_reserved_ports": 27,
    "net.ipv4.tcp_keepalive_time": 29,
    "net.ipv4.tcp_fin_timeout": 29,
    "net.ipv4.tcp_keepalive_intvl": 29,
    "net.ipv4.tcp_keepalive_probes": 29,
}
OWN_USERS_SINCE: Final = 35
"""The minor release that relaxed some checks for pods in a user namespace, which are not root on the host."""


def outside(profile: JsonObject | None, allowed: Collection[str]) -> list[str]:
    """Return a list with the profile's type if the profile is set and its type is not allowed, otherwise []."""
    kind = "" if profile is None else str(profile.get("type") or "")
    return [] if profile is None or kind in allowed else [kind]


def app_armor(pod: Candidate) -> Breach | None:
    who, values = in_contexts(pod, lambda part: outside(part.get("appArmorProfile"), PROFILES))
    notes = sorted(
        f'{key}="{value}"'
        for key, value in pod.annotations.items()
        if key.startswith(APP_ARMOR) and value not in ("", "runtime/default") and not value.startswith("localhost/")
    )
    if notes:
        who = " and ".join(filter(None, (who, plural("annotation", notes))))
    if not who:
        return None
    values += notes
    return Breach(
        plural("forbidden AppArmor profile", values), f"{who} must not set AppArmor profile type to {quote(values)}"
    )


def added_capabilities(container: JsonObject, allowed: Collection[str]) -> list[str]:
    added = (context(container).get("capabilities") or {}).get("add") or ()
    return [name for name in added if name not in allowed]


def capabilities(pod: Candidate) -> Breach | None:
    names, found = in_containers(pod, lambda container: added_capabilities(container, CAPABILITIES))
    if not names:
        return None
    detail = f"{pluralise('container', names)} must not include {quote(found)} in securityContext.capabilities.add"
    return Breach("non-default capabilities", detail)


def host_namespaces(pod: Candidate) -> Breach | None:
    found = [f"{field}=true" for field in ("hostNetwork", "hostPID", "hostIPC") if pod.spec.get(field)]
    return Breach("host namespaces", ", ".join(found)) if found else None


def host_paths(pod: Candidate) -> Breach | None:
    names = [volume["name"] for volume in pod.spec.get("volumes") or () if volume.get("hostPath") is not None]
    return Breach("hostPath volumes", pluralise("volume", names)) if names else None


def host_ports(pod: Candidate) -> Breach | None:
    def faults(container: JsonObject) -> Iterator[str]:
        return (str(port["hostPort"]) for port in container.get("ports") or () if port.get("hostPort"))

    names, ports = in_containers(pod, faults)
    if not names:
        return None
    return Breach("hostPort", f"{using('container', names)} {plural('hostPort', ports)} {', '.join(ports)}")


def probed_hosts(pod: Candidate) -> Breach | None:
    def faults(container: JsonObject) -> Iterator[str]:
        hooks = container.get("lifecycle") or {}
        probes = (container.get(name) for name in ("livenessProbe", "readinessProbe", "startupProbe"))
        for handler in (*probes, hooks.get("postStart"), hooks.get("preStop")):
            for way in ("httpGet", "tcpSocket"):
                host = ((handler or {}).get(way) or {}).get("host")
                if host:
                    yield host

    names, hosts = in_containers(pod, faults)
    if not names:
        return None
    noun = "probe or lifecycle host"
    return Breach(noun, f"{using('container', sorted(names))} {pluralise(noun, hosts)}")


def privileged(pod: Candidate) -> Breach | None:
    names, _ = in_containers(pod, lambda container: ["true"] if context(container).get("privileged") else ())
    if not names:
        return None
    return Breach("privileged", f"{pluralise('container', names)} must not set securityContext.privileged=true")


def proc_mount(pod: Candidate) -> Breach | None:
    """Check procMount without exempting pods in a user namespace, as the restricted standard requires."""

    def faults(container: JsonObject) -> list[str]:
        kind = context(container).get("procMount")
        return [] if kind in (None, "Default") else [kind]

    names, kinds = in_containers(pod, faults)
    if not names:
        return None
    detail = f"{pluralise('container', names)} must not set securityContext.procMount to {quote(kinds)}"
    return Breach("procMount", detail)


def host_proc_mount(pod: Candidate) -> Breach | None:
    return None if pod.has_own_users and pod.minor >= OWN_USERS_SINCE else proc_mount(pod)


def se_linux(pod: Candidate) -> Breach | None:
    def faults(part: JsonObject) -> Iterator[str]:
        options = part.get("seLinuxOptions") or {}
        kind = options.get("type") or ""
        if SELINUX_TYPES.get(kind, pod.minor + 1) > pod.minor:
            yield f"type {kind}"
        yield from (field for field in ("user", "role") if options.get(field))

    who, found = in_contexts(pod, faults)
    if not who:
        return None
    kinds = [fault.removeprefix("type ") for fault in found if fault.startswith("type ")]
    complaints = [pluralise("type", kinds)] if kinds else []
    complaints += [f"{field} may not be set" for field in ("user", "role") if field in found]
    return Breach("seLinuxOptions", f"{who} set forbidden securityContext.seLinuxOptions: {'; '.join(complaints)}")


def seccomp_types(pod: Candidate) -> Breach | None:
    who, kinds = in_contexts(pod, lambda part: outside(part.get("seccompProfile"), PROFILES))
    if not who:
        return None
    return Breach("seccompProfile", f"{who} must not set securityContext.seccompProfile.type to {quote(kinds)}")


def seccomp(pod: Candidate) -> Breach | None:
    if pod.minor >= 19:
        return seccomp_types(pod)
    keys = {SECCOMP_POD, *(SECCOMP_CONTAINER + str(container.get("name")) for container in pod.containers)}
    notes = sorted(
        f'{key}="{value}"'
        for key, value in pod.annotations.items()
        if key in keys and value not in ("runtime/default", "docker/default") and not value.startswith("localhost/")
    )
    return Breach("seccompProfile", f"forbidden {plural('annotation', notes)} {', '.join(notes)}") if notes else None


def sysctls(pod: Candidate) -> Breach | None:
    names = [str(sysctl.get("name")) for sysctl in context(pod.spec).get("sysctls") or ()]
    found = [name for name in names if SYSCTLS.get(name, pod.minor + 1) > pod.minor]
    return Breach("forbidden sysctls", ", ".join(found)) if found else None


def host_process(pod: Candidate) -> Breach | None:
    def faults(part: JsonObject) -> list[str]:
        return ["true"] if (part.get("windowsOptions") or {}).get("hostProcess") else []

    who, _ = in_contexts(pod, faults)
    return (
        Breach("hostProcess", f"{who} must not set securityContext.windowsOptions.hostProcess=true") if who else None
    )
