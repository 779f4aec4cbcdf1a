"""Adds to a pod's template the volume and the helper containers that carry a Job's files. Does no I/O.

One emptyDir holds a tree with the files at their paths, and the pod's containers mount its topmost paths. An init
container waits for the inputs. Another container outlives the programs, because nothing can be read from a pod that
has finished. So this needs only exec, and the Job's own image needs neither a shell nor tar.
"""

import json
import os
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path, PurePosixPath
from typing import Final

import msgspec

from argosy._kube.objects import errors, meta
from argosy._kube.objects.types import JsonObject
from argosy._sdk.jobs.roles import HELPERS, INPUT_HELPER, OUTPUT_HELPER

VOLUME: Final = "argosy-files"
HOME: Final = "/argosy"
"""Where the helpers mount the volume."""
TREE: Final = "tree"
ANNOTATION: Final = "argosy.dev/files"
"""Records the inputs' and outputs' paths in the pod, for `Jobs.attach`."""
NOBODY_UID: Final = 65534
_SECURITY_FIELDS: Final = (
    *("runAsUser", "runAsGroup", "runAsNonRoot", "allowPrivilegeEscalation", "readOnlyRootFilesystem"),
    *("seccompProfile", "seLinuxOptions", "capabilities"),
)
_HELPER_RESOURCES: Final = {"requests": {"cpu": "10m", "memory": "32Mi"}, "limits": {"cpu": "1", "memory": "128Mi"}}
# Each side creates the FIFO, because either can come first. The tree exists if the pod's sandbox was recreated.
_AWAIT_INPUTS: Final = f"cd {HOME}; trap 'exit 1' TERM; mkfifo in 2>/dev/null; [ -d {TREE} ] || read x <in"
# A pod that is being deleted still has its grace period in which to hand over its files.
_AWAIT_FETCH: Final = f"cd {HOME}; trap '' TERM; mkfifo out 2>/dev/null; read x <out"

type LocalPath = str | os.PathLike[str]


@dataclass(frozen=True)
class Files:
    """The files that go into and come out of each pod of a Job."""

    inputs: Mapping[PurePosixPath, Path] = field(default_factory=dict)
    outputs: Sequence[str] = ()
    """Absolute paths. Those of directories end with a slash."""
    output_dir: Path | None = None
    helper_image: str = ""


def parse_files(
    inputs: Mapping[str, LocalPath] | None, outputs: Sequence[str], output_dir: LocalPath | None, helper_image: str
) -> Files:
    """Check the arguments of a run. Raises ApiError 400, or OSError if an input does not exist."""
    if isinstance(outputs, str) or not isinstance(inputs or {}, Mapping):
        raise errors.bad_request(
            "inputs must map paths in the pod to local paths, and outputs must be a list of paths"
        )
    if outputs and not output_dir:
        raise errors.bad_request("outputs needs output_dir, the local directory to which they are copied")
    sources = {_parse_path(path): Path(source).resolve(strict=True) for path, source in (inputs or {}).items()}
    paths = [_parse_path(each) for each in outputs]
    if len(sources) < len(inputs or ()):
        raise errors.bad_request("two of the inputs have the same path in the pod")
    if len({each.name for each in paths}) < len(paths):
        raise errors.bad_request("two of the outputs have the same name; fetch a directory that holds both")
    # A path must be mounted as a file or as a directory before the program shows which it is.
    texts = [
        str(path) if _is_file(path, str(given), sources) else f"{path}/"
        for path, given in zip(paths, outputs, strict=True)
    ]
    return Files(sources, texts, Path(output_dir).absolute() if output_dir else None, helper_image)


def _is_file(path: PurePosixPath, given: str, sources: Mapping[PurePosixPath, Path]) -> bool:
    return sources[path].is_file() if path in sources else bool(path.suffix) and not given.endswith("/")


def _parse_path(text: str) -> PurePosixPath:
    path = PurePosixPath(text)
    if not path.is_absolute() or not path.name or ".." in path.parts or "\0" in str(path):
        raise errors.bad_request(
            f"invalid path {str(text)!r}: a path in the pod must be absolute, like /data/input.csv"
        )
    return PurePosixPath("/", *path.parts[1:])  # POSIX keeps two leading slashes.


def read_recorded(job: JsonObject) -> tuple[list[str], list[str]]:
    """Return the paths of the inputs and outputs with which a Job was created. Raises ApiError 400."""
    try:
        recorded = msgspec.json.decode(meta.annotations(job).get(ANNOTATION, "{}"), type=dict[str, list[str]])
    except msgspec.MsgspecError as error:
        raise errors.bad_request(f"the annotation {ANNOTATION} of Job {meta.name(job)} is invalid: {error}") from None
    outputs = recorded.get("outputs", [])
    for each in outputs:  # They become local names, and anybody who may edit the Job can change them.
        _parse_path(each)
    return recorded.get("inputs", []), outputs


def add_helpers(job: JsonObject, files: Files) -> None:
    """Change a manifest in place so that its pods receive and keep the files."""
    if not files.inputs and not files.outputs:
        return
    spec = meta.spec(job)["template"]["spec"]
    main = spec["containers"][0]
    own_outputs = _list_own_outputs(spec, files)
    paths = {*files.inputs, *map(PurePosixPath, own_outputs)}
    topmost = sorted(path for path in paths if paths.isdisjoint(path.parents))
    mounts = [{"name": VOLUME, "mountPath": str(path), "subPath": f"{TREE}{path}"} for path in topmost]
    borrowed = _borrow_mounts(spec, files)
    for each in (*(spec.get("initContainers") or ()), *spec["containers"]):
        each["volumeMounts"] = [*(each.get("volumeMounts") or ()), *mounts]
    spec["volumes"] = [*(spec.get("volumes") or ()), {"name": VOLUME, "emptyDir": {}}]
    # The kubelet itself creates a missing subPath, as a directory that everybody may write.
    if files.inputs or any(not each.endswith("/") or PurePosixPath(each) not in topmost for each in own_outputs):
        helper = _build_helper(INPUT_HELPER, _AWAIT_INPUTS, spec, main, files.helper_image)
        spec["initContainers"] = [helper, *(spec.get("initContainers") or ())]
    if files.outputs:
        helper = _build_helper(OUTPUT_HELPER, _AWAIT_FETCH, spec, main, files.helper_image)
        helper["volumeMounts"] += borrowed
        spec["containers"] = [*spec["containers"], helper]
    recorded = {"inputs": list(map(str, files.inputs)), "outputs": list(files.outputs)}
    job["metadata"]["annotations"][ANNOTATION] = json.dumps(recorded)


def remove_helpers(job: JsonObject) -> None:
    """Undo `add_helpers` in place, for a Job that is run again."""
    if job["metadata"]["annotations"].pop(ANNOTATION, None) is None:
        return
    spec = meta.spec(job)["template"]["spec"]
    spec["volumes"] = [each for each in spec.get("volumes") or () if each["name"] != VOLUME]
    for key in ("initContainers", "containers"):
        spec[key] = [each for each in spec.get(key) or () if each["name"] not in HELPERS]
        for each in spec[key]:
            each["volumeMounts"] = [mount for mount in each.get("volumeMounts") or () if mount["name"] != VOLUME]


def list_placeholders(pod: JsonObject, files: Files) -> list[str]:
    """Return the outputs that must exist in the tree before they can be mounted."""
    inputs = set(files.inputs)
    own = _list_own_outputs(meta.spec(pod), files)
    return [each for each in own if inputs.isdisjoint([PurePosixPath(each), *PurePosixPath(each).parents])]


def _list_own_outputs(spec: JsonObject, files: Files) -> list[str]:
    """Return the outputs that are in none of the pod's own volumes."""
    points = [mount["mountPath"] for mount in _list_own_mounts(spec)]
    return [each for each in files.outputs if not any(map(PurePosixPath(each).is_relative_to, points))]


def _list_own_mounts(spec: JsonObject) -> Iterable[JsonObject]:
    """Return the containers' own mounts. Where several have one path, the first container's counts."""
    mounts = (mount for each in reversed(spec["containers"]) for mount in each.get("volumeMounts") or ())
    own = (mount for mount in mounts if mount["name"] != VOLUME and not mount["mountPath"].startswith(f"{HOME}/"))
    return {PurePosixPath(mount["mountPath"]): mount for mount in own}.values()


def _borrow_mounts(spec: JsonObject, files: Files) -> list[JsonObject]:
    """Return mounts that show the output helper, within the tree, those of the pod's volumes that hold outputs."""
    borrowed = []
    for mount in _list_own_mounts(spec):
        point = PurePosixPath(mount["mountPath"])
        if any(point.is_relative_to(each) or PurePosixPath(each).is_relative_to(point) for each in files.outputs):
            if mount.get("subPathExpr"):
                raise errors.bad_request(f"outputs cannot be fetched from {point}, because it has a subPathExpr")
            source = {key: mount[key] for key in ("name", "subPath") if key in mount}
            borrowed.append(source | {"mountPath": f"{HOME}/{TREE}{point}", "readOnly": True})
    return borrowed


def _build_helper(name: str, script: str, spec: JsonObject, main: JsonObject, image: str) -> JsonObject:
    """Return a helper that passes the quotas and security policies which the main container does."""
    security = {key: value for key, value in (main.get("securityContext") or {}).items() if key in _SECURITY_FIELDS}
    if "capabilities" in security:
        security["capabilities"] = {"drop": security["capabilities"].get("drop") or []}
    effective = (spec.get("securityContext") or {}) | security
    if effective.get("runAsNonRoot") and "runAsUser" not in effective:  # The helper's image would run as root.
        security["runAsUser"] = NOBODY_UID
    given = main.get("resources") or {}
    limits = {key: value for key, value in _HELPER_RESOURCES["limits"].items() if key in (given.get("limits") or {})}
    names = {*limits, *(given.get("requests") or ())}
    requests = {key: value for key, value in _HELPER_RESOURCES["requests"].items() if key in names}
    return {
        "name": name,
        "image": image,
        "command": ["sh", "-c", script],
        "securityContext": security,
        "resources": {"requests": requests, "limits": limits},
        "volumeMounts": [{"name": VOLUME, "mountPath": HOME}],
    }
