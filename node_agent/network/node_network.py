"""A real node's pod network: CNI configuration, and address leases that a crash left behind."""

from __future__ import annotations

import os
from collections.abc import Iterable, Sequence

from argosy import logs
from argosy.node_agent.config import Config
from argosy.node_agent.network import cni
from argosy.node_agent.network.link import link_mtu

log = logs.get("node_agent.network.node_network")


class CniNetwork:
    def __init__(self, config: Config) -> None:
        self._config = config

    def configure(self, pod_cidrs: Sequence[str]) -> None:
        mtu = self._config.pod_mtu or link_mtu(self._config.node_ips[0])
        try:
            content = cni.conflist(pod_cidrs, self._config.cni_data_dir, mtu)
        except ValueError as error:
            raise OSError(f"pod CIDR: {error}") from None
        os.makedirs(self._config.cni_data_dir, exist_ok=True)
        os.chmod(self._config.cni_data_dir, 0o700)  # any user who can open host-local's lock can hold it
        cni.write(self._config.cni_conf_dir, content)

    def held(self) -> dict[str, str]:
        return cni.leases(self._config.cni_data_dir)

    def free(self, addresses: Iterable[str]) -> None:
        for address in addresses:
            cni.free(self._config.cni_data_dir, address)
            log.info("address freed that no pod holds", address=address)
