"""Redacts pytest's reports, from which the terminal output, JUnit XML and other plugins' reports are made.

Exceptions and the values that a test receives stay as they are. So do the reports of a session until it has used a
cluster, because pytest loads the plugin in every project.
"""

from __future__ import annotations

import warnings
from collections.abc import Generator
from typing import Any

import pytest

from argosy.testing import clusters
from argosy.testing.base_cluster import BaseCluster


class ReportRedactor:
    """The pytest plugin that removes credentials and the values of Secrets from reports and warnings."""

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_runtest_makereport(self) -> Generator[None, pytest.TestReport, pytest.TestReport]:
        """Redact a report once all other plugins have added to it."""
        report = yield
        if BaseCluster._has_instances and (report.longrepr or report.sections or report.user_properties):
            # Asking a cluster in a container is slow, and the sections of earlier phases are in each report.
            has_news = report.longrepr or any(title.endswith(str(report.when)) for title, _ in report.sections)
            for cluster in list(clusters.attached) if has_news else ():
                cluster._load_secret_values()
            redact_report(report)
        return report

    @pytest.hookimpl(tryfirst=True)
    def pytest_warning_recorded(self, warning_message: warnings.WarningMessage) -> None:
        """Redact a warning before the terminal's summary quotes it."""
        if BaseCluster._has_instances:
            from argosy.recording.text_redaction import redact_text

            if (text := redact_text(str(warning_message.message))) != str(warning_message.message):
                warning_message.message = text


def redact_report(report: pytest.TestReport) -> None:
    """Redact a report's failure, captured output and properties in place."""
    report.longrepr = _redact(report.longrepr)
    report.sections = _redact(report.sections)
    report.user_properties = _redact(report.user_properties)
    if hasattr(report, "wasxfail"):
        report.wasxfail = _redact(report.wasxfail)


def _redact(value: Any) -> Any:
    """Redact the strings in a tree of pytest's `TerminalRepr` objects, for which it has no public types."""
    from argosy.recording.text_redaction import redact_text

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
    from argosy.recording import secret_values
    from argosy.recording.text_redaction import redact_text

    start = next((at for at, line in enumerate(lines) if line.startswith("E ")), len(lines)) if is_source else 0
    rest = redact_text("\n".join(lines[start:])).split("\n") if lines[start:] else []
    return [*map(secret_values.known.replace, lines[:start]), *rest]
