"""Imports, lists and removes the images of one node with containerd's client, `ctr`."""

import contextlib
import errno
import os
import re
import subprocess
from collections.abc import Collection, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from argosy._base.errors import UserError
from argosy._base.files import unpack_markers
from argosy.deploy.linux import time_limits

if TYPE_CHECKING:
    from argosy.deploy.images.archive_contents import ArchivedImage

CTR_TIMEOUT_S: Final = 600.0
_ENVIRONMENT: Final = {"GOMAXPROCS": "1", "GOGC": "400"}
"""ctr is short-lived and mostly waits, so idle threads and garbage collection would be much of its CPU time."""
_UNAVAILABLE: Final = re.compile(
    r"failed to dial|cannot access socket|deadline exceeded|unavailable|connection (refused|reset|error)"
    r"|error reading from server|transport is closing|not initialized",
    re.IGNORECASE,
)
"""Matches ctr's errors for a slow or restarting containerd, as opposed to a bad archive."""


class CtrError(UserError):
    """ctr failed; the message is its error output."""


class RuntimeUnavailable(CtrError):
    """containerd did not respond to ctr; another attempt may succeed."""


@dataclass(frozen=True)
class Ctr:
    """Manages the images of one containerd by running `ctr`. Its methods raise CtrError if that fails."""

    socket: str
    lock_fds: Sequence[int] = ()
    """File descriptors that ctr inherits, so that their locks last while it runs, even if its caller is killed."""
    var_dir: str = ""
    """The host directory that is the node's /var. With it, imports onto a node's own disk survive a power cut."""

    def list_image_names(self) -> set[str]:
        """Return the names of all images."""
        return set(self._run(["list", "--quiet"]).split())

    def list_digests(self) -> dict[str, str]:
        """Return the digest that each image's name refers to."""
        rows = [line.split() for line in self._run(["list"]).splitlines()[1:]]
        return {row[0]: row[2] for row in rows}

    def import_images(self, archive: str, names: Collection[str] | None = None) -> None:
        """Import the images of an archive that have these names, or all of them."""
        self.send_images(read_images(archive, names))

    def send_images(self, images: Sequence[ArchivedImage], without: Collection[str] = ()) -> None:
        """Import images, leaving out the blobs with the digests `without`, which containerd must have."""
        from argosy.deploy.images import platforms

        marking = unpack_markers.unpacking(self.var_dir) if self.var_dir else contextlib.nullcontext()
        with _translating_errors(), marking, _stream_archive(images, without) as stream:
            # The platform selects from indexes. The name of another platform's image refers to its manifest.
            self._run(["import", "--platform", platforms.native(), "-"], stream)

    def remove_images(self, names: Collection[str]) -> None:
        """Remove these image names from containerd. An image's data is deleted too unless it has another tag."""
        from argosy.deploy.images.archive_contents import strip_tag

        digests = self.list_digests()
        # An image also has its ID and repository digests as names, which would keep it on disk.
        aliases = {name for name in digests if name.startswith("sha256:") or "@sha256:" in name}
        kept = {(strip_tag(name), digests[name]) for name in digests.keys() - aliases - {*names}}
        left = {(strip_tag(name), digests.get(name)) for name in names} - kept
        unused = {digest for _, digest in left} - {digest for _, digest in kept}
        stale = {name for name in aliases if digests[name] in unused or (strip_tag(name), digests[name]) in left}
        self._run(["remove", "--sync", *sorted({*stale, *names})])

    def _run(self, arguments: Sequence[str], stdin: int = subprocess.DEVNULL) -> str:
        limit_s = time_limits.step_timeout_s(CTR_TIMEOUT_S)
        try:
            done = subprocess.run(
                ["ctr", "--address", self.socket, "--namespace", "k8s.io", "images", *arguments],
                stdin=stdin,
                capture_output=True,
                text=True,
                check=False,
                timeout=limit_s,
                env=_ENVIRONMENT | dict(os.environ),
                pass_fds=self.lock_fds,
            )
        except subprocess.TimeoutExpired:
            raise CtrError(f"`ctr images {arguments[0]}` did not finish within {limit_s:g} s") from None
        if done.returncode != 0:
            output = (done.stderr or done.stdout).strip()
            raise (RuntimeUnavailable if done.returncode < 0 or _UNAVAILABLE.search(output) else CtrError)(output)
        return done.stdout


def read_images(archive: str, names: Collection[str] | None = None) -> list[ArchivedImage]:
    """Return the complete images of an archive that have these names, or all of them. Raises CtrError."""
    from argosy.deploy.images import archive_contents

    with _translating_errors():
        return [image for image in archive_contents.select_images(archive, names) if image.build]


@contextlib.contextmanager
def _translating_errors() -> Iterator[None]:
    try:
        yield
    except (OSError, ValueError) as error:
        has_lost_power = isinstance(error, OSError) and error.errno in (errno.EIO, errno.EROFS)
        raise (RuntimeUnavailable if has_lost_power else CtrError)(str(error)) from None


@contextlib.contextmanager
def _stream_archive(images: Sequence[ArchivedImage], without: Collection[str]) -> Iterator[int]:
    """Yield the read end of a pipe that streams an archive of these images, without some blobs.

    A pipe is used because a temporary copy of a large archive could fill the disk.
    """
    from argosy.deploy.images import archive_blobs

    blobs = {blob.digest: blob for image in images for blob in image.build.blobs if blob.digest not in without}

    def feed() -> None:
        with contextlib.suppress(BrokenPipeError), open(writer, "wb") as stream:  # ctr reports why it stopped reading
            archive_blobs.write_archive([image.descriptor for image in images], blobs.values(), stream)

    reader, writer = os.pipe()
    with ThreadPoolExecutor(max_workers=1) as pool:
        feeding = pool.submit(feed)
        try:
            yield reader
        finally:
            os.close(reader)
        feeding.result()
