"""Adds a diagnosis of the cluster and the location of the saved logs to pytest's failure reports."""

from __future__ import annotations

from collections.abc import Generator, Sequence
from pathlib import Path
from typing import Any, Final

import pytest

from argosy.host import RealClock
from argosy.objects.errors import ApiError
from argosy.testing import clusters, options, results
from argosy.testing.clusters import Cluster
from argosy.testing.options import OPTIONS, Options
from argosy.testing.recordings import TestRecording

PROPERTY: Final = "argosy_results"
"""The report property for a test's results directory. Properties reach JUnit XML and pass through pytest-xdist."""
_NOTES: Final = "argosy_notes"


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "containers: needs a cluster whose nodes run real containers")
    chosen = config.stash[OPTIONS] = options.read(config)
    Cluster.skips = chosen.containers == "skip"
    Cluster.records = chosen.recording != "never"
    config.pluginmanager.register(Reports(chosen), _NOTES)


def tell(config: pytest.Config, note: str) -> None:
    """Add a note to the summary at the end of the test run."""
    reports: Reports | None = config.pluginmanager.get_plugin(_NOTES)
    assert reports is not None
    reports.notes.append(note)
    getattr(config, "workeroutput", {})[_NOTES] = reports.notes


class Reports:
    def __init__(self, chosen: Options) -> None:
        self._options = chosen
        self._kept: dict[str, str] = {}
        """The results directory of each test that has one."""
        self._has_results = chosen.results.is_dir()
        """Whether any results exist. Most runs have none and can skip looking for each test's directory."""
        self._recording: TestRecording | None = None
        """The recording of the current test."""
        self.notes: list[str] = []

    def pytest_sessionstart(self) -> None:
        results.remove_old(self._options.results, RealClock().now())

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_protocol(self, item: pytest.Item) -> Generator[None, object, object]:
        if self._has_results:
            results.remove(results.folder_of(self._options.results, item.nodeid))
        self._recording = TestRecording(item)
        try:
            return (yield)
        finally:
            for cluster in _clusters_of(item):
                for spawned in [each for each in cluster.spawned if each.is_stopped]:
                    cluster.spawned.remove(spawned)
                    spawned.discard()
            clusters.used.clear()

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_runtest_makereport(
        self, item: pytest.Item, call: pytest.CallInfo[None]
    ) -> Generator[None, pytest.TestReport, pytest.TestReport]:
        """Add diagnostics before fixtures remove the evidence, but after other plugins mark expected failures."""
        report = yield
        is_kept, is_recorded = (
            _is_wanted(choice, report) for choice in (self._options.keep, self._options.recording)
        )
        found = _clusters_of(item) if report.failed or is_kept or is_recorded else []
        if not found:
            return report
        recorded = self._record(item, report, call, found) if is_recorded else []
        told = [text for cluster in found for text in _state(cluster, report.longreprtext)] if report.failed else []
        if is_kept:
            told.append(self._keep(item, report, told, found))
        told += recorded
        if report.failed and told:
            report.sections.append((f"argosy: {', '.join(each.name for each in found)}", "\n\n".join(told)))
        return report

    def _record(
        self, item: pytest.Item, report: pytest.TestReport, call: pytest.CallInfo[None], found: list[Cluster]
    ) -> list[str]:
        """Save the recording once per test. Call this before other requests, so that it ends where the test did."""
        if self._recording is None or self._recording.is_kept:
            return []
        folder = results.folder_of(self._options.results, item.nodeid)
        said = list(self._recording.keep(folder, report, call, found))
        if folder.is_dir():
            self._name(folder, item, report)
        return said

    def _name(self, folder: Path, item: pytest.Item, report: pytest.TestReport) -> None:
        self._has_results = True
        for properties in (item.user_properties, report.user_properties):
            if (PROPERTY, str(folder)) not in properties:
                properties.append((PROPERTY, str(folder)))

    def _keep(self, item: pytest.Item, report: pytest.TestReport, told: Sequence[str], found: list[Cluster]) -> str:
        """Save the logs and return a message with their location, or the error: a full disk must not end the run."""
        folder = results.folder_of(self._options.results, item.nodeid)
        text = "\n\n".join(
            filter(None, (f"{item.nodeid}: {report.when} {report.outcome}", report.longreprtext, *told))
        )
        self._has_results = True
        try:
            results.keep(folder, f"{text}\n\n", found)
        except (OSError, AssertionError) as error:
            return f"Could not save all logs to {folder}: {error}"
        self._name(folder, item, report)
        return f"Logs were saved to {folder}"

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        self._kept.update((report.nodeid, str(value)) for name, value in report.user_properties if name == PROPERTY)

    @pytest.hookimpl(optionalhook=True)
    def pytest_testnodedown(self, node: Any) -> None:
        """Collect the notes of a pytest-xdist worker that has finished."""
        self.notes += getattr(node, "workeroutput", {}).get(_NOTES, ())

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> None:
        notes = list(dict.fromkeys(self.notes))
        if len(self._kept) == 1:
            notes.append(f"logs were saved to {next(iter(self._kept.values()))}")
        elif self._kept:
            notes.append(f"logs of {len(self._kept)} tests were saved to {self._options.results}")
        for note in notes:
            terminalreporter.write_line(f"argosy: {note}", yellow=True)


def _is_wanted(choice: str, report: pytest.TestReport) -> bool:
    return choice != "never" if report.failed else choice == "always" and report.when == "call"


def _clusters_of(item: pytest.Item) -> list[Cluster]:
    """Return the clusters that a test received as fixtures or otherwise used."""
    given = (getattr(item, "funcargs", None) or {}).values()
    return list(({each.name: each for each in given if isinstance(each, Cluster)} | clusters.used).values())


def _state(cluster: Cluster, said: str) -> list[str]:
    """Return the state of spawned programs and the cluster's diagnoses, omitting what `said` already covers."""
    from argosy.testing import explanations

    told = [spawned.summary() for spawned in cluster.spawned]
    try:
        return told + cluster.ask(lambda client: explanations.of_cluster(client, cluster.name, said))
    except ApiError:  # The cluster is gone or never started.
        return told
