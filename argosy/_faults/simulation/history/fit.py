"""Builds scenarios from inputs that are fitted to a history, together with a test of how well they predict it.

`metricsResolution` or `scrapeInterval` is whichever of 15, 30 and 60 seconds reproduces the replicas best, at any
phase.
"""

import copy
import dataclasses
from collections.abc import Callable, Sequence
from datetime import UTC, datetime
from typing import Any, Final

import numpy as np
from msgspec.structs import replace

from argosy._base.verdict import Doubt
from argosy._faults.manifests.fields import dig, pod_template
from argosy._faults.simulation.history import estimates
from argosy._faults.simulation.history.measurements import Measurements
from argosy._faults.simulation.history.queries import HistoryFlags, read_history
from argosy._faults.simulation.inputs.build import build_scenarios, read_base
from argosy._faults.simulation.inputs.catalog import Catalog
from argosy._faults.simulation.inputs.cluster.rollouts import convert_rollouts
from argosy._faults.simulation.inputs.flags import InputFlags
from argosy._faults.simulation.inputs.model_file import Model, read_flag
from argosy._faults.simulation.inputs.objects import Key
from argosy._faults.simulation.inputs.variants import Setup
from argosy._faults.simulation.result import Backtest, Result, Series
from argosy._faults.simulation.scenario import Scenario, ScenarioError, Workload

DELAYS_S: Final = (15, 30, 60)
MAX_TIMING_STEP_S: Final = 60.0
"""A history with longer steps does not show start-up times or delays."""
MAX_RELATIVE_ERROR: Final = 0.2
Run = Callable[[Sequence[Scenario]], Sequence[Result]]


def build_fitted_scenarios(
    flags: InputFlags, history_flags: HistoryFlags, run: Run, now_s: float
) -> tuple[list[Scenario], Backtest]:
    """Return the scenarios with the fitted inputs, and their test. Raises UserError.

    Inputs that the user gave are not fitted. Without any other load, the scenarios get the second half's.
    """
    history_flags.validate()
    fit = _Fit(flags, read_base(flags), history_flags.workload, run)
    first, second = read_history(history_flags, fit.key, now_s).split()
    fit.fit_workload(first)
    fit.fit_delay(first)
    backtest = fit.test(second)
    # The load files and the variants may be pipes, so only one build reads them.
    has_load = bool(flags.loads) or any(
        each.load is not None for each in fit.build(dataclasses.replace(flags, compare=()))[0].workloads
    )
    scenarios = fit.build(flags, None if has_load else second)
    if backtest.relative_error > MAX_RELATIVE_ERROR:
        doubt = Doubt(
            f"The simulation of {backtest.workload} differs from its history by {backtest.relative_error:.0%}.",
            "Check that the manifests and the model are those of that period.",
        )
        scenarios = [_add_doubt(each, fit.key, doubt) for each in scenarios]
    return scenarios, backtest


class _Fit:
    """The inputs that have been fitted so far for one workload."""

    def __init__(self, flags: InputFlags, base: Setup, name: str, run: Run) -> None:
        self._flags = flags
        self._base = base
        self._run = run
        objects = copy.deepcopy(base.objects)
        convert_rollouts(objects)
        self._catalog = Catalog(objects)
        self.key = _choose_workload(self._catalog, name)
        self._fields: dict[str, str] = {}
        self._settings: dict[str, str] = {}
        self._unfitted: list[str] = []

    def fit_workload(self, history: Measurements) -> None:
        """Fit the CPU usage and the start-up time."""
        model = next(each for each in self._build_replay(history).workloads if _is_workload(each, self.key))
        # The history has the CPU of whole pods.
        other_idle_cores = sum(each.idle_cpu_cores for each in model.sidecars.values())
        other_request_s = sum(each.cpu_per_request_s for each in model.sidecars.values())
        idle_cores = model.idle_cpu_cores
        if "idleCpu" in model.assumed and (estimate := estimates.estimate_idle_cores(history)) is not None:
            idle_cores = max(estimate - other_idle_cores, 0.0)
            self._fields["idleCpu"] = f"{idle_cores * 1000:.0f}m"
        if "cpuPerRequest" in model.assumed:
            pod_s = estimates.estimate_cpu_per_request_s(history, idle_cores + other_idle_cores)
            if pod_s and pod_s - other_request_s >= 1e-6:
                self._fields["cpuPerRequest"] = f"{round((pod_s - other_request_s) * 1000, 3):g}ms"
            else:
                self._unfitted.append("cpuPerRequest")
        if "startup" in model.assumed:
            wait_s = estimates.estimate_time_to_ready_s(history)
            if wait_s is not None and history.step_s <= MAX_TIMING_STEP_S:
                self._fields["startup"] = f"{max(wait_s - model.pod_setup_s - self._get_probe_wait_s(), 0):.0f}s"
            else:
                self._unfitted.append("startup")

    def fit_delay(self, history: Measurements) -> None:
        """Choose the sampling period of the autoscaler's metric with which the history is simulated best."""
        assumed = self._build_replay(history).assumed
        for name in (each for each in ("metricsResolution", "scrapeInterval") if each in assumed):
            errors = [0.0, 0.0]
            if history.step_s <= MAX_TIMING_STEP_S and np.ptp(history.replicas):
                errors = [self._find_least_error(history, name, each) for each in DELAYS_S]
            if errors.count(min(errors)) == 1:
                self._settings[name] = f"{DELAYS_S[errors.index(min(errors))]}s"
            else:
                self._unfitted.append(name)

    def _find_least_error(self, history: Measurements, name: str, period_s: int) -> float:
        """Return a sampling period's error at its best phase. Out of phase, even the true period fits poorly."""
        replay = self._build_replay(history, **{name: period_s})
        offsets_s = range(0, period_s, DELAYS_S[0])
        results = self._run([replace(replay, metrics_phase=each / period_s) for each in offsets_s])
        return min(float(estimates.compute_errors(history, self._get_replicas(each)).mean()) for each in results)

    def test(self, history: Measurements) -> Backtest:
        """Simulate a history that nothing was fitted to, and compare the replicas."""
        simulated = self._get_replicas(self._run([self._build_replay(history)])[0])
        errors = estimates.compute_errors(history, simulated)
        changes = np.flatnonzero(np.diff(history.replicas, prepend=-1))
        return Backtest(
            workload=self._catalog.labels[self.key],
            fitted=self._fields | self._settings,
            unfitted=tuple(self._unfitted),
            duration_s=float(history.times_s[-1]),
            actual=Series(tuple(history.times_s[changes].tolist()), tuple(history.replicas[changes].tolist())),
            simulated=simulated,
            mean_error=float(errors.mean()),
            max_error=float(errors.max()),
            relative_error=float(errors.sum() / max(history.replicas.sum(), 1)),
        )

    def build(
        self, flags: InputFlags, history: Measurements | None = None, models: Sequence[Model] = ()
    ) -> list[Scenario]:
        """Return the scenarios of `flags` with the fitted inputs, and with the load of `history` if it is given.

        `models` replace the user's.
        """
        fields: dict[str, Any] = dict(self._fields)
        if history is not None:
            fields["load"] = dict(zip(history.times_s.tolist(), history.requests.tolist(), strict=True))
            start = f"{datetime.fromtimestamp(history.unix_s[0], UTC):%Y-%m-%dT%H:%M:%SZ}"
            hours = flags.hours or f"{history.times_s[-1]:.0f}s"
            flags = dataclasses.replace(flags, start=flags.start or start, hours=hours)
        models = [*(models or self._base.models), self._build_model(fields, self._settings)]
        return build_scenarios(flags, Setup(self._base.name, copy.deepcopy(self._base.objects), models))

    def _build_replay(self, history: Measurements, **settings: float) -> Scenario:
        """Return the scenario of what happened, without the events and load that the user asks about."""
        flags = dataclasses.replace(self._flags, loads=(), compare=(), start="", hours="")
        models = [*map(_drop_questions, self._base.models), self._build_model({}, settings)]
        return self.build(flags, history, models)[0]

    def _build_model(self, fields: dict[str, Any], settings: dict[str, Any]) -> Model:
        name = f"{self.key.namespace}/{self.key.kind}/{self.key.name}"
        return read_flag("the history", {"workloads": {name: fields}, "settings": settings})

    def _get_replicas(self, result: Result) -> Series:
        return next(each.desired_pods for each in result.workloads if each.label == self._catalog.labels[self.key])

    def _get_probe_wait_s(self) -> float:
        """Return the mean time from the application's start until a probe notices it."""
        containers = dig(pod_template(self._catalog.objects[self.key]), "spec", "containers", default=[])
        probes = filter(None, (dig(each, "startupProbe") or dig(each, "readinessProbe") for each in containers))
        return float(max((dig(probe, "periodSeconds", default=10) for probe in probes), default=0)) / 2


def _choose_workload(catalog: Catalog, name: str) -> Key:
    if name:
        try:
            return catalog.find(name)
        except ValueError as error:
            raise ScenarioError(f"--history-for {name}: {error}") from None
    if len(catalog.default_targets) != 1:
        known = catalog.describe(catalog.default_targets) or "none"
        raise ScenarioError(f"a history is that of one workload; choose it with --history-for (candidates: {known})")
    return catalog.default_targets[0]


def _drop_questions(model: Model) -> Model:
    workloads = {
        name: {field: value for field, value in fields.items() if field not in ("load", "loadScale")}
        for name, fields in model.data.get("workloads", {}).items()
    }
    return Model(model.document, {**model.data, "workloads": workloads, "events": []})


def _is_workload(workload: Workload, key: Key) -> bool:
    return (workload.kind, workload.namespace, workload.name) == (key.kind, key.namespace, key.name)


def _add_doubt(scenario: Scenario, key: Key, doubt: Doubt) -> Scenario:
    workloads = (
        replace(each, doubts=(*each.doubts, doubt)) if _is_workload(each, key) else each
        for each in scenario.workloads
    )
    return replace(scenario, workloads=tuple(workloads), doubts=(*scenario.doubts, doubt))
