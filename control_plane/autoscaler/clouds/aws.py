"""Scale EC2 Auto Scaling groups through boto3. Upstream: cluster-autoscaler/cloudprovider/aws."""

from __future__ import annotations

import functools
import re
from collections.abc import Mapping, Sequence
from typing import Any, Final

from argosy.control_plane.autoscaler.clouds import settings, template
from argosy.control_plane.autoscaler.clouds.provider import (
    REQUEST_TIMEOUT_S,
    CloudGroup,
    CloudProvider,
    LaunchFailure,
)
from argosy.control_plane.autoscaler.clouds.template import Hardware, NodeTemplate
from argosy.control_plane.autoscaler.config import Config
from argosy.control_plane.autoscaler.nodes.provider import Instance, InstanceErrorClass, InstanceState, ProviderError
from argosy.control_plane.autoscaler.nodes.provider_choice import NodeGroupSpec, parse_node_group_specs
from argosy.host import Host
from argosy.lookup.instance_metadata import InstancePlacement, aws_provider_id
from argosy.objects.types import JsonObject

MAX_NAMES_PER_REQUEST: Final = 50
MAX_ACTIVITIES: Final = 500
_STATES: Final = {
    "Pending": InstanceState.CREATING,
    "Terminating": InstanceState.DELETING,
    "Terminated": InstanceState.DELETING,
}
"""Maps a lifecycle state (the part before any colon) to an instance state. Other states count as running, because an
instance that appeared to be missing would let the group shrink without a drain.
"""
_UNCOUNTED_STATES: Final = ("EnteringStandby", "Standby", "Detaching", "Detached", "Warmed")
"""Lifecycle states of instances that are not part of the desired capacity."""
_FAILED: Final = ("Failed", "Cancelled")
_NO_LAUNCH: Final = ("Terminating", "Detaching", "Moving")
"""Activities have no type field, so those that are not launches are recognized by these description prefixes."""
_TRANSIENT_CODES: Final = ("Throttling", "RequestLimitExceeded", "ScalingActivityInProgress", "ResourceContention")


def open_provider(config: Config, host: Host) -> CloudProvider:
    """Create the AWS provider. Raises ValueError if the flags or the cloud config are invalid."""
    values = settings.load_cloud_config(config, "aws", ("region",))
    if not values["region"]:
        raise ValueError("--cloud-provider aws needs a --cloud-config with a line such as `region: eu-west-1`")
    tags: dict[str, str] = {}
    for spec in config.node_group_auto_discovery:
        tags |= settings.parse_discovery_spec(spec, "asg:tag=", "asg:tag=KEY,KEY=VALUE")
    cloud = AutoScalingGroups(values["region"], values["endpoint"], parse_node_group_specs(config), tags)
    return CloudProvider(cloud, host.clock, config.scan_interval)


class AutoScalingGroups:
    """The `CloudApi` implementation for EC2 Auto Scaling groups."""

    gpu_label = "k8s.amazonaws.com/accelerator"

    def __init__(self, region: str, endpoint: str, named: Sequence[NodeGroupSpec], tags: Mapping[str, str]) -> None:
        """Manage the `named` groups and those that have all `tags`. An empty tag value matches any value."""
        self._region = region
        self._endpoint = endpoint
        self._named = {group.name: group for group in named}
        self._tags = tags
        self._hardware: dict[str, Hardware] = {}
        self._old_launch: dict[str, str] = {}
        """For each group, the ID of the last launch before the latest scale-up. A failure of that launch is stale."""

    @functools.cached_property
    def _scaling(self) -> Any:
        return self._client("autoscaling")

    @functools.cached_property
    def _ec2(self) -> Any:
        return self._client("ec2")

    def _client(self, service: str) -> Any:
        import boto3
        import botocore.config

        session = boto3.Session(region_name=self._region)
        if session.get_credentials() is None:
            # A client created without credentials would never look for them again.
            raise ProviderError(
                "no AWS credentials found: attach an IAM role to this machine, or set keys in --cloud-config"
            )
        limits = botocore.config.Config(
            connect_timeout=5, read_timeout=REQUEST_TIMEOUT_S, retries={"mode": "standard"}
        )
        return session.client(service, endpoint_url=self._endpoint or None, config=limits)

    def list_groups(self) -> list[CloudGroup]:
        """Return the Auto Scaling groups that are configured by name or discovered by their tags."""
        names = list(self._named)
        queries: list[JsonObject] = [
            {"AutoScalingGroupNames": names[at : at + MAX_NAMES_PER_REQUEST]}
            for at in range(0, len(names), MAX_NAMES_PER_REQUEST)
        ]
        if self._tags:
            filters = [
                {"Name": f"tag:{key}", "Values": [value]} if value else {"Name": "tag-key", "Values": [key]}
                for key, value in self._tags.items()
            ]
            queries.append({"Filters": filters})
        found = {name: CloudGroup.not_found(name, f"region {self._region}") for name in names}
        for query in queries:
            for page in self._scaling.get_paginator("describe_auto_scaling_groups").paginate(**query):
                found |= {raw["AutoScalingGroupName"]: self._parse_group(raw) for raw in page["AutoScalingGroups"]}
        return list(found.values())

    def _parse_group(self, raw: JsonObject) -> CloudGroup:
        name, least, most, problem = raw["AutoScalingGroupName"], raw["MinSize"], raw["MaxSize"], ""
        if named := self._named.get(name):
            if named.min_size < least or named.max_size > most:
                problem = (
                    f"the --nodes limits ({named.min_size} to {named.max_size}) are outside the AWS limits "
                    f"({least} to {most})"
                )
            least, most = named.min_size, named.max_size
        is_weighted = any(item.get("WeightedCapacity", "1") != "1" for item in _overrides(raw))
        if is_weighted or raw.get("DesiredCapacityType", "units") != "units":
            problem = "weighted capacity is not supported: its size must count instances"
        if any(item["ProcessName"] == "Launch" for item in raw.get("SuspendedProcesses", ())):
            problem = "its Launch process is suspended"
        return CloudGroup(name, least, most, raw["DesiredCapacity"], raw, problem or raw.get("Status", ""))

    def list_instances(self, group: CloudGroup) -> list[Instance]:
        """Return the Auto Scaling group's EC2 instances, from the data that was fetched with the group."""
        return [
            Instance(
                item["InstanceId"],
                _STATES.get(state, InstanceState.RUNNING),
                aws_provider_id(item["AvailabilityZone"], item["InstanceId"]),
            )
            for item in group.raw.get("Instances", ())
            if (state := item["LifecycleState"].partition(":")[0]) not in _UNCOUNTED_STATES
        ]

    def get_launch_failure(self, group: CloudGroup, missing: int) -> LaunchFailure | None:
        """Return why the group's latest launch failed, or None if no instance is `missing` or there is no new
        failure.
        """
        last = self._last_launch(group) if missing > 0 else {}
        if last.get("StatusCode") not in _FAILED:
            return None
        if last["ActivityId"] == self._old_launch.get(group.name):
            return None
        # Activities have only a message and no error code.
        message = last.get("StatusMessage") or last.get("Description", "")
        if re.search(r"(?i)limit ?exceeded|CountExceeded|count exceeded|vCPU limit|quota", message):
            return LaunchFailure(InstanceErrorClass.QUOTA_EXCEEDED, "QuotaExceeded", message)
        if re.search(r"(?i)capacity|SpotMaxPriceTooLow", message):
            return LaunchFailure(InstanceErrorClass.OUT_OF_RESOURCES, "InsufficientCapacity", message)
        return LaunchFailure(InstanceErrorClass.OTHER, "LaunchFailed", message)

    def _last_launch(self, group: CloudGroup) -> JsonObject:
        """Return the Auto Scaling group's newest finished instance launch, as an AWS scaling activity, or {} if none
        is found.

        Several pages of activities may be read, because AWS lists those in progress first and a large group can have
        more than a page of them.
        """
        pages = self._scaling.get_paginator("describe_scaling_activities").paginate(
            AutoScalingGroupName=group.name, PaginationConfig={"MaxItems": MAX_ACTIVITIES}
        )
        launches = (
            activity
            for activity in pages.search("Activities[]")
            if activity["StatusCode"] in (*_FAILED, "Successful")
            and not activity.get("Description", "").startswith(_NO_LAUNCH)
        )
        return next(launches, {})

    def get_node_template(self, group: CloudGroup) -> NodeTemplate:
        """Build the template for the group's new nodes from its instance type and tags."""
        launch = next(iter(_overrides(group.raw)), {})
        if not launch.keys() & {"InstanceType", "InstanceRequirements"}:
            launch = self._launch_data(group.raw, launch.get("LaunchTemplateSpecification"))
        kind = launch.get("InstanceType", "")
        if kind:
            hardware = self._hardware_of(kind)
        elif wanted := launch.get("InstanceRequirements"):
            hardware = Hardware(wanted["VCpuCount"]["Min"], wanted["MemoryMiB"]["Min"] << 20)
        else:
            raise ValueError("its launch template has no instance type")
        tags = {tag["Key"]: tag.get("Value", "") for tag in group.raw.get("Tags", ())}
        placement = InstancePlacement(kind, self._region, group.raw["AvailabilityZones"][0])
        return template.build_node_template(placement, hardware, template.parse_template_tags(tags))

    def _launch_data(self, raw: JsonObject, override: JsonObject | None) -> JsonObject:
        data: JsonObject
        if name := raw.get("LaunchConfigurationName"):
            response = self._scaling.describe_launch_configurations(LaunchConfigurationNames=[name])
            data = next(iter(response["LaunchConfigurations"]), {})
        else:
            which = override or raw.get("LaunchTemplate") or _mixed(raw)["LaunchTemplateSpecification"]
            key = "LaunchTemplateId" if which.get("LaunchTemplateId") else "LaunchTemplateName"
            versions = [which.get("Version") or "$Default"]
            response = self._ec2.describe_launch_template_versions(**{key: which[key]}, Versions=versions)
            data = response["LaunchTemplateVersions"][0]["LaunchTemplateData"]
        return data

    def _hardware_of(self, kind: str) -> Hardware:
        if kind not in self._hardware:
            info = self._ec2.describe_instance_types(InstanceTypes=[kind])["InstanceTypes"][0]
            gpus = info.get("GpuInfo", {}).get("Gpus", ())
            self._hardware[kind] = Hardware(
                info["VCpuInfo"]["DefaultVCpus"],
                info["MemoryInfo"]["SizeInMiB"] << 20,
                is_arm="arm64" in info["ProcessorInfo"]["SupportedArchitectures"],
                gpus=sum(gpu["Count"] for gpu in gpus if gpu["Manufacturer"] == "NVIDIA"),
            )
        return self._hardware[kind]

    def resize(self, group: CloudGroup, size: int) -> None:
        """Set the Auto Scaling group's desired capacity to `size`, ignoring its cooldown."""
        if size > group.target_size:
            self._old_launch[group.name] = self._last_launch(group).get("ActivityId", "")
        self._scaling.set_desired_capacity(AutoScalingGroupName=group.name, DesiredCapacity=size, HonorCooldown=False)

    def delete_instances(self, group: CloudGroup, instances: Sequence[Instance]) -> None:
        """Terminate the EC2 instances and lower the group's desired capacity accordingly."""
        for instance in instances:
            self._scaling.terminate_instance_in_auto_scaling_group(
                InstanceId=instance.name, ShouldDecrementDesiredCapacity=True
            )

    def is_gone(self, provider_id: str) -> bool:
        """Return whether the EC2 instance is terminated or does not exist. An ID from another region gives False."""
        match = re.fullmatch(rf"aws:///{re.escape(self._region)}\D[^/]*/(i-\w+)", provider_id)
        if match is None:
            return False
        pages = self._ec2.get_paginator("describe_instances").paginate(
            Filters=[{"Name": "instance-id", "Values": [match[1]]}]
        )
        return all(state == "terminated" for state in pages.search("Reservations[].Instances[].State.Name"))

    def translate_error(self, error: Exception) -> ProviderError:
        """Convert a boto3 exception to a ProviderError that says whether the failure is transient."""
        from botocore import exceptions

        if isinstance(error, exceptions.ClientError):
            code = error.response.get("Error", {}).get("Code") or "cloudProviderError"
            status = error.response.get("ResponseMetadata", {}).get("HTTPStatusCode", 0)
            return ProviderError(str(error), code, is_transient=code.startswith(_TRANSIENT_CODES) or status >= 500)
        is_unreachable = isinstance(error, exceptions.ConnectionError | exceptions.HTTPClientError)
        return ProviderError(f"{type(error).__name__}: {error}", is_transient=is_unreachable)


def _mixed(raw: JsonObject) -> JsonObject:
    found: JsonObject = raw.get("MixedInstancesPolicy", {}).get("LaunchTemplate", {})
    return found


def _overrides(raw: JsonObject) -> list[JsonObject]:
    return list(_mixed(raw).get("Overrides", ()))
