"""The parts of a run that its stages share: the cluster, the operator, and what has been observed of both."""

import os
import re
from bisect import bisect_right
from collections.abc import Mapping, Sequence
from typing import Final, Protocol

from argosy._base.cluster_environment import without_overrides
from argosy._base.host import RealClock
from argosy._diagnosis.recording.text_redaction import redact_text
from argosy._faults.errors import SetupError
from argosy._faults.explore.core.checks import kopf_handlers, logs
from argosy._faults.explore.core.findings import Failure
from argosy._faults.explore.core.trace import Trace
from argosy._faults.explore.run.activity import Activity
from argosy._faults.explore.run.api import Api
from argosy._faults.explore.run.objects import ClusterObjects
from argosy._faults.explore.run.programs import Program
from argosy._faults.explore.run.sandbox import Sandbox
from argosy._faults.explore.run.tracer import Tracer
from argosy._kube.objects import meta
from argosy.control_plane.apiserver.pipeline.pipeline import RequestPipeline

MAX_LOGGED_ERRORS: Final = 30
MAX_ERROR_CHARS: Final = 700
_ERROR_LINE: Final = re.compile(r"(?i:\berror\b)|\w(Error|Exception):|^E\d{4} ")


class RunFinished(Exception):
    """Raised to end a scenario run without reporting a failure."""

    def __init__(self, *, is_conclusive: bool = True) -> None:
        super().__init__()
        self.is_conclusive = is_conclusive


class RunFailed(Exception):
    """Raised to end a scenario run and report its failure."""

    def __init__(self, failure: Failure) -> None:
        super().__init__(failure.reason)
        self.failure = failure


class Pod(Protocol):
    """What provides the operator's files and variables, if it has a Deployment."""

    async def follow(self) -> None:
        """Apply any change of a Secret or ConfigMap."""

    def prepare_start(self, *, is_new_pod: bool) -> None:
        """Give the stopped operator the current files and variables."""


class World:
    """The shared state of one scenario run: its cluster, the operator and script processes, and the trace recorded so
    far.
    """

    def __init__(self, sandbox: Sandbox, pipeline: RequestPipeline, trace: Trace) -> None:
        self.sandbox = sandbox
        self.pipeline = pipeline
        self.trace = trace
        self.scenario_kubeconfig = sandbox.write_scenario_kubeconfig()
        self.api = Api(pipeline)
        self.objects = ClusterObjects(pipeline, trace)
        self.tracer = Tracer(pipeline, trace, self.objects)
        self.operators: list[Program] = []
        """The programs that should be running. A test may spawn several, which then crash together."""
        self.programs: list[Program] = []
        """Every program of the run, including the scenario's."""
        self.operator_users: list[str] = []
        self.pod: Pod | None = None
        self.restarts = 0
        """How often the operator has exited and been restarted since the run or a fault last started it."""
        self.started_s = 0.0
        """The activity's `elapsed_s` when the operator was last started."""
        self.step_began_s = 0.0
        """When the latest step began, in Unix seconds."""
        self.activity = Activity(self.tracer, self.objects, self.operators)

    def build_environment(self, kubeconfig: str, base: Mapping[str, str] = os.environ) -> dict[str, str]:
        """Return the environment variables for an operator or script that runs against this scenario run's cluster.

        The result is `base` without the settings of other clusters, with KUBECONFIG set to `kubeconfig`. TMPDIR and
        kubectl's cache point into the run's own directory.
        """
        scratch = f"{self.sandbox.layout.directory}/scratch"
        os.makedirs(scratch, exist_ok=True)
        own = {
            "KUBECONFIG": kubeconfig,
            "TMPDIR": scratch,
            "KUBECACHEDIR": f"{scratch}/kube",
            "PYTHONUNBUFFERED": "1",
        }
        return without_overrides(base) | own

    def add_operator(
        self,
        command: Sequence[str],
        service_account: str,
        environment: Mapping[str, str] = os.environ,
        cwd: str = "",
        log_file: str = "",
    ) -> Program:
        """Register an operator process with its own kubeconfig, and return it without starting it.

        Raises SetupError if `service_account` is given but does not exist.
        """
        wanted = service_account if "/" in service_account else f"default/{service_account}"
        if service_account and wanted not in map(meta.key, self.api.list_cached("", "serviceaccounts")):
            raise SetupError(f"the service account {wanted} does not exist; pass its manifest and RBAC with --setup")
        kubeconfig, user = self.sandbox.write_operator_kubeconfig(service_account)
        # A test may pass its own kubeconfig as an argument, which would make the operator part of the scenario.
        command = [word.replace(self.scenario_kubeconfig, kubeconfig) for word in command]
        program = Program("operator", command, self.build_environment(kubeconfig, environment), cwd, log_file)
        if user not in self.operator_users:
            self.operator_users.append(user)
        self.operators.append(program)
        self.programs.append(program)
        return program

    def list_logged_errors(self, since_s: float = 0.0) -> list[str]:
        """Return the operator's latest output lines that look like errors, with credentials redacted."""
        output = (text for program in self.operators for at_s, text in program.lines if at_s >= since_s)
        lines = filter(_ERROR_LINE.search, output)
        errors = list(dict.fromkeys(text for text in lines if not logs.ROUTINE.search(text)))
        return [redact_text(text)[:MAX_ERROR_CHARS] for text in errors[-MAX_LOGGED_ERRORS:]]

    def read_problems(self, since_s: float = 0.0) -> list[logs.Line]:
        """Return the errors and panics in the operator's output, with credentials redacted."""
        output = (line for program in self.operators for line in program.lines if line[0] >= since_s)
        found = ((at_s, text) for at_s, text in output if logs.is_error(text) or logs.is_panic(text))
        return [(at_s, redact_text(text)[:MAX_ERROR_CHARS]) for at_s, text in found]

    def list_problems_by_step(self, times: Sequence[float]) -> list[tuple[int, str]]:
        """Return one line for each error or panic in each step, given when the steps began."""
        lines = ((max(0, bisect_right(times, at_s) - 1), text) for at_s, text in self.read_problems())
        return list({(step, logs.sign(text)): (step, text) for step, text in lines}.values())

    def list_lasting_errors(self) -> list[str]:
        """Return the errors that still recur, and the failures of kopf handlers that have not succeeded since."""
        failed = kopf_handlers.list_unresolved(text for program in self.operators for _, text in program.lines)
        recurring = logs.find_recurring(self.read_problems(self.step_began_s), RealClock.now())
        others = [text for text in recurring if not kopf_handlers.is_failure(text)]
        return [*others, *(redact_text(text)[:MAX_ERROR_CHARS] for text in failed)]

    def start_operators(self, *, has_exited: bool = False) -> None:
        """Start the operators that are not running. Only one that `has_exited` by itself keeps its pod's files."""
        if self.pod is not None:
            self.pod.prepare_start(is_new_pod=not has_exited)
        self.restarts = self.restarts + 1 if has_exited else 0
        self.started_s = self.activity.elapsed_s
        self.tracer.is_connected = False
        self.tracer.has_watched = False
        self.activity.reset()
        for program in self.operators:
            if not program.is_started:
                program.start()

    async def kill_operators(self) -> None:
        """Kill the operators. Their Leases are deleted, so that a restart need not wait for them to expire."""
        for program in self.operators:
            program.kill()
        while self.tracer.leases:
            namespace, name = self.tracer.leases.pop()
            metadata = {"namespace": namespace, "name": name}
            await self.api.delete_if_present(
                {"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": metadata}
            )
