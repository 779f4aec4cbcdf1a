"""Keeps a pod waiting while the data of one of its volumes is lost or has yet to be copied.

`argosy._kube.scheduling.lost_volumes` and `uncopied_volumes` beside it decide that.
"""

import os
from dataclasses import dataclass

from argosy._base.tasks.bounded_io import FILESYSTEM_TIMEOUT_S, call_with_timeout
from argosy._kube.scheduling import lost_volumes, uncopied_volumes
from argosy._kube.scheduling.lost_volumes import LocalData


@dataclass(frozen=True)
class LossCheck:
    """Checks volumes against the rules in the kubelet's root directory. The names are those that messages show."""

    root_dir: str
    cluster_name: str
    node_name: str

    async def find_problem(self, data: LocalData | None, path: str = "") -> str:
        """Return why a pod must wait for this data, or "" if it need not. Raises OSError or ValueError.

        `path` is that of a volume which cannot be lost, and so has no `data`.
        """
        path = data.path if data else path
        if uncopied_volumes.may_lack_files(uncopied_volumes.normalize(path)):
            record = uncopied_volumes.read_record(self.root_dir)
            if record and (problem := record.describe_wait(path, cluster=self.cluster_name, node=self.node_name)):
                return problem
        if data is None:
            return ""
        # The rules are read each time, because `argosy start --accept-loss` changes them while the kubelet runs.
        rules = [] if data.is_provisioned else lost_volumes.read_rules(self.root_dir)
        if not data.is_lost(rules, exists=False):
            return ""
        exists = await call_with_timeout(data.path, FILESYSTEM_TIMEOUT_S, os.path.exists, data.path)
        if not data.is_lost(rules, exists=exists):
            return ""
        return lost_volumes.describe_loss(data.path, exists=exists, cluster=self.cluster_name, node=self.node_name)
