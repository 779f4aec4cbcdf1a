"""A static pod manifest that tests can customize."""

from typing import Any

import yaml

WEB = """\
apiVersion: v1
kind: Pod
metadata:
  name: web
spec:
  containers:
  - name: main
    image: busybox:1
"""


def manifest_yaml(name: str = "web", metadata: dict | None = None, main: dict | None = None, **spec: Any) -> str:
    """Return a manifest as YAML. `main` holds extra fields for its container."""
    pod = yaml.safe_load(WEB)
    pod["metadata"] |= {"name": name, **(metadata or {})}
    pod["spec"]["containers"][0] |= main or {}
    pod["spec"] |= spec
    return yaml.safe_dump(pod)
