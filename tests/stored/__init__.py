"""Archives of the on-disk state written by earlier releases, and the scripts that create them."""

import tarfile
from pathlib import Path

FORMATS = tuple(sorted(Path(__file__).parent.glob("format-*.tar.xz")))
USERS = tuple(sorted(Path(__file__).parent.glob("users-*.tar.xz")))
"""Data directories of an etcd member with authentication enabled."""
MEMBERS = tuple(sorted(Path(__file__).parent.glob("members-*.tar.xz")))
"""Data directories of an etcd cluster whose membership has changed."""
RECORDINGS = tuple(sorted(Path(__file__).parent.glob("recording-*.tar.xz")))
"""A cluster's folder `recording`, and what `argosy record save` made of it: a pod `web` says hello and is deleted."""
FACTS = tuple(sorted(Path(__file__).parent.glob("facts-*.tar.xz")))
"""Recordings, cut down to the namespace `shop`, whose pods fail for reasons that only facts and traits show."""
PLANES = tuple(sorted(Path(__file__).parent.glob("planes-*.tar.xz")))
"""State directories of a cluster with several control planes."""
BACKUPS = tuple(sorted(Path(__file__).parent.glob("backup-*.tar.xz")))
"""Compressed files of `argosy backup`, one for each of its formats."""
TEMPLATES = tuple(sorted(Path(__file__).parent.glob("template-*.tar.xz")))
"""Compressed files of `argosy template export`, one for each format of templates."""
RELEASES = tuple(sorted(Path(__file__).parent.glob("release-*.tar.xz")))
"""Whole clusters with volumes and loaded images, and their templates, backups and recordings (`write_release`)."""
IMAGES = tuple(sorted(Path(__file__).parent.glob("images-*.tar.xz")))
"""A cluster and its template, with the entries of the image store that they link to (`write_images`)."""
INVENTORY = Path(__file__).with_name("inventory-10.tar.xz")
"""The directory `inventory` of the stopped cluster that the fixture `config` of `test_losses.py` writes."""
LOST_VOLUMES = Path(__file__).with_name("lost-volumes-12.tar.xz")
"""A node's `lost-volumes.json` after a restore without disks, and after the loss of `/mnt/accepted` was accepted."""
UNCOPIED_VOLUMES = Path(__file__).with_name("uncopied-volumes-13.tar.xz")
"""A node's `uncopied-volumes.json` after `/srv/data` got the host's files, and `/srv/large` did not fit."""
EXTERNAL_ETCD_BACKUP = Path(__file__).with_name("external-etcd-2.tar.xz")
"""A backup whose `store.db` is empty, with a snapshot of the external etcd that holds its objects."""


def read_config(name: str) -> bytes:
    """Return the `cluster.json` in the archive `NAME.tar.xz`."""
    with tarfile.open(Path(__file__).with_name(f"{name}.tar.xz")) as tar:
        return tar.extractfile(next(item for item in tar if item.name.endswith("cluster.json"))).read()


def extract_archive(archive: Path, directory: Path) -> None:
    """Extract one of these archives unchanged. Python 3.14's default filter would reject a node's absolute links."""
    with tarfile.open(archive) as tar:
        tar.extraction_filter = lambda member, _: member  # Debian 12's Python has no `filter` argument.
        tar.extractall(directory)
