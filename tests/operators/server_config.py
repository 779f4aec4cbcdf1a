"""A kopf operator that writes an incomplete configuration after one failed read (slauger/openvox-operator#509).

A Server's CA is optional, and the lookup takes any error to mean that there is none. The fix takes only 404 to mean
that.
"""

import kopf
from common import FIXED, GROUP, VERSION
from kubernetes.client import ApiException
from with_client import core, write_config_map


def find_ca(name: str, namespace: str) -> dict[str, str] | None:
    try:
        return core.read_namespaced_config_map(name, namespace).data
    except ApiException as error:
        if FIXED and error.status != 404:
            raise
        return None


@kopf.on.create(GROUP, VERSION, "servers", backoff=0.5)
@kopf.on.update(GROUP, VERSION, "servers", backoff=0.5)
def render(name: str, namespace: str, spec: kopf.Spec, patch: kopf.Patch, **_: object) -> None:
    settings = {"port": str(spec["port"])}
    if ca := find_ca(spec["ca"], namespace):
        settings["ca_ttl"] = ca["ttl"]
    write_config_map(namespace, f"{name}-config", settings)
    patch.status["phase"] = "Running"


kopf.configure()
kopf.run(standalone=True, clusterwide=True)
