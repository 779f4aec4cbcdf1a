"""Builds sandbox configs and starts containers: pull, configure, create, start, postStart (upstream
`startContainer`).

A failure becomes a `StartError` with the reason for the container's waiting state.
"""

import functools
from collections.abc import Sequence
from dataclasses import replace

from argosy._base import logs
from argosy._base.errors import describe_error
from argosy._kube.objects import meta
from argosy._kube.objects.errors import ApiError
from argosy._kube.objects.pod_qos import qos_class
from argosy._kube.objects.types import JsonObject
from argosy._kube.variables import expand_variables
from argosy.node_agent.pod import runtime_support
from argosy.node_agent.pod.actions import container_hash
from argosy.node_agent.pod.assignments import AssignmentError
from argosy.node_agent.pod.claim_interface import ClaimError
from argosy.node_agent.pod.container_stopper import ContainerStopper
from argosy.node_agent.pod.context import PodContext
from argosy.node_agent.pod.fault_hooks import HELD_MESSAGE, HELD_REASON
from argosy.node_agent.pod.images.image_manager import ImageError
from argosy.node_agent.pod.local_pod import DEFAULT_GRACE_S
from argosy.node_agent.pod.machine_interfaces import VolumeError
from argosy.node_agent.pod.status.pod_status import restart_count
from argosy.node_agent.pod_spec import huge_pages
from argosy.node_agent.pod_spec.containers import container_field_path, init_and_main_containers
from argosy.node_agent.pod_spec.dns import pod_dns, sandbox_hostname
from argosy.node_agent.pod_spec.environment import (
    RUNTIME_CLASS_RESOURCE,
    ContainerConfigError,
    PodRuntimeInfo,
    build_environment,
)
from argosy.node_agent.pod_spec.security import container_security, join_target_pid_namespace, sandbox_security
from argosy.node_agent.pod_spec.sysctls import normalize_name
from argosy.node_agent.runtime import interface as rt
from argosy.node_agent.runtime.pod_state import PodState
from argosy.node_agent.runtime.shield import finish_despite_cancel

log = logs.get("node_agent.pod.starter")

RETRY_DELAY_S = 5.0


class StartError(Exception):
    """A container failed to start. `reason` is its waiting reason, and `retry_s` the delay before a retry."""

    def __init__(self, reason: str, message: str, retry_s: float = RETRY_DELAY_S) -> None:
        super().__init__(message)
        self.reason = reason
        self.message = message
        self.retry_s = retry_s


def sandbox_labels(pod: JsonObject) -> dict[str, str]:
    """Return the CRI labels for the pod's sandbox: the pod's own labels, plus its name, namespace, UID and whether it
    is static.
    """
    return {
        **meta.labels(pod),
        rt.POD_NAME_LABEL: meta.name(pod),
        rt.POD_NAMESPACE_LABEL: meta.namespace(pod),
        rt.POD_UID_LABEL: meta.uid(pod),
        rt.STATIC_POD_LABEL: str(meta.is_static(pod)).lower(),
    }


class ContainerStarter:
    """Starts a pod's containers: it pulls the image, creates and starts the container, and runs its postStart
    hook.
    """

    def __init__(self, context: PodContext, stopper: ContainerStopper) -> None:
        self._context = context
        self._stopper = stopper

    async def sandbox_config(self, pod: JsonObject, attempt: int, log_directory: str) -> rt.SandboxConfig:
        """Build the pod's sandbox config. Raises ContainerConfigError, ApiError, OSError or RuntimeFailure on
        failure.
        """
        spec, settings = meta.spec(pod), self._context.settings
        host_network = bool(spec.get("hostNetwork"))
        ports = [
            rt.PortMapping(
                str(port.get("protocol") or "TCP"),
                int(port["containerPort"]),
                int(port["hostPort"]),
                str(port.get("hostIP") or ""),
            )
            for container in init_and_main_containers(pod)
            for port in container.get("ports") or []
            if port.get("hostPort") and not host_network
        ]
        security = spec.get("securityContext") or {}
        dns, omitted = pod_dns(pod, self._context.files.node_dns(), settings.cluster_dns, settings.cluster_domain)
        for message in omitted:
            self._context.recorder.event(pod, "Warning", "DNSConfigForming", message)
        config = rt.SandboxConfig(
            name=meta.name(pod),
            namespace=meta.namespace(pod),
            uid=meta.uid(pod),
            attempt=attempt,
            hostname="" if host_network else sandbox_hostname(pod, settings.cluster_domain),
            log_directory=log_directory,
            cgroup_parent=self._context.cgroups.pod_cgroup_path(meta.uid(pod), qos_class(pod)),
            dns=dns,
            ports=tuple(ports),
            labels=sandbox_labels(pod),
            annotations=dict(meta.annotations(pod)),
            sysctls={normalize_name(item["name"]): str(item["value"]) for item in security.get("sysctls") or []},
            security=sandbox_security(pod),
            handler=await self._handler(pod),
        )
        return await runtime_support.add_user_namespace(self._context, pod, config)

    async def _handler(self, pod: JsonObject) -> str:
        name = str(meta.spec(pod).get("runtimeClassName") or "")
        if not name:
            return ""
        found = await self._context.get_object(RUNTIME_CLASS_RESOURCE, "", name)
        if found is None:
            raise ContainerConfigError(f'RuntimeClass "{name}" not found')
        return str(found.get("handler", ""))

    def runtime_info(self, pod: JsonObject, pod_ips: Sequence[str]) -> PodRuntimeInfo:
        """Return the IPs, node resources and Services that the pod's environment and volumes may refer to.
        Raises ContainerConfigError until Services have been listed, except for static pods.
        """
        settings = self._context.settings
        services = self._context.services()
        if services is None and not meta.is_static(pod):
            raise ContainerConfigError("services have not yet been read at least once, cannot construct envvars")
        ips = settings.host_ips if meta.spec(pod).get("hostNetwork") else pod_ips
        return PodRuntimeInfo(ips, settings.host_ips, settings.allocatable, services or ())

    async def start(
        self, pod: JsonObject, container: JsonObject, sandbox_id: str, sandbox: rt.SandboxConfig, pod_state: PodState
    ) -> str:
        """Start a container and return its ID. Raises StartError, or RuntimeFailure if the runtime is unavailable."""
        path = container_field_path(pod, container)
        try:
            image = await self._context.images.ensure_image(pod, container, sandbox, path)
            await self._mount_images(pod, container, sandbox)
        except ImageError as error:
            raise StartError(error.reason, error.message, error.retry_s) from None
        may_start = await self._context.faults.before_create(meta.uid(pod))
        if not may_start or self._context.faults.is_held(meta.uid(pod), container["name"]):
            raise StartError(HELD_REASON, HELD_MESSAGE)
        attempt = self._attempt(pod, container, pod_state)
        try:
            await self._context.assignments.prepare_container(pod, container)
            config = await self._config(pod, container, attempt, image, pod_state)
            config = self._context.assignments.apply_to_config(meta.uid(pod), config)
            config = await runtime_support.apply_runtime_features(self._context, container, config, sandbox)
        except (AssignmentError, ContainerConfigError, ApiError, ClaimError, VolumeError, OSError) as error:
            self._warn(pod, "Failed", f"Error: {describe_error(error)}", path)
            raise StartError("CreateContainerConfigError", describe_error(error)) from None
        container_id = await self._launch(pod, config, sandbox_id, sandbox, path)
        await self._post_start(pod, container, container_id, pod_state.ips, path)
        return container_id

    @finish_despite_cancel
    async def _launch(
        self, pod: JsonObject, config: rt.ContainerConfig, sandbox_id: str, sandbox: rt.SandboxConfig, path: str
    ) -> str:
        """Create and start a container in the runtime, and return its ID. `path` is the container's field path for
        events.

        This runs to completion even if the pod's sync is cancelled, so that the container can afterwards be stopped
        with a signal as usual. Raises StartError, or RuntimeFailure if the runtime is unavailable.
        """
        runtime, step = self._context.runtime, "CreateContainerError"
        try:
            container_id = await runtime.create_container(sandbox_id, config, sandbox)
            self._context.recorder.event(pod, "Normal", "Created", "Container created", field_path=path)
            step = "RunContainerError"
            await self._context.container_tracer.before_start(pod, sandbox_id, config.name, container_id)
            async with self._context.faults.starting(meta.uid(pod)):
                await runtime.start_container(container_id)
        except rt.RuntimeFailure as failure:
            if failure.reason == rt.UNAVAILABLE:
                raise
            self._warn(pod, "Failed", f"Error: {failure.message}", path)
            raise StartError(step, failure.message) from None
        self._context.assignments.on_container_started(container_id, config)
        self._context.files.link_log(pod, config.name, container_id, f"{sandbox.log_directory}/{config.log_path}")
        self._context.recorder.event(pod, "Normal", "Started", "Container started", field_path=path)
        return container_id

    async def _mount_images(self, pod: JsonObject, container: JsonObject, sandbox: rt.SandboxConfig) -> None:
        """Pull and mount the container's `image` volumes.

        Raises ImageError, StartError or RuntimeFailure on failure.
        """
        context = self._context
        mounted = {entry["name"] for entry in container.get("volumeMounts") or ()}
        for volume in meta.spec(pod).get("volumes") or ():
            name, source = volume["name"], volume.get("image")
            if not source or name not in mounted:
                continue
            wanted = {"image": source.get("reference"), "imagePullPolicy": source.get("pullPolicy")}
            image = await context.images.ensure_image(pod, wanted, sandbox, "")
            try:
                files = await context.runtime.prepare_image_volume(image.id, meta.uid(pod), name)
                context.volumes.mount_image(pod, name, files)
            except (rt.RuntimeFailure, OSError) as error:
                if isinstance(error, rt.RuntimeFailure) and error.reason == rt.UNAVAILABLE:
                    raise
                message = f'failed to mount image volume "{name}": {describe_error(error)}'
                self._warn(pod, "Failed", f"Error: {message}", container_field_path(pod, container))
                raise StartError("CreateContainerError", message) from None

    def _warn(self, pod: JsonObject, reason: str, message: str, path: str) -> None:
        self._context.recorder.event(pod, "Warning", reason, message, field_path=path)

    def _attempt(self, pod: JsonObject, container: JsonObject, pod_state: PodState) -> int:
        """Return the restart count for the container's next run, which is 0 for its first run.

        The previous count comes from the container runtime. If the runtime no longer has the container, it comes from
        the pod's status, or else from the container's log files.
        """
        latest = pod_state.latest_container(container["name"])
        if latest is not None:
            return restart_count(latest) + 1
        status = meta.status(pod)
        fields = ("initContainerStatuses", "containerStatuses", "ephemeralContainerStatuses")
        statuses = [item for field in fields for item in status.get(field) or []]
        for item in statuses:
            if item.get("name") == container["name"] and item.get("containerID"):
                return int(item.get("restartCount") or 0) + 1
        return self._context.files.last_attempt(pod, container["name"]) + 1

    async def _config(
        self, pod: JsonObject, container: JsonObject, attempt: int, image: rt.Image, pod_state: PodState
    ) -> rt.ContainerConfig:
        name, pod_ips = container["name"], pod_state.ips
        if (container.get("lifecycle") or {}).get("stopSignal"):
            raise ContainerConfigError("lifecycle.stopSignal is not supported on this node")
        files = functools.partial(self._context.volumes.read_file, pod)
        env = await build_environment(
            pod, container, self.runtime_info(pod, pod_ips), self._context.get_object, files
        )
        values = {**self._context.assignments.device_environment(meta.uid(pod), name), **dict(env)}
        await self._context.volumes.wait_responsive(pod, container)
        mounts = self._context.volumes.mounts(pod, container, values)
        mounted = {mount.container_path for mount in mounts}
        for mount in self._context.files.container_mounts(pod, container, attempt, pod_ips):
            if mount.container_path not in mounted:
                mounts.append(mount)
        lifetime = meta.metadata(pod).get("deletionGracePeriodSeconds")
        if lifetime is None:
            lifetime = meta.spec(pod).get("terminationGracePeriodSeconds", DEFAULT_GRACE_S)
        security = container_security(pod, container, image, self._context.settings.masked_paths)
        return rt.ContainerConfig(
            name=name,
            attempt=attempt,
            image=image.id,
            user_image=str(container.get("image", "")),
            command=[expand_variables(str(word), values) for word in container.get("command") or []],
            args=[expand_variables(str(word), values) for word in container.get("args") or []],
            working_dir=str(container.get("workingDir") or ""),
            env=list(values.items()),
            mounts=mounts,
            devices=self._context.volumes.devices(pod, container),
            cdi_devices=self._context.claims.cdi_devices(pod, container),
            labels={
                rt.CONTAINER_NAME_LABEL: name,
                rt.POD_NAME_LABEL: meta.name(pod),
                rt.POD_NAMESPACE_LABEL: meta.namespace(pod),
                rt.POD_UID_LABEL: meta.uid(pod),
            },
            annotations={
                rt.HASH_ANNOTATION: container_hash(container),
                rt.RESTART_COUNT_ANNOTATION: str(attempt),
                rt.TERMINATION_PATH_ANNOTATION: str(
                    container.get("terminationMessagePath") or "/dev/termination-log"
                ),
                rt.TERMINATION_POLICY_ANNOTATION: str(container.get("terminationMessagePolicy") or "File"),
                rt.GRACE_PERIOD_ANNOTATION: str(lifetime),
            },
            log_path=f"{name}/{attempt}.log",
            stdin=bool(container.get("stdin")),
            stdin_once=bool(container.get("stdinOnce")),
            tty=bool(container.get("tty")),
            resources=self._resources(pod, container),
            security=join_target_pid_namespace(security, container, pod_state),
        )

    def _resources(self, pod: JsonObject, container: JsonObject) -> rt.Resources:
        settings = self._context.settings
        pages = huge_pages.container_limits(pod, container, settings.allocatable)
        return replace(settings.container_resources(pod, container), huge_pages=pages)

    async def _post_start(
        self, pod: JsonObject, container: JsonObject, container_id: str, pod_ips: Sequence[str], path: str
    ) -> None:
        if not (container.get("lifecycle") or {}).get("postStart"):
            return
        if error := await self._stopper.run_post_start(pod, container, container_id, pod_ips):
            log.warning("postStart hook failed", pod=meta.key(pod), container=container["name"], error=error)
            # The hook's command and output may hold secrets, so they stay out of the Event, as upstream.
            self._warn(pod, "FailedPostStartHook", "PostStartHook failed", path)
            grace_s = int(meta.spec(pod).get("terminationGracePeriodSeconds", DEFAULT_GRACE_S))
            status = await self._context.runtime.container_status(container_id)
            await self._stopper.stop(pod, status, grace_s, pod_ips, "FailedPostStartHook")
            raise StartError("PostStartHookError", str(error))
