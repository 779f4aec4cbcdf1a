"""What a control plane gives one that joins: keys, configuration, the files that flags name, where the others are.

These are the files that a backup has, and they are put in place as a restore does.
"""

from __future__ import annotations

import os
from dataclasses import replace
from pathlib import Path

from argosy.deploy.join.server_tokens import Bundle
from argosy.deploy.lifecycle.backup import cluster_files
from argosy.deploy.lifecycle.store import planes
from argosy.deploy.spec import cluster
from argosy.deploy.spec.cluster import ClusterConfig, ConfigError
from argosy.deploy.spec.layout import Layout
from argosy.wire import pki


def pack(layout: Layout, config: ClusterConfig) -> Bundle:
    """Raises StoreError, OSError."""
    paths = dict(cluster_files.files(layout, config, with_images=False))
    paths[os.path.basename(layout.config_file)] = layout.config_file
    files = {name: Path(path).read_bytes() for name, path in paths.items()}
    files[os.path.basename(layout.planes_file)] = planes.as_note(planes.current(layout, config)).encode()
    return Bundle(layout.name, files)


def unpack(bundle: Bundle, layout: Layout, address: str) -> ClusterConfig:
    """Write the files; gives the configuration as it is for this machine, but for its store member.

    Raises ConfigError, OSError.
    """
    for name, content in bundle.files.items():
        path = os.path.normpath(f"{layout.state}/{name}")
        if not path.startswith(f"{layout.state}/"):
            raise ConfigError(f"the token brings a file {name!r}, which is none of a cluster")
        if path != layout.config_file:  # whoever finds that starts what it says
            pki.write_file(path, content, 0o644 if name.endswith((".crt", ".pub")) else 0o600)
    try:
        theirs = cluster.parse(bundle.files[os.path.basename(layout.config_file)])
    except (ValueError, TypeError, KeyError):
        raise ConfigError("the control plane that made the token runs a newer release: install that here") from None
    # Its manifests are files of that machine, and applied already.
    return replace(
        cluster_files.moved(theirs, Layout(bundle.cluster), layout), name=layout.name, address=address, manifests=()
    )
