"""Reads the files of a Git revision into a directory, without touching the working tree or the index."""

import json
import os
import subprocess
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from argosy._faults.manifests.fields import dig
from argosy.deploy.faults.fault import FaultError

PULL_REQUEST: Final = "pull-request"
TIMEOUT_S: Final = 600.0


def find_pull_request_base(environment: Mapping[str, str]) -> str | None:
    """Return the commit that a pull request or a merge queue builds on, or None outside of one. Raises OSError."""
    # In a pipeline for merged results, the first is the commit that was merged with.
    for name in ("CI_MERGE_REQUEST_TARGET_BRANCH_SHA", "CI_MERGE_REQUEST_DIFF_BASE_SHA"):
        if environment.get(name):
            return environment[name]
    if not (path := environment.get("GITHUB_EVENT_PATH")):
        return None
    event = json.loads(Path(path).read_bytes())
    return dig(event, "pull_request", "base", "sha") or dig(event, "merge_group", "base_sha") or None


@dataclass(frozen=True)
class Repository:
    """A working tree. Its methods block, and raise FaultError."""

    top: Path

    @classmethod
    def around(cls, directory: Path) -> Repository:
        """Return the working tree that has a directory."""
        return cls(Path(cls(directory)._run("find the Git repository", "rev-parse", "--show-toplevel")))

    def resolve(self, ref: str, *, may_fetch: bool) -> str:
        """Return the commit of a revision. With `may_fetch`, one that a shallow clone lacks is fetched."""
        words = "rev-parse", "--verify", "--end-of-options", f"{ref}^{{commit}}"
        try:
            return self._run(f"find the revision {ref}; fetch it if this clone is shallow", *words)
        except FaultError:
            if not may_fetch:
                raise
        # A depth would make a whole clone shallow.
        is_shallow = self._run("read the repository", "rev-parse", "--is-shallow-repository") == "true"
        flags = ["--no-tags", "--no-write-fetch-head", *(["--depth=1"] if is_shallow else [])]
        self._run(f"fetch {ref}", "fetch", *flags, "--end-of-options", "origin", ref)
        return self._run(f"find the revision {ref}", *words)

    def export(self, commit: str, directory: Path) -> Path:
        """Write a commit's files below an empty directory, and return their top. `git archive` would omit some."""
        if not os.geteuid():
            os.chown(directory, self.top.stat().st_uid, -1)
        index = {"GIT_INDEX_FILE": f"{directory}/index"}
        self._run(f"read {commit}", "read-tree", "--no-sparse-checkout", commit, **index)
        self._run(f"read {commit}", "checkout-index", "--all", f"--prefix={directory}/files/", **index)
        return directory / "files"

    def is_tracked(self, path: Path) -> bool:
        """Return whether Git tracks a file, or something in a directory."""
        return bool(self._run("read the repository", "--literal-pathspecs", "ls-files", "--", str(path)))

    def list_ignored(self, directory: Path) -> list[Path]:
        """Return the files in a directory that Git ignores."""
        words = "--literal-pathspecs", "ls-files", "-z", "--others", "--ignored", "--exclude-standard"
        names = self._run("read the repository", *words, "--", str(directory)).split("\0")
        return [self.top / each for each in names if each]

    def _run(self, purpose: str, *words: str, **variables: str) -> str:
        # Git refuses to work as root in somebody else's repository, and must leave none of root's files there.
        owner = self.top.stat()
        is_foreign = not os.geteuid() and owner.st_uid != 0
        try:
            done = subprocess.run(
                ["git", *words],
                cwd=self.top,
                env=os.environ | {"GIT_TERMINAL_PROMPT": "0", **variables},
                stdin=subprocess.DEVNULL,
                capture_output=True,
                encoding="utf-8",
                errors="replace",
                timeout=TIMEOUT_S,
                check=False,
                user=owner.st_uid if is_foreign else None,
                group=owner.st_gid if is_foreign else None,
            )
        except FileNotFoundError:
            raise FaultError("--from needs git, which is not on PATH; install it") from None
        except subprocess.TimeoutExpired:
            raise FaultError(f"--from: cannot {purpose}: git takes over {TIMEOUT_S:g} s") from None
        if done.returncode:
            raise FaultError(f"--from: cannot {purpose}: {done.stderr.strip().rpartition('\n')[2]}")
        return done.stdout.strip()
