"""Creates and removes the directories of local-path volumes, for `argosy.node_agent.volumes.local_path`.

Only a PersistentVolume leads to a directory's removal. So each new directory has a marker file until its
PersistentVolume exists, and a marked directory whose PVC no longer needs it is removed, even after a crash.
"""

import contextlib
import os
import shutil
from typing import Final, Protocol

from argosy._base.files import atomic_file
from argosy._kube.objects import storage
from argosy._kube.objects.types import JsonObject

MARKER_FILE_PREFIX: Final = ".new-"


class VolumeDirectory(Protocol):
    """Creates and removes the directories of local-path volumes.

    A directory is marked as pending from before its creation until its PersistentVolume exists, so that a crash
    cannot leak it.
    """

    def path_for(self, claim: JsonObject) -> str:
        """Return the path of the directory that holds the PVC's local volume."""
        ...

    def create(self, path: str) -> None:
        """Create the directory of a local volume."""
        ...

    def remove(self, path: str) -> None:
        """Delete the directory of a local volume, with its data."""
        ...

    def validate_path(self, path: str) -> None:
        """Raise an error unless `path` is a volume directory that this provisioner may manage."""
        ...

    def mark_pending(self, path: str) -> None:
        """Record that the volume directory may not have a PersistentVolume yet, so that it can be cleaned up after a
        crash.
        """
        ...

    def clear_pending(self, path: str) -> None:
        """Remove the marker that says that the volume directory may not have a PersistentVolume yet."""
        ...

    def pending_paths(self) -> list[str]:
        """Return the volume directories that are marked as possibly having no PersistentVolume."""
        ...


class LocalVolumeDirectory:
    """A directory that holds local-path volumes. No volume outside it is ever created or removed."""

    def __init__(self, root: str, markers_dir: str = "") -> None:
        """Nodes that share `root` each need their own `markers_dir`, or they would remove each other's volumes."""
        self.root, self._markers_dir = root, markers_dir or root

    def path_for(self, claim: JsonObject) -> str:
        """Return the path of the PVC's volume."""
        return os.path.join(self.root, storage.local_path_directory_name(claim))

    def create(self, path: str) -> None:
        """Create a world-writable directory, like an emptyDir, unless it exists. Raises OSError on failure."""
        os.makedirs(self.root, mode=0o755, exist_ok=True)
        self.validate_path(path)
        if not os.path.isdir(path):
            os.mkdir(path)
            os.chmod(path, 0o777)  # noqa: S103  # any user of the pod's containers may write
        # The PersistentVolume outlasts a power cut, and no pod could start without its directory.
        for each in (path, self.root):
            atomic_file.sync_parent(each)

    def remove(self, path: str) -> None:
        """Remove a volume's directory recursively. Raises OSError on failure or for any other path."""
        self.validate_path(path)
        # Several nodes remove a shared volume at once. `rmtree` itself skips what vanishes below its top.
        with contextlib.suppress(FileNotFoundError):
            shutil.rmtree(path)
        atomic_file.sync_parent(path)  # Nothing would remove it again once its PersistentVolume is gone.

    def validate_path(self, path: str) -> None:
        """Raise OSError unless `path` is a `pvc-` entry directly under the root and is not a symlink."""
        directory, name = os.path.split(path)
        if directory != self.root or name in ("", ".", "..") or not name.startswith("pvc-") or os.path.islink(path):
            raise PermissionError(f"{path!r} is not a volume directory")

    def mark_pending(self, path: str) -> None:
        """Write a marker file saying that the volume directory `path` is about to be created and has no
        PersistentVolume yet.

        An existing directory may hold data and is never marked, because marked directories may be removed.
        """
        if not os.path.lexists(path):
            os.makedirs(self._markers_dir, mode=0o755, exist_ok=True)
            os.close(os.open(self._marker(path), os.O_WRONLY | os.O_CREAT, 0o600))

    def clear_pending(self, path: str) -> None:
        """Remove the marker file that says that the volume directory may not have a PersistentVolume yet."""
        atomic_file.remove(self._marker(path))

    def pending_paths(self) -> list[str]:
        """Return the directories that may not have a PersistentVolume."""
        names = sorted(os.listdir(self._markers_dir)) if os.path.isdir(self._markers_dir) else []
        return [
            os.path.join(self.root, name.removeprefix(MARKER_FILE_PREFIX))
            for name in names
            if name.startswith(MARKER_FILE_PREFIX)
        ]

    def _marker(self, path: str) -> str:
        return os.path.join(self._markers_dir, MARKER_FILE_PREFIX + os.path.basename(path))
