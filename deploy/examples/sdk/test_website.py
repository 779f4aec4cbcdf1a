"""The operator makes a website answer; run it with pytest, once website.tar is beside it."""

import sys
from pathlib import Path

import pytest

HERE = Path(__file__).parent


@pytest.fixture
def operator(cluster):
    cluster.load_image(HERE / "website.tar")
    cluster.kubectl("apply", "-f", HERE / "websites.yaml")
    cluster.wait("crd/websites.example.com", "--for=condition=Established")
    with cluster.spawn(sys.executable, HERE / "website_operator.py", environment={"WEBSITE_IMAGE": "website:1"}):
        yield
    cluster.delete("crd/websites.example.com")


def test_a_website_answers(cluster, operator):
    cluster.kubectl("apply", "-f", HERE / "hello.yaml")
    cluster.wait("deployment/hello", "--for=condition=Available", "--timeout=15s")
    page = cluster.exec("deployment/hello", "--", "wget", "-qO-", "http://127.0.0.1:8080")
    assert page == "hello from the operator\n"
