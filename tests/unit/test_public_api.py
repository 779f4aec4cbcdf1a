"""The public modules export their names lazily, and modules that moved can still be imported by their old names."""

import ast
import importlib
import re
import subprocess
import sys
from pathlib import Path

import pytest

from argosy import former_names
from tests.root import ROOT
from tests.unit.test_names import DOCUMENTED

PUBLIC = ("argosy", "argosy.testing", "argosy.chaos", "argosy.aggregated")
RELEASED = {
    "argosy.control_plane.apiserver.types.decode": "yaml_body",
    "argosy": """
        client controller discovery election errors events extra former_names host informer instance_metadata
        ip_families json_paths logs pki places pod_lookup quota resource_names service_lookup syscalls work_queue
    """,
    "argosy.sdk": """
        blocking builtin_resources conflicts connection kubectl_apply kubectl_delete kubectl_exec kubectl_get
        kubectl_wait pods resource traffic watch
    """,
}


def run_python(program: str, *flags: str) -> str:
    done = subprocess.run(
        [sys.executable, *flags, "-c", program], cwd=ROOT, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stderr
    return done.stdout


@pytest.mark.parametrize("name", PUBLIC)
def test_type_checkers_and_the_interpreter_see_the_same_names(name: str) -> None:
    module = importlib.import_module(name)
    tree = ast.parse(Path(str(module.__file__)).read_text(encoding="utf-8"))
    (block,) = (node for node in tree.body if isinstance(node, ast.If))
    declared = {alias.name: line.module for line in block.body for alias in line.names}
    assert sorted(declared) == sorted(module.__all__)
    for each, source in declared.items():
        assert getattr(module, each) is getattr(importlib.import_module(source), each)
    with pytest.raises(AttributeError, match="has no attribute 'Missing'"):
        _ = module.Missing


def test_importing_a_public_module_and_listing_its_names_loads_nothing_else() -> None:
    program = f"""
import os, sys
before = set(sys.modules)
for name in {PUBLIC}:
    module = __import__(name, fromlist=["__all__"])
    assert set(module.__all__) <= set(dir(module)), name
print(*set(sys.modules) - before)
"""
    own = {"argosy.base", "argosy.base.lazy_names", "argosy.former_names"}
    assert set(run_python(program, "-S").split()) - {"__future__"} == {*PUBLIC, *own}


@pytest.mark.parametrize("module", DOCUMENTED)
def test_every_documented_name_is_public(module: str) -> None:
    exported = [getattr(each, name) for each in map(importlib.import_module, PUBLIC) for name in each.__all__]
    source = importlib.import_module(module)
    for name in re.findall(r"(\w+)[\w.]*(?:\(.*?\))?", DOCUMENTED[module]):
        assert any(each is source or each is getattr(source, name) for each in exported), name


@pytest.mark.parametrize("name", ["website_operator.py", "watching.py", "test_chaos.py", "test_website.py"])
def test_the_examples_import_only_public_modules(name: str) -> None:
    text = (ROOT / "deploy/examples/sdk" / name).read_text(encoding="utf-8")
    assert set(re.findall(r"(?m)^(?:from|import) (argosy\S*)", text)) <= set(PUBLIC)


@pytest.mark.parametrize("package", RELEASED)
def test_a_released_module_can_still_be_imported(package: str) -> None:
    for name in RELEASED[package].split():
        module = importlib.import_module(f"{package}.{name}")
        assert module is sys.modules[module.__name__]
        current_name = former_names.MOVED.get(f"{package}.{name}", name)
        assert module.__name__.endswith(current_name)
        assert getattr(sys.modules[package], name) is module


@pytest.mark.parametrize(("former", "current"), [*former_names.MOVED.items(), ("argosy.pki", "argosy.wire.pki")])
def test_a_former_name_gives_the_same_module(former: str, current: str) -> None:
    assert importlib.import_module(former) is importlib.import_module(current)


def test_former_names_work_without_the_pth_file() -> None:
    program = "from argosy import places; import argosy.errors as errors; print(places.__name__, errors.__name__)"
    assert run_python(program, "-S", "-Werror") == "argosy.base.well_known argosy.base.errors\n"


def test_names_that_moved_to_break_import_cycles_are_still_in_their_old_modules() -> None:
    from argosy import client
    from argosy.recording import file, file_format
    from argosy.sdk import connection
    from argosy.wire import grpc_network, rpc

    assert rpc.GrpcNetwork is grpc_network.GrpcNetwork
    assert connection.client is client._connect
    assert file.RecordingError is file_format.RecordingError
