"""Upgrades the cluster to the next Kubernetes minor version with `argosy upgrade`. This is not undone."""

import sys
from typing import Final

from argosy._faults.engine.changes.change import Change, NoEffect
from argosy._faults.engine.changes.runner import ChangeRunner, StepFailed
from argosy._faults.engine.changes.running import run_command
from argosy._faults.engine.disturbance import ALL, Disturbance, Kind
from argosy._faults.engine.disturbances.step import wait_for_step
from argosy._faults.engine.evidence import Category
from argosy._kube import versions
from argosy._kube.objects import meta, selectors
from argosy.deploy.faults.fault import FaultError
from argosy.deploy.nodes.evictions import describe_loss, evict_pod
from argosy.deploy.spec.cluster import ClusterConfig

NODE_TIMEOUT_S: Final = 600.0
"""A last resort for each node. The command has its own timeouts, and its errors say more."""


def choose_version(config: ClusterConfig) -> str:
    """Return the version to upgrade to, or that of an unfinished upgrade. Raises FaultError if there is none."""
    current = config.kubernetes_version
    if config.former_version_nodes:
        return current
    if not (later := versions.VERSIONS[versions.VERSIONS.index(current) + 1 :]):
        raise FaultError(
            f"--kinds upgrade-kubernetes: the cluster already runs {current}, the latest version; "
            "create one with an earlier --kubernetes-version"
        )
    return later[0]


async def upgrade_cluster(change: Change, runner: ChangeRunner) -> None:
    """Upgrade the control plane and then each node. Raises NoEffect, Stuck, StepFailed or Interrupted."""
    version, nodes = choose_version(runner.config), len(runner.config.nodes)
    change.text = f"upgraded Kubernetes to {version}"
    flags = ["--kubernetes-version", version, "--name", change.cluster, "--timeout", f"{change.timeout_s:f}s"]
    # The target's replicas must survive the loss of an emptyDir, but nobody has agreed to any other loss.
    replicas = {meta.uid(pod) for pod in change.before if meta.controller_of(pod)}
    placed = [pod for pod in (await change.client.pods.list(namespace="")).items if meta.spec(pod).get("nodeName")]
    if others := [loss for pod in placed if (loss := describe_loss(pod)) and meta.uid(pod) not in replicas]:
        raise NoEffect(f"its drains would delete {'; '.join(others)}; delete those pods first")
    if any(map(describe_loss, placed)):
        flags.append("--accept-loss")

    async def call() -> str | None:
        words = [sys.executable, "-P", "-m", "argosy.cli", "upgrade", *flags]
        return await runner.run_outside(lambda environment: run_command(words, environment))

    try:
        problem = await wait_for_step(change, call, nodes * (change.timeout_s + NODE_TIMEOUT_S))
    finally:
        change.note_hit(change.before, spared=change.list_untouched(change.before))
    if problem:
        await _blame_budgets(change)
        raise StepFailed(problem)
    await change.wait_until_healthy("the recovery from the upgrade")
    if not change.hit:
        raise NoEffect("its drains evicted none of the target's pods")


async def _blame_budgets(change: Change) -> None:
    """Raise Stuck if a pod of the target cannot be evicted although all are ready, so that no drain can finish."""
    if not change.is_healthy():
        return
    for pod in change.list_untouched(change.before):
        if refusal := await evict_pod(change.client, pod, dry_run=True):
            budgets = (await change.client.poddisruptionbudgets.list(namespace=change.owners.namespace)).items
            subjects = [
                {**each, "apiVersion": "policy/v1", "kind": "PodDisruptionBudget"}
                for each in budgets
                if selectors.from_label_selector(meta.spec(each).get("selector")).matches(meta.labels(pod))
            ]
            raise await change.explain_stuck("a drain of the upgrade", refusal, subjects)


UPGRADE: Final = Disturbance(
    Category.CHANGE,
    kind=Kind(
        "upgrade-kubernetes",
        "upgrade Kubernetes",
        0,
        10,
        change=upgrade_cluster,
        first=ALL,
        later=(),
        spans_targets=True,
        disturbs_nodes=True,
    ),
)
