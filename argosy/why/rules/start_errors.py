"""Explains why the container runtime refused to start a container, from the words of runc and crun."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from argosy.objects import meta
from argosy.objects.types import JsonObject
from argosy.why.rules.phrases import suggest_names
from argosy.why.snapshot import Snapshot

_MOUNT: Final = re.compile(r"\bmount(?:ing|point)?\b|\bmkdir|not a directory|read-only file system", re.IGNORECASE)
_COMMAND: Final = re.compile(r"\bexec(?:utable|ve)?\b|command", re.IGNORECASE)
_ADVICE: Final = (
    (
        re.compile(r"capset: |unable to apply caps"),
        "the node's host lacks a capability that the container adds: remove the capability, or make the container "
        "privileged",
    ),
    (
        re.compile(r"nul(?:l)? byte|environment variable", re.IGNORECASE),
        "remove the NUL byte from the variable's value, or mount binary data as a file",
    ),
    (re.compile(r"chdir"), "fix its workingDir"),
    (
        re.compile(r"memory limit|OOM-killed", re.IGNORECASE),
        "raise its memory limit; the suffix `m` means millibytes",
    ),
)


class StartError(NamedTuple):
    """The wording of a finding about a container that did not start. `cause` follows the container's name."""

    cause: str
    evidence: str
    advice: str


def find_unknown_sub_paths(
    snapshot: Snapshot, pod: JsonObject, mounts: Sequence[JsonObject], kinds: Sequence[str]
) -> Iterator[StartError]:
    """Yield the mounts whose subPath names no file of their volume, which is of one of `kinds`: ConfigMap or Secret.

    The kubelet creates such a subPath as an empty directory.
    """
    volumes = {each.get("name"): each for each in meta.spec(pod).get("volumes") or ()}
    for mount in mounts:
        sub_path, volume = mount.get("subPath"), volumes.get(mount.get("name"), {})
        kind, source = ("Secret", volume["secret"]) if "secret" in volume else ("ConfigMap", volume.get("configMap"))
        if not sub_path or not source or source.get("optional") or kind not in kinds:
            continue
        name = source.get("name") or source.get("secretName", "")
        files = [each["path"] for each in source.get("items") or ()] or snapshot.data_keys(
            kind, meta.namespace(pod), name
        )
        wanted = "".join(f"{part}/" for part in sub_path.split("/") if part not in ("", "."))
        if files is not None and not any(f"{each}/".startswith(wanted) for each in files):
            yield StartError(
                f"gets an empty directory at {mount['mountPath']}, as subPath {sub_path} is not in {kind} {name}",
                suggest_names(sub_path, files),
                "use one of the volume's files as the subPath",
            )


def _explain_mount(snapshot: Snapshot, pod: JsonObject, container: JsonObject, error: str) -> StartError:
    mounts = container.get("volumeMounts") or ()
    named = [each for each in mounts if re.search(rf"{re.escape(each['mountPath'].strip('/'))}/?(?![\w./-])", error)]
    failed = max(named, key=lambda each: len(each["mountPath"]), default=None)
    for unknown in find_unknown_sub_paths(snapshot, pod, [failed] if failed else mounts, ("ConfigMap", "Secret")):
        return unknown
    if failed is None:
        return StartError("cannot be started, because a mount fails", "", "compare the error with its volumeMounts")
    path = failed["mountPath"]
    what = f"subPath {failed['subPath']} of volume" if failed.get("subPath") else "volume"
    cause = f"cannot mount {what} {failed['name']} at {path}"
    for outer in mounts:
        if outer is not failed and path.startswith(f"{outer['mountPath'].rstrip('/')}/"):
            evidence = f"that path is inside volume {outer['name']}, which is mounted at {outer['mountPath']}"
            return StartError(cause, evidence, "mount it elsewhere, or combine both in one projected volume")
    return StartError(cause, "", "mount a directory only over a directory, and a file (by subPath) over a file")


def explain_start_error(snapshot: Snapshot, pod: JsonObject, container: JsonObject, error: str) -> StartError:
    """Explain the runtime's `error` for a container of a pod."""
    for pattern, advice in _ADVICE:
        if pattern.search(error):
            return StartError("cannot be started", "", advice)
    # Only the runtime's own words count, not the paths and commands that it quotes.
    words = re.sub(r"`[^`]*`|\"[^\"]*\"", "", error)
    if _COMMAND.search(words):
        return StartError("cannot be started", "", "fix its command, or use an image that contains the command")
    if _MOUNT.search(words):
        return _explain_mount(snapshot, pod, container, error)
    return StartError("cannot be started", "", "fix the error above")
