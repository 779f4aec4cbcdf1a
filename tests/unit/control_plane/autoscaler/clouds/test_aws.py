"""Tests for AWS Auto Scaling groups, against moto."""

import asyncio
from pathlib import Path

import pytest

from argosy.control_plane.autoscaler.nodes.provider import (
    GroupOptions,
    InstanceErrorClass,
    InstanceState,
    ProviderError,
)
from tests.clouds.aws import DISCOVERY_TAGS, TEMPLATE_TAG_PREFIX, Aws
from tests.clouds.scaler import Scaler


@pytest.fixture
def scaler(amazon: Aws, tmp_path: Path) -> Scaler:
    return Scaler(amazon, tmp_path)


def test_empty_group_template_comes_from_its_instance_type_and_tags(amazon: Aws, scaler: Scaler) -> None:
    hints = {
        "label/example.com/team": "ml",
        "taint/dedicated": "true:NoSchedule",
        "resources/ephemeral-storage": "100G",
        "autoscaling-options/scaledownunneededtime": "2m30s",
    }
    amazon.add(
        "gpu",
        kind="g5g.xlarge",
        tags={**DISCOVERY_TAGS, **{TEMPLATE_TAG_PREFIX + key: value for key, value in hints.items()}},
    )
    group = scaler.group("gpu")
    amounts = {"cpu": "4", "memory": "8Gi", "pods": "110", "nvidia.com/gpu": "1", "ephemeral-storage": "100G"}
    assert group.template["status"]["allocatable"] == amounts
    assert group.template["spec"]["taints"] == [{"key": "dedicated", "value": "true", "effect": "NoSchedule"}]
    labels = group.template["metadata"]["labels"]
    assert (labels["example.com/team"], labels["kubernetes.io/arch"]) == ("ml", "arm64")
    assert group.options == GroupOptions(scale_down_unneeded_time=150.0)


def mixed_instances_policy(name: str, *overrides: dict) -> dict:
    template = {"LaunchTemplateSpecification": {"LaunchTemplateName": name, "Version": "1"}, "Overrides": overrides}
    return {"LaunchTemplate": template}


def test_instance_type_is_read_from_every_kind_of_launch_source(amazon: Aws, scaler: Scaler) -> None:
    amazon.scaling.create_launch_configuration(
        LaunchConfigurationName="old", ImageId="ami-12345678", InstanceType="m5.xlarge"
    )
    amazon.add("old", LaunchConfigurationName="old")
    amazon.add(
        "mix",
        MixedInstancesPolicy=mixed_instances_policy(
            "mix", {"InstanceType": "m5.2xlarge"}, {"InstanceType": "m4.2xlarge"}
        ),
    )
    amazon.add("plain", MixedInstancesPolicy=mixed_instances_policy("plain"))
    wanted = {"VCpuCount": {"Min": 16}, "MemoryMiB": {"Min": 4096}}
    amazon.add("any", MixedInstancesPolicy=mixed_instances_policy("any", {"InstanceRequirements": wanted}))
    offer = scaler.look()
    assert not offer.problems
    cpus = {name: group.template["status"]["capacity"]["cpu"] for name, group in offer.groups.items()}
    assert cpus == {"old": "4", "mix": "8", "plain": "2", "any": "16"}


def test_unscalable_group_is_reported_and_does_not_block_others(amazon: Aws, tmp_path: Path) -> None:
    # moto finds the start of a page only if the groups were added in the order of their names.
    amazon.add(
        "heavy",
        MixedInstancesPolicy=mixed_instances_policy("heavy", {"InstanceType": "m5.large", "WeightedCapacity": "2"}),
    )
    amazon.add("held")
    amazon.scaling.suspend_processes(AutoScalingGroupName="held", ScalingProcesses=["Launch"])
    amazon.add("narrow", tags={})
    amazon.add("typo", tags={**DISCOVERY_TAGS, f"{TEMPLATE_TAG_PREFIX}taint/dedicated": "true"})
    amazon.add("usable")
    scaler = Scaler(amazon, tmp_path, nodes=("0:9:narrow",), node_group_auto_discovery=("asg:tag=cluster",))
    offer = scaler.look()
    assert "usable" in offer.groups and offer.problems == {
        "heavy": "weighted capacity is not supported: its size must count instances",
        "typo": "its taint dedicated is 'true', expected VALUE:EFFECT with one of NoSchedule, PreferNoSchedule, "
        "NoExecute",
        "held": "its Launch process is suspended",
        "narrow": "the --nodes limits (0 to 9) are outside the AWS limits (0 to 5)",
    }
    with pytest.raises(ProviderError, match="cannot scale node group heavy"):
        scaler.increase("heavy", 1)


def test_old_launch_failure_is_not_attributed_to_a_new_launch(amazon: Aws, scaler: Scaler) -> None:
    amazon.add("pool")
    amazon.launch_error = "The security group 'sg-1' does not exist."
    scaler.increase("pool", 1)
    [failed] = scaler.instances("pool")
    assert (failed.error_class, failed.error_message) == (InstanceErrorClass.OTHER, amazon.launch_error)
    scaler.delete("pool", failed.name)
    amazon.is_slow = True
    scaler.increase("pool", 2)
    assert (scaler.instances("pool"), amazon.target("pool")) == ((), 2)
    scaler.decrease("pool", 2)
    assert amazon.target("pool") == 0


def test_failed_launch_that_succeeded_later_is_not_rolled_back(amazon: Aws, scaler: Scaler) -> None:
    amazon.add("pool")
    amazon.run_out("machines")
    scaler.increase("pool", 1)
    [failed] = scaler.instances("pool")
    amazon.launch_error = ""
    amazon.set_target("pool", 1)
    scaler.delete("pool", failed.name)
    assert amazon.target("pool") == len(amazon.machines()) == 1


def test_an_instance_on_standby_is_neither_counted_nor_gone(amazon: Aws, scaler: Scaler) -> None:
    amazon.add("pool", 2)
    first, second = scaler.instances("pool")
    amazon.scaling.enter_standby(
        AutoScalingGroupName="pool", InstanceIds=[first.name], ShouldDecrementDesiredCapacity=True
    )
    assert scaler.instances("pool") == (second,) and not scaler.is_gone(first.provider_id)


@pytest.mark.parametrize(
    ("status", "description"),
    [
        ("MidLifecycleAction", "Terminating EC2 instance: i-1"),
        ("PreInService", "Launching a new EC2 instance: i-1"),
        ("Successful", "Terminating EC2 instance: i-1"),
    ],
)
def test_other_activities_do_not_hide_a_failed_launch(
    amazon: Aws, scaler: Scaler, status: str, description: str
) -> None:
    amazon.add("pool")
    amazon.run_out("machines")
    scaler.increase("pool", 1)
    amazon.add_activity(status, description)
    assert [item.error_class for item in scaler.instances("pool")] == [InstanceErrorClass.OUT_OF_RESOURCES]


def test_a_failed_termination_is_not_a_failed_launch(amazon: Aws, scaler: Scaler) -> None:
    amazon.add("pool")
    amazon.launch_error, amazon.is_slow = "not tried yet", True
    scaler.increase("pool", 1)
    amazon.add_activity("Cancelled", "Terminating EC2 instance: i-1", "The instance is protected from scale in.")
    assert scaler.instances("pool") == ()


@pytest.mark.parametrize(
    ("lifecycle_state", "counted"),
    [
        *((state, True) for state in ("ReplacingRootVolume:Wait", "RootVolumeReplaced", "AStateOfTheFuture")),
        *((state, False) for state in ("EnteringStandby", "Detaching", "Detached", "Warmed:Running")),
    ],
)
def test_an_instance_counts_unless_it_is_known_to_be_outside_the_group(
    amazon: Aws, scaler: Scaler, lifecycle_state: str, counted: bool
) -> None:
    amazon.add("pool", 1)
    amazon.set_lifecycle_state("pool", lifecycle_state)
    assert [item.state for item in scaler.instances("pool")] == ([InstanceState.RUNNING] if counted else [])


@pytest.mark.parametrize("state", ["pending", "stopping", "stopped", "shutting-down", "terminated"])
def test_only_a_terminated_instance_is_gone(amazon: Aws, scaler: Scaler, state: str) -> None:
    amazon.add("pool", 1)
    [instance] = scaler.instances("pool")
    amazon.lose(instance.name)
    amazon.set_instance_state(instance.name, state)
    assert scaler.is_gone(instance.provider_id) == (state == "terminated")
    assert asyncio.run(scaler.provider.is_stopped(instance.provider_id)) == (state not in ("pending", "terminated"))


def test_missing_credentials_are_retried(amazon: Aws, scaler: Scaler, monkeypatch: pytest.MonkeyPatch) -> None:
    with monkeypatch.context() as without:
        without.delenv("AWS_ACCESS_KEY_ID")
        with pytest.raises(ProviderError, match="no AWS credentials found: attach an IAM role to this machine"):
            scaler.look()
    assert scaler.look().groups == {}


def test_the_size_is_not_lowered_while_a_launch_is_in_progress(amazon: Aws, scaler: Scaler) -> None:
    amazon.add("pool")
    amazon.run_out("machines")
    scaler.increase("pool", 2)
    amazon.add_activity("WaitingForInstanceId", "Launching a new EC2 instance")
    [failed] = scaler.instances("pool")
    with pytest.raises(ProviderError, match="still in progress"):
        scaler.delete("pool", failed.name)
    assert amazon.target("pool") == 2


def test_instance_requirements_may_have_gpus_and_no_minimum(amazon: Aws, scaler: Scaler) -> None:
    wanted = {
        "VCpuCount": {"Min": 0},
        "MemoryMiB": {"Min": 0},
        "AcceleratorCount": {"Min": 2},
        "AcceleratorManufacturers": ["nvidia"],
    }
    amazon.add("any", MixedInstancesPolicy=mixed_instances_policy("any", {"InstanceRequirements": wanted}))
    assert scaler.group("any").template["status"]["capacity"] == {
        "cpu": "1",
        "memory": "512Mi",
        "pods": "110",
        "nvidia.com/gpu": "2",
    }


def test_zone_rebalancing_is_a_warning_until_it_is_suspended(amazon: Aws, scaler: Scaler) -> None:
    amazon.add("pool", AvailabilityZones=["eu-west-1a", "eu-west-1b"])
    assert "AZRebalance" in scaler.group("pool").warnings[0]
    amazon.scaling.suspend_processes(AutoScalingGroupName="pool", ScalingProcesses=["AZRebalance"])
    assert scaler.group("pool").warnings == ()
