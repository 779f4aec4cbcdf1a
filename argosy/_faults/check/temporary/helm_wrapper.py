"""Stands in for `helm` on a temporary cluster, so that each installation and upgrade goes as the team's own would.

It adds the check's patches. For a chart with Argo CD's phases or waves, it applies the objects in that order. It
then lets Helm record the release and remove what is gone. A user's step finds it first on its PATH.
"""

import asyncio
import json
import os
import subprocess
import sys
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from argosy._base.errors import UserError, describe_error
from argosy._faults.check.temporary import argo, patching
from argosy._faults.check.temporary.helm import FIELD_MANAGER, Helm
from argosy._kube.objects import meta
from argosy._kube.objects.errors import ApiError
from argosy._kube.objects.merge_patch import apply_merge_patch
from argosy._kube.objects.types import JsonObject
from argosy._sdk.client import Client
from argosy._sdk.manifests.reading import Manifest


def _is_deployment(words: Sequence[str]) -> bool:
    """Return whether Helm is to install or upgrade, without a post-renderer of the user's."""
    is_special = any(each.startswith(("--dry-run", "--post-renderer", "--help")) or each == "-h" for each in words)
    return not is_special and not {"install", "upgrade"}.isdisjoint(words) and "plugin" not in words


def _read_release(release: JsonObject) -> list[Manifest]:
    """Return a release's objects and hooks. The objects get the marks by which Helm takes them for its own."""
    texts = [release["manifest"], *(each["manifest"] for each in release.get("hooks") or ())]
    names = {"meta.helm.sh/release-name": release["name"], "meta.helm.sh/release-namespace": release["namespace"]}
    marks = {"metadata": {"labels": {"app.kubernetes.io/managed-by": "Helm"}, "annotations": names}}
    found = patching.read_rendered("the chart", "\n---\n".join(texts))
    return [
        each if argo.is_hook(each.obj) else replace(each, obj=dict(apply_merge_patch(each.obj, marks)))
        for each in found
    ]


async def _sync(manifests: Sequence[Manifest], namespace: str) -> None:
    async with Client.from_kubeconfig() as client:
        await argo.sync(client, manifests, namespace, FIELD_MANAGER)


def main(program: str, directory: str, settings: str, *words: str) -> None:
    """Become Helm. Raises UserError or ApiError."""
    chosen = json.loads(settings)
    helm = Helm(Path(directory), chosen["patches"])
    if not _is_deployment(words):
        os.execv(program, [program, *words])  # noqa: S606
    # Helm would take the hooks of Argo CD for objects that it has to own.
    flags, plugins = helm.build_patching(argo.HOOK if chosen["is_argo"] else "")
    if chosen["is_argo"]:
        command = [program, *words, *flags, helm.dry_run_flag, "--output=json"]
        done = subprocess.run(command, env=os.environ | plugins, stdout=subprocess.PIPE, check=False)
        if done.returncode:
            sys.exit(done.returncode)
        release, patched = json.loads(done.stdout), helm.list_patched()
        hooks = [each for each in patched if argo.HOOK in meta.annotations(each.obj)]
        asyncio.run(_sync([*_read_release(release), *hooks], release["namespace"]))
        # A second rendering could generate other passwords. Helm 4 takes its tests from this output too.
        lasting = Path(directory, "synced.yaml")
        lasting.write_bytes(patching.format_objects(each.obj for each in patched if each not in hooks))
        flags, plugins = helm.build_post_renderer("cat", str(lasting))
        flags.append("--no-hooks")
    os.execve(program, [program, *words, *flags], os.environ | plugins)  # noqa: S606


if __name__ == "__main__":
    try:
        main(*sys.argv[1:])
    except (UserError, ApiError) as problem:
        sys.exit(f"Error: {describe_error(problem)}")
