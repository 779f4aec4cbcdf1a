"""Explains why the container runtime refused to start a container, from the words of runc and crun."""

import posixpath
import re
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from argosy._diagnosis.why.rules.phrases import format_list, suggest_names
from argosy._diagnosis.why.snapshot import Snapshot
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject

_RUNTIME_PREAMBLE: Final = re.compile(r"^.*(?:OCI runtime \w+ failed|unable to start container process): ")
_MOUNT: Final = re.compile(r"\bmount(?:ing|point)?\b|\bmkdir|not a directory|read-only file system", re.IGNORECASE)
_COMMAND: Final = re.compile(r"\bexec(?:utable|ve)?\b|command", re.IGNORECASE)
_PROGRAM: Final = re.compile(r"exec: \"([^\"]+)\"|`([^`]+)`")
UNHIDE_ADVICE: Final = (
    "mount the volume elsewhere, or single files of it with subPath; or put the file into the volume"
)
_ADVICE: Final = (
    (
        re.compile(r"exec format error", re.IGNORECASE),
        "use an image for the node's architecture; if the program is a script, begin it with a #! line",
    ),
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


def read_runtime_error(message: str) -> str:
    """Return the OCI runtime's own words in a kubelet's message, or an empty string if it has none."""
    found = _RUNTIME_PREAMBLE.match(message)
    return message[found.end() :].removesuffix(": unknown") if found else ""


def find_covering_mount(container: JsonObject, path: str) -> JsonObject | None:
    """Return the container's innermost volume mount that contains an absolute path, or None."""
    mounts = container.get("volumeMounts") or ()
    covering = [each for each in mounts if f"{path}/".startswith(posixpath.join("/", each["mountPath"], ""))]
    return max(covering, key=lambda each: len(each["mountPath"]), default=None)


def find_volume(pod: JsonObject, mount: JsonObject) -> JsonObject:
    """Return the pod's volume that a mount names."""
    return next((each for each in meta.spec(pod).get("volumes") or () if each.get("name") == mount.get("name")), {})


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


def _strip_quotes(error: str) -> str:
    """Return only the runtime's own words, without the paths and commands that it quotes."""
    return re.sub(r"`[^`]*`|\"[^\"]*\"", "", error)


def explain_program(pod: JsonObject, container: JsonObject, error: str) -> StartError | None:
    """Explain why the runtime cannot find or run a container's program, or return None if its error is another."""
    if not _COMMAND.search(_strip_quotes(error)):
        return None
    quoted = _PROGRAM.search(error)
    program = (quoted[1] or quoted[2]) if quoted else (container.get("command") or [""])[0]
    path = posixpath.normpath(posixpath.join(container.get("workingDir", ""), program))
    is_denied = bool(re.search(r"permission denied|not executable|not permitted", error, re.IGNORECASE))
    if " " in program.strip() and not is_denied:
        cause = "cannot be started, because a whole command line is taken as the name of its program"
        return StartError(cause, "", "give each word of its command or args as a list item, or run it with sh -c")
    if "/" in program and (mount := find_covering_mount(container, path)):
        where = f"volume {mount['name']}, which is mounted at {mount['mountPath']}"
        if not is_denied:
            evidence = "a volume hides the image's files in the directory where it is mounted"
            return StartError(f"cannot find {program} in {where}", evidence, UNHIDE_ADVICE)
        has_mode = find_volume(pod, mount).keys() & {"configMap", "secret", "projected"}
        advice = "set the volume's defaultMode to 0755" if has_mode else "make that file executable"
        return StartError(f"may not execute {program} in {where}", "", advice)
    if is_denied:
        return StartError("cannot be started", "", "name a file that its user may execute, or fix the file's mode")
    advice = "fix its command, or use an image that contains the command"
    if container.get("args") and not container.get("command") and program == container["args"][0]:
        advice = "set command too, because the image has no entrypoint and args replaces its default command"
    return StartError("cannot be started", _describe_search(container), advice)


def _describe_search(container: JsonObject) -> str:
    """Return the facts that affect where a container's program is found."""
    paths = [
        each["mountPath"] for each in container.get("volumeMounts") or () if "/run/secrets/" not in each["mountPath"]
    ]
    facts = [f"volumes replace the image's files at {format_list(paths)}"] if paths else []
    return "; ".join(
        facts + ["it sets its own PATH" for each in container.get("env") or () if each["name"] == "PATH"]
    )


def explain_start_error(snapshot: Snapshot, pod: JsonObject, container: JsonObject, error: str) -> StartError:
    """Explain the runtime's `error` for a container of a pod."""
    for pattern, advice in _ADVICE:
        if pattern.search(error):
            return StartError("cannot be started", "", advice)
    if program := explain_program(pod, container, error):
        return program
    if _MOUNT.search(_strip_quotes(error)):
        return _explain_mount(snapshot, pod, container, error)
    return StartError("cannot be started", "", "fix the error above")
