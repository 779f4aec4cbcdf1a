"""Test the arguments for a Job's files, the manifest that carries them, and where the outputs may land."""

from pathlib import Path

import pytest

from argosy import ApiError
from argosy._sdk.jobs import manifest, transfers
from argosy._sdk.jobs.file_layout import ANNOTATION, parse_files, read_recorded

JOB = {"spec": {"template": {"spec": {"containers": [{"name": "main"}]}}}}


@pytest.mark.parametrize(
    ("inputs", "outputs", "message"),
    [
        ({"relative": "."}, [], "must be absolute"),
        ({"/a": ".", "/a/": "."}, [], "same path"),
        (["a.txt"], [], "must map"),
        ({}, "/out", "a list"),
        ({}, ["/"], "must be absolute"),
        ({}, ["/a/../b"], "must be absolute"),
        ({}, ["/a/out", "/b/out/"], "same name"),
    ],
)
def test_a_mistake_in_the_paths_is_named(inputs: dict, outputs: list[str], message: str) -> None:
    with pytest.raises(ApiError, match=message):
        parse_files(inputs, outputs, "out", "busybox")


def test_only_the_topmost_paths_are_mounted_and_a_second_run_starts_afresh() -> None:
    files = parse_files({"/work//in.py": __file__}, ["//work/", "/v1.2/", "/app/r.json"], "out", "busybox")
    assert files.outputs == ["/work/", "/v1.2/", "/app/r.json"]
    first = manifest.prepare(JOB, "default", keep=False, files=files)
    spec = first["spec"]["template"]["spec"]
    assert [each["mountPath"] for each in spec["containers"][0]["volumeMounts"]] == ["/app/r.json", "/v1.2", "/work"]
    assert manifest.prepare(first, "default", keep=False, files=files)["spec"]["template"]["spec"] == spec
    assert JOB["spec"]["template"]["spec"] == {"containers": [{"name": "main"}]}


@pytest.mark.parametrize("linked", ["out/logs", "out/logs/deep"])
def test_a_link_in_the_output_directory_is_not_followed_out_of_it(tmp_path: Path, linked: str) -> None:
    for directory in ("fetched/deep", "elsewhere", str(Path(linked).parent)):
        (tmp_path / directory).mkdir(parents=True)
    (tmp_path / "fetched/deep/file").touch()
    (tmp_path / linked).symlink_to(tmp_path / "elsewhere")
    with pytest.raises(PermissionError, match="leads it out"):
        transfers._move_inside(tmp_path / "fetched", tmp_path / "out/logs", tmp_path / "out")
    assert not list((tmp_path / "elsewhere").iterdir())


@pytest.mark.parametrize("recorded", ['{"outputs": ["/out/.."]}', '{"outputs": ["/"]}', '{"outputs": "/out"}', "{"])
def test_the_outputs_in_a_stored_job_are_validated_like_arguments(recorded: str) -> None:
    with pytest.raises(ApiError, match="invalid"):
        read_recorded({"metadata": {"name": "j", "annotations": {ANNOTATION: recorded}}})


def test_an_output_that_cannot_be_written_costs_no_other(tmp_path: Path) -> None:
    for directory in ("fetched", "out/a.txt"):
        (tmp_path / directory).mkdir(parents=True)
    for name in ("a.txt", "b.txt"):
        (tmp_path / "fetched" / name).touch()
    copies = transfers.Transfers(None, parse_files({}, ["/a.txt", "/b.txt"], tmp_path / "out", "busybox"), "")
    copies._fetched["u"] = transfers._Fetched(tmp_path / "fetched", is_early=False)
    pod = {"metadata": {"name": "p", "uid": "u"}, "status": {"phase": "Succeeded"}, **JOB["spec"]["template"]}
    paths, failure = copies.deliver(JOB, [pod], "")
    assert paths == [tmp_path / "out/b.txt"] and paths[0].exists()
    assert failure.reason == "TransferFailed" and "a.txt: Is a directory" in failure.cause.message
