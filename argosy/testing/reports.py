"""Adds a diagnosis of the cluster and the location of the saved logs to pytest's reports, and redacts them."""

import sys
import warnings
from collections.abc import Generator, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import pytest

from argosy._base import optional_dependencies, well_known
from argosy._base.host import RealClock
from argosy._kube.objects.errors import ApiError
from argosy.testing import options, results, tracked
from argosy.testing.confinement import ConfinementPlugin
from argosy.testing.failures import is_programming_error
from argosy.testing.options import OPTIONS_STASH_KEY, PluginOptions
from argosy.testing.ownership import ChecksPlugin, clusters_of, yield_to_earlier_plugins
from argosy.testing.recordings import TestRecording
from argosy.testing.simulated.plugin import SimulationPlugin

if TYPE_CHECKING:
    from argosy.testing.clusters import Cluster

RESULTS_PROPERTY: Final = "argosy_results"
"""The report property for a test's results directory. Properties reach JUnit XML and pass through pytest-xdist."""
_NOTES: Final = "argosy_notes"


def _keep_fault_warnings(config: pytest.Config) -> None:
    """Exempt two warnings from a general `error` filter, which would fail tests that passed before they existed."""
    flags = config.known_args_namespace  # pytest reads -W from here, and applies it after the configuration file.
    given = getattr(flags, "pythonwarnings", None) or []
    filters = [*sys.warnoptions, *config.getini("filterwarnings"), *given]
    if any(each.strip().startswith("e") for each in filters):
        unnamed = [name for name in ("NoHitsWarning", "ProbeSourceWarning") if name not in "".join(filters)]
        flags.pythonwarnings = [*given, *(f"default::argosy.chaos.{name}" for name in unnamed)]


def pytest_configure(config: pytest.Config) -> None:
    """Read the `--argosy-*` options, declare the markers, and register the plugins that the options need."""
    config.addinivalue_line("markers", "containers: needs a cluster whose nodes run real containers")
    config.addinivalue_line("markers", "faults_may_lapse: a fault that lapses causes a warning instead of a failure")
    _keep_fault_warnings(config)
    yield_to_earlier_plugins(config)
    chosen = config.stash[OPTIONS_STASH_KEY] = options.read_options(config)
    config.pluginmanager.register(SimulationPlugin(config))
    config.pluginmanager.register(ChecksPlugin())
    config.pluginmanager.register(ConfinementPlugin(config, is_explored=bool(chosen.explore_socket)))
    tracked.skips = chosen.containers == "skip"
    tracked.records = chosen.recording != "never"
    if chosen.explore_socket:
        from argosy.testing.explored import ExploredTest

        config.pluginmanager.register(ExploredTest(config, chosen.explore_socket))
        return
    config.pluginmanager.register(FailureReporter(chosen), _NOTES)
    if chosen.explores:
        if lacking := optional_dependencies.missing_dependency_message():
            raise pytest.UsageError(lacking)
        from argosy.testing.exploring import Exploring

        config.pluginmanager.register(Exploring(config, chosen))
    config.pluginmanager.register(ReportRedactor())  # The last one that is registered sees a report last.


def add_summary_note(config: pytest.Config, note: str) -> None:
    """Add a note to the summary at the end of the test run."""
    reports: FailureReporter | None = config.pluginmanager.get_plugin(_NOTES)
    assert reports is not None
    reports.notes.append(note)
    getattr(config, "workeroutput", {})[_NOTES] = reports.notes


class FailureReporter:
    """The pytest plugin that adds a diagnosis of the cluster to failure reports, and saves logs and recordings."""

    def __init__(self, chosen: PluginOptions) -> None:
        self._options = chosen
        self._results_dirs: dict[str, str] = {}
        """The results directory of each test that has one."""
        self._has_results = chosen.results.is_dir()
        """Whether any results exist. Most runs have none and can skip looking for each test's directory."""
        self._recording: TestRecording | None = None
        """The recording of the current test."""
        self._begun_s = 0.0
        """When the current test began."""
        self.notes: list[str] = []

    def pytest_sessionstart(self) -> None:
        """Delete the saved logs and recordings of earlier test runs that are past their retention period."""
        results.remove_expired_results(self._options.results, RealClock().now())

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_protocol(self, item: pytest.Item) -> Generator[None, object, object]:
        """Before a test, delete its previously saved results and begin its recording.

        After the test, discard the output of the spawned programs that have stopped.
        """
        if self._has_results:
            results.remove_test_directory(results.directory_for_test(self._options.results, item.nodeid))
        self._recording, self._begun_s = TestRecording(item), RealClock.now()
        try:
            return (yield)
        finally:
            for cluster in clusters_of(item):
                for spawned in [each for each in cluster.spawned if each.is_stopped]:
                    cluster.spawned.remove(spawned)
                    spawned.discard()
            tracked.used.clear()

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_runtest_makereport(
        self, item: pytest.Item, call: pytest.CallInfo[None]
    ) -> Generator[None, pytest.TestReport, pytest.TestReport]:
        """Add a diagnosis of the cluster to a failed test's report, and save logs and recordings as the options
        request.

        This runs before fixtures remove the evidence, but after other plugins mark expected failures.
        """
        report = yield
        is_kept, is_recorded = (
            _is_wanted(choice, report) for choice in (self._options.keep, self._options.recording)
        )
        found = clusters_of(item) if report.failed or is_kept or is_recorded else []
        if not found:
            return report
        sections = []
        if report.failed:
            for cluster in found:
                sections += [spawned.summary() for spawned in cluster.spawned]
                if call.excinfo is None or not is_programming_error(call.excinfo.value):
                    sections += _diagnose(cluster, report.longreprtext, self._begun_s)
        # The recording is saved only now, so that it reaches as far as what the diagnosis has seen.
        recorded = self._save_recording(item, report, call, found) if is_recorded else []
        if is_kept:
            for cluster in found:
                cluster._load_secret_values()
            sections.append(self._save_logs(item, report, sections, found))
        sections += recorded
        if report.failed and sections:
            report.sections.append((f"argosy: {', '.join(each.name for each in found)}", "\n\n".join(sections)))
        return report

    def _save_recording(
        self, item: pytest.Item, report: pytest.TestReport, call: pytest.CallInfo[None], found: list[Cluster]
    ) -> list[str]:
        """Save the test's recording of each cluster in `found`, and return messages for the test report.

        Do nothing if there is no recording or it was already saved.
        """
        if self._recording is None or self._recording.is_saved:
            return []
        directory = results.directory_for_test(self._options.results, item.nodeid)
        message = list(self._recording.save(directory, report, call, found))
        if directory.is_dir():
            self._attach_results_dir(directory, item, report)
        return message

    def _attach_results_dir(self, directory: Path, item: pytest.Item, report: pytest.TestReport) -> None:
        self._has_results = True
        for properties in (item.user_properties, report.user_properties):
            if (RESULTS_PROPERTY, str(directory)) not in properties:
                properties.append((RESULTS_PROPERTY, str(directory)))

    def _save_logs(
        self, item: pytest.Item, report: pytest.TestReport, sections: Sequence[str], found: list[Cluster]
    ) -> str:
        """Save a test's report and the logs of the clusters in `found`, and return a message that says where they
        are.

        If saving fails, return an error message instead of raising, so that a full disk does not abort the pytest
        session.
        """
        directory = results.directory_for_test(self._options.results, item.nodeid)
        text = "\n\n".join(
            filter(None, (f"{item.nodeid}: {report.when} {report.outcome}", report.longreprtext, *sections))
        )
        self._has_results = True
        try:
            results.save_report_and_logs(directory, f"{text}\n\n", found)
        except (OSError, AssertionError) as error:
            return f"Could not save all logs to {directory}: {error}"
        self._attach_results_dir(directory, item, report)
        return f"Logs were saved to {directory}"

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        """Remember the directory in which a test's logs were saved, for the summary at the end of the session."""
        self._results_dirs.update(
            (report.nodeid, str(value)) for name, value in report.user_properties if name == RESULTS_PROPERTY
        )

    @pytest.hookimpl(optionalhook=True)
    def pytest_testnodedown(self, node: Any) -> None:
        """Collect the notes of a pytest-xdist worker that has finished."""
        self.notes += getattr(node, "workeroutput", {}).get(_NOTES, ())

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> None:
        """Print the plugin's notes and the location of the saved logs at the end of the session."""
        notes = list(dict.fromkeys(self.notes))
        if len(self._results_dirs) == 1:
            notes.append(f"logs were saved to {next(iter(self._results_dirs.values()))}")
        elif self._results_dirs:
            notes.append(f"logs of {len(self._results_dirs)} tests were saved to {self._options.results}")
        for note in notes:
            terminalreporter.write_line(f"argosy: {note}", yellow=True)


def _is_wanted(choice: str, report: pytest.TestReport) -> bool:
    return choice != "never" if report.failed else choice == "always" and report.when == "call"


def _diagnose(cluster: Cluster, message: str, begun_s: float) -> list[str]:
    """Return the cluster's diagnoses, omitting what `message` already covers."""
    from argosy.deploy.lifecycle.crash_safety import leftovers
    from argosy.testing import explanations

    try:
        sections = cluster.ask(lambda client: explanations.diagnose_cluster(client, cluster.name, message, begun_s))
    except ApiError:  # The cluster is gone or never started.
        return []
    context = f"--context {well_known.context_name(cluster.name)}"
    if leftovers.is_temporary(cluster.name) and any(context in text for text in (message, *sections)):
        sections.append(
            f"The suggested commands need cluster {cluster.name!r}, which pytest removes. To try them, repeat the "
            "test with --pdb, and set KUBECONFIG to the cluster's `kubeconfig` attribute."
        )
    return sections


class ReportRedactor:
    """The pytest plugin that removes credentials and the values of Secrets from reports and warnings.

    Exceptions and the values that a test receives stay as they are. So do the reports of a session until it has had a
    cluster, because pytest loads the plugin in every project.
    """

    def __init__(self) -> None:
        self._last_warned = ""
        """The test of the last warning. pytest reports all of a test's warnings after it has ended."""

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_runtest_makereport(self) -> Generator[None, pytest.TestReport, pytest.TestReport]:
        """Redact a report once all other plugins have added to it."""
        report = yield
        if tracked.has_had_cluster and (report.longrepr or report.sections or report.user_properties):
            # Asking a cluster in a container is slow, and the sections of earlier phases are in each report.
            has_news = report.longrepr or any(title.endswith(str(report.when)) for title, _ in report.sections)
            if has_news:
                for cluster in list(tracked.attached):
                    cluster._load_secret_values()
            _redact_report(report)
        return report

    @pytest.hookimpl(tryfirst=True)
    def pytest_warning_recorded(self, warning_message: warnings.WarningMessage, nodeid: str) -> None:
        """Redact a warning before the terminal's summary quotes it."""
        if tracked.has_had_cluster:
            from argosy._diagnosis.recording.text_redaction import redact_text

            if nodeid != self._last_warned:
                for cluster in list(tracked.attached):
                    cluster._load_secret_values()
            self._last_warned = nodeid
            if (text := redact_text(str(warning_message.message))) != str(warning_message.message):
                warning_message.message = text


def _redact_report(report: pytest.TestReport) -> None:
    """Redact a report's failure, captured output and properties in place."""
    from argosy._diagnosis.recording import secret_values

    report.longrepr = _redact(report.longrepr)
    report.sections = _redact(report.sections)
    report.user_properties = _redact(report.user_properties)
    if hasattr(report, "wasxfail"):
        report.wasxfail = _redact(report.wasxfail)
    if report.failed and secret_values.known.is_incomplete:
        report.sections.append(("argosy: redaction", f"Warning: {secret_values.INCOMPLETE_WARNING}."))


def _redact(value: Any) -> Any:
    """Redact the strings in a tree of pytest's `TerminalRepr` objects, for which it has no public types."""
    from argosy._diagnosis.recording.text_redaction import redact_text

    if isinstance(value, str):
        return redact_text(value)
    if type(value) in (list, tuple):
        return type(value)(_redact(item) for item in value)
    if hasattr(value, "toterminal"):
        for name, item in vars(value).items():
            if name == "lines" and all(isinstance(line, str) for line in item):
                vars(value)[name] = _redact_lines(item, is_source=getattr(value, "style", "") in ("long", "short"))
            elif name not in ("style", "path"):
                vars(value)[name] = _redact(item)
    return value


def _redact_lines(lines: list[str], *, is_source: bool) -> list[str]:
    """Redact lines as one text. In source code only values are replaced, because `token = f()` is no credential."""
    from argosy._diagnosis.recording import secret_values
    from argosy._diagnosis.recording.text_redaction import redact_text

    start = next((at for at, line in enumerate(lines) if line.startswith("E ")), len(lines)) if is_source else 0
    rest = redact_text("\n".join(lines[start:])).split("\n") if lines[start:] else []
    return [*map(secret_values.known.replace, lines[:start]), *rest]
