"""Works out the released version of `--from`: what to install, which requests it shares, and whether it differs."""

import contextlib
import os
import shutil
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from argosy._base.errors import UserError, describe_error
from argosy._faults.check.options import CheckOptions, Installation, Source
from argosy._faults.check.options.file import read_keys
from argosy._faults.check.options.option import FILE_NAME
from argosy._faults.check.options.parsing import parse_installation, parse_traffic, read_flags
from argosy._faults.check.options.settings import drop_overridden
from argosy._faults.check.temporary.revisions import PULL_REQUEST, Repository, find_pull_request_base
from argosy._faults.check.temporary.sources import is_chart
from argosy._faults.engine.changes.commands import UserCommand
from argosy._faults.manifests import charts
from argosy.deploy.faults.fault import FaultError


class NoBase(Exception):
    """There is no released version, so the check runs without one. The message says why."""


@dataclass(frozen=True)
class Released:
    """The version that the change begins with."""

    name: str
    """How the user has named it, such as `main (3f2a91c)`."""
    options: CheckOptions
    """Those of the check, with the released installation and only the requests that both versions have."""

    @property
    def installation(self) -> Installation:
        """What to install."""
        assert self.options.installation is not None
        return self.options.installation


def find_released(options: CheckOptions, directory: Path) -> Released:
    """Return the released version, whose files need `directory`. This blocks. Raises NoBase, UserError or OSError."""
    new = options.installation
    assert new is not None
    released, names = replace(options, steps=()), []
    if new.released_ref:
        repository, ref = Repository.around(Path.cwd()), new.released_ref
        if ref == PULL_REQUEST and (ref := find_pull_request_base(os.environ) or "") == "":
            raise NoBase("this is no pull request; pass --from REF")
        commit = repository.resolve(ref, may_fetch=new.released_ref == PULL_REQUEST)
        names.append(commit[:7] if commit.startswith(ref) else f"{ref} ({commit[:7]})")
        released = _Revision(repository, repository.export(commit, directory)).read(released)
    assert released.installation is not None
    sources = _change_chart(released.installation.sources, new)
    names += filter(None, (new.released_chart, new.released_version, *new.released_values))
    installation = replace(released.installation, sources=sources, images=new.released_images, is_kept=False)
    return Released(" ".join(names), replace(released, installation=installation))


def _change_chart(sources: Sequence[Source], new: Installation) -> list[Source]:
    given = new.released_values, new.released_settings, new.released_texts
    if not any((new.released_chart, new.released_version, *given)):
        return list(sources)
    if not (charts := list(filter(is_chart, sources))):
        raise FaultError("--from-chart, --from-chart-version, --from-values and --from-set need a chart in -f")
    last = charts[-1]
    if new.released_version and not new.released_chart and os.path.exists(last.location):
        raise FaultError(f"--from-chart-version needs --from-chart, because {last.location} is not fetched")
    changed = replace(
        last,
        location=new.released_chart or last.location,
        version=new.released_version or ("" if new.released_chart else last.version),
        values=[*last.values, *new.released_values],
        settings=[*last.settings, *new.released_settings],
        texts=[*drop_overridden(last.texts, new.released_settings), *new.released_texts],
    )
    return [changed if each is last else each for each in sources]


@dataclass(frozen=True)
class _Revision:
    """The files of the released revision."""

    repository: Repository
    top: Path

    def read(self, options: CheckOptions) -> CheckOptions:
        """Return the options with this revision's sources, set-up and requests. Raises NoBase if it has no source."""
        installation = options.installation
        assert installation is not None
        file = self._find(os.path.basename(options.file.path) if options.file else FILE_NAME)
        if options.file and file and file.is_file():
            options = self._read_file(options, file)
            installation = options.installation or installation
        if not (sources := list(self._locate_all(installation.sources))):
            raise NoBase(f"{', '.join(installation.locations)} is new")
        return replace(options, installation=replace(installation, sources=sources))

    def _read_file(self, options: CheckOptions, file: Path) -> CheckOptions:
        """Take over the keys that describe the released version, unless flags replace them."""
        assert options.file is not None and options.installation is not None
        typed, new = {each.flag for each in options.file.given}, options.installation
        try:
            with contextlib.chdir(file.parent):
                old = read_flags(read_keys(file.name, ("--filename", "--setup", "--provided", "--request")))
                own = parse_installation(old.installation) if old.installation else new
        except (UserError, ValueError) as error:
            raise FaultError(f"--from: in the released revision, {describe_error(error)}") from None
        setups = [UserCommand(("env", "-C", str(file.parent), *each.words), each.text) for each in own.setups]
        installation = replace(
            new,
            sources=new.sources if "--filename" in typed else own.sources,
            setups=new.setups if "--setup" in typed or own is new else setups,
            provided=list(dict.fromkeys([*new.provided, *own.provided])),
        )
        # A request that only the change has may need the new version, and one that it has dropped no longer counts.
        requests = [each for each in options.requests if each in old.requests or "--request" in typed]
        shared = replace(options, installation=installation, requests=requests)
        if requests == list(options.requests):
            return shared
        return replace(shared, parsed_requests=parse_traffic(shared))

    def _locate_all(self, sources: Sequence[Source]) -> Iterator[Source]:
        for each in sources:
            if location := self._locate(each.location):
                if location != each.location:
                    self._add_subcharts(Path(each.location).resolve(), Path(location))
                yield replace(each, location=location, values=list(filter(None, map(self._locate, each.values))))

    def _add_subcharts(self, new: Path, old: Path) -> None:
        """Copy the subcharts that Git ignores, unless the revision depends on other ones, which Helm then fetches."""
        if charts.list_missing(old) and charts.has_same_dependencies(old, new):
            for each in filter(Path.is_file, self.repository.list_ignored(new / "charts")):
                (copy := old / each.relative_to(new)).parent.mkdir(parents=True, exist_ok=True)
                shutil.copyfile(each, copy)

    def _locate(self, name: str) -> str | None:
        """Return the revision's version of a path, or None if the change adds it. What Git does not track stays."""
        if (old := self._find(name)) and old.exists():
            return str(old)
        return None if old and os.path.exists(name) and self.repository.is_tracked(Path(name).resolve()) else name

    def _find(self, name: str) -> Path | None:
        path = Path(name).expanduser().resolve()
        return self.top / path.relative_to(self.repository.top) if path.is_relative_to(self.repository.top) else None
