"""The load goes to the application's container, even if a sidecar is listed before it."""

import pytest

from argosy._base.errors import UserError
from tests.unit.argosy._faults.simulation.inputs.samples import build, deployment, hpa, notes


def with_proxy_first():
    web = deployment("web")
    web["spec"]["template"]["spec"]["containers"].insert(0, {"name": "proxy", "image": "proxy"})
    return web


def container_names(scenario):
    (web,) = [obj for obj in scenario.objects if obj["kind"] == "Deployment"]
    return [each["name"] for each in web["spec"]["template"]["spec"]["containers"]]


def test_the_first_container_is_a_reported_default():
    scenario = build(with_proxy_first())
    assert container_names(scenario) == ["proxy", "app"]
    assert "web: The application runs in the container proxy" in notes(scenario.assumptions)


def test_the_model_names_the_container():
    scenario = build(with_proxy_first(), model="workloads: {web: {container: app}}")
    assert container_names(scenario) == ["app", "proxy"]
    assert "The application runs" not in notes(scenario.assumptions)


def test_kubectls_default_container_is_the_application():
    web = with_proxy_first()
    web["spec"]["template"]["metadata"]["annotations"] = {"kubectl.kubernetes.io/default-container": "app"}
    assert container_names(build(web)) == ["app", "proxy"]


def test_the_container_that_an_hpa_measures_is_the_application():
    scaler = hpa("web")
    scaler["spec"]["metrics"] = [{"type": "ContainerResource", "containerResource": {"container": "app"}}]
    assert container_names(build(with_proxy_first(), scaler)) == ["app", "proxy"]


def test_an_unknown_container_is_rejected():
    with pytest.raises(UserError, match="web has no container main; set `container` to one of proxy, app"):
        build(with_proxy_first(), model="workloads: {web: {container: main}}")
