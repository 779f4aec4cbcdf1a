"""Tests how responses are read: their errors, their conditions and the values at a path."""

import dataclasses
import math

import pytest

from argosy import ApiError
from argosy._sdk.decoding import decode_object
from argosy._sdk.json_paths import JsonPathError, compile_path, format_value, split_simple_path, value_at
from argosy._sdk.pods import ExecResult
from argosy._sdk.raw_response import RawResponse, encode_path, status_error_of
from argosy._sdk.results import initial_events_bookmark, page_from_json
from argosy._sdk.transport.lazy_pages import LazyPage
from argosy._sdk.watch import build_wait_target
from argosy._sdk.writing import partial_objects
from argosy._sdk.writing.encoding import encode_json


def test_an_error_without_a_status_gets_the_reason_of_its_code() -> None:
    reasons = {
        400: "BadRequest",
        401: "Unauthorized",
        403: "Forbidden",
        404: "NotFound",
        405: "MethodNotAllowed",
        406: "NotAcceptable",
        409: "Conflict",
        410: "Gone",
        413: "RequestEntityTooLarge",
        415: "UnsupportedMediaType",
        422: "Invalid",
        429: "TooManyRequests",
        499: "",
        500: "InternalError",
        502: "InternalError",
        503: "ServiceUnavailable",
        504: "Timeout",
    }
    RawResponse(399, {}, b"").raise_for_status()
    for code, reason in reasons.items():
        with pytest.raises(ApiError, match=f"responded with status {code}") as caught:
            RawResponse(code, {}, b"").raise_for_status()
        assert caught.value.reason == reason


@pytest.mark.parametrize("text", ["400 bad", '{"kind": "Pod"}', '{"kind": "Table"}', "x" * 1024])
def test_another_body_is_quoted(text: str) -> None:
    assert status_error_of(400, text.encode(), "").message == text


@pytest.mark.parametrize("decode", [decode_object, LazyPage.parse])
def test_only_the_start_of_a_body_that_is_no_json_is_quoted(decode) -> None:
    with pytest.raises(ApiError, match=r"b'x{80}'") as caught:
        decode(b"x" * 999)
    assert caught.value.code == 500


def test_a_path_must_be_absolute_and_may_repeat_a_parameter() -> None:
    assert encode_path("/a b", {"c": ["1", "2"]}) == "/a%20b?c=1&c=2"
    with pytest.raises(ApiError) as caught:
        encode_path("api")
    assert caught.value.code == 404


def test_results_are_read_only() -> None:
    page = page_from_json({"metadata": {"remainingItemCount": 3}, "items": []})
    assert page.remaining == 3
    for result in (page, initial_events_bookmark("1"), ExecResult(b"", b"", 0), RawResponse(200, {}, b"")):
        with pytest.raises(dataclasses.FrozenInstanceError):
            setattr(result, dataclasses.fields(result)[0].name, None)


def test_a_wait_has_exactly_one_goal_and_reads_only_its_own_condition() -> None:
    for goals in [
        ("", None, False),
        ("Ready", bool, False),
        ("Ready", None, True),
        ("", bool, True),
        ("Ready", bool, True),
    ]:
        with pytest.raises(ValueError, match="exactly one"):
            build_wait_target(*goals)
    conditions = [{"type": name, "status": str(name == "Ready")} for name in ("Added", "Synced", "Ready")]
    met = [
        build_wait_target(text, None, False).predicate({"status": {"conditions": conditions}})
        for text in ("ready", "Ready=False", "Ready=Unknown", "Other")
    ]
    assert met == [True, False, False, False]


@pytest.mark.parametrize(
    ("path", "found"),
    [
        ("[?(@.n==2)].s", ["bc"]),
        ("[?(@.n!=2)].n", [1, 3]),
        ("[?(@.n<2)].n", [1]),
        ("[?(@.n<=2)].n", [1, 2]),
        ("[?(@.n>2)].n", [3]),
        ("[?(@.n>=2)].n", [2, 3]),
        ("[?(@.n<11)].n", [1, 2, 3]),
        ("[?(@.s=='bc')].n", [2]),
        ("[?(@.s=='')].n", [1]),
        ("[?(@.s>1)]", []),
        ("[?(@.s)].n", [1, 2]),
        ("[?(@.*==1)].n", [1]),
        ("[-3].n", [1]),
        ("[-4]", []),
        ("[3]", []),
        ("[4]", []),
        ("[::-1].n", [3, 2, 1]),
        ("[1::1].n", [2, 3]),
        ("[0].*", [1, ""]),
        ("[0].$ref", []),
        ("..n", [1, 2, 3]),
    ],
)
def test_a_path_selects_items(path: str, found: list) -> None:
    assert compile_path(path)([{"n": 1, "s": ""}, {"n": 2, "s": "bc"}, {"n": 3}]) == found


@pytest.mark.parametrize("value", ["'", "'a", "a'", "1'", "#'", "a"])
def test_a_filter_with_an_unquoted_text_is_rejected(value: str) -> None:
    with pytest.raises(JsonPathError, match="not a valid value"):
        compile_path(f"[?(@.a=={value})]")


def test_values_are_printed_as_kubectl_does() -> None:
    obj = {"a": {"c": True, "b": "text"}}
    assert [format_value(value_at(obj, split_simple_path(path))) for path in (".a", ".a.b", ".a.b.c")] == [
        '{"b":"text","c":true}',
        "text",
        "<nil>",
    ]


@pytest.mark.parametrize(("has_annotations", "lost"), [(True, "data"), (False, "annotations, data")])
def test_applying_only_metadata_names_what_the_same_manager_would_lose(has_annotations: bool, lost: str) -> None:
    partial = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"uid": "1"}}
    partial_objects.mark([partial], has_annotations=has_annotations)
    ours = {
        "manager": "me",
        "operation": "Apply",
        "fieldsV1": {"f:data": {}, "f:metadata": {"f:annotations": {}, "f:labels": {}}},
    }
    others = [
        ours | change | {"fieldsV1": {"f:other": {}}}
        for change in ({"manager": "another"}, {"operation": "Update"}, {"subresource": "status"})
    ]
    with pytest.raises(ApiError, match=f"would erase {lost}: ") as caught:
        partial_objects.check_apply(partial, {"metadata": {"managedFields": [*others, ours]}}, "me")
    assert caught.value.code == 400


def test_a_status_keeps_its_details_and_a_bare_404_names_no_object() -> None:
    error = status_error_of(429, b'{"kind": "Status", "details": {"name": "a"}}', "2")
    assert (error.code, error.status["details"]) == (429, {"name": "a", "retryAfterSeconds": 2})
    assert status_error_of(404, b"404 page not found\n", "").message.startswith("the server could not find")


def test_a_lazy_page_keeps_the_kinds_of_its_items_and_rejects_broken_text() -> None:
    page = LazyPage.parse(b'{"apiVersion": "v1", "kind": "PodList", "items": [{"kind": "Own"}, {}]}')
    assert list(page.take_objects()) == [{"kind": "Own"}, {"apiVersion": "v1", "kind": "Pod"}]
    assert list(page.take_objects()) == []
    for body in (b'{"kind": "\xff"}', b'{"items": [{"a": "\xff"}]}'):
        with pytest.raises(ApiError, match="not a JSON object"):
            list(LazyPage.parse(body).take_objects())


@pytest.mark.parametrize(
    ("value", "problem"),
    [
        (math.nan, "the value is nan"),
        ([1, "a", {"b": math.inf}, math.nan], r"\[2\].b is inf"),
        ([math.nan, "a"], r"\[0\]"),
    ],
)
def test_the_first_number_that_json_lacks_is_named(value: object, problem: str) -> None:
    with pytest.raises(TypeError, match=f"^{problem}"):
        encode_json(value)


@pytest.mark.parametrize(("observed", "is_met"), [(1, False), (2, True), (3, True)])
def test_a_condition_counts_from_the_current_generation_on(observed: int, is_met: bool) -> None:
    conditions = [{"type": "Ready", "status": "True", "observedGeneration": observed}]
    obj = {"metadata": {"generation": 2}, "status": {"conditions": conditions}}
    assert build_wait_target("Ready", None, False).predicate(obj) == is_met
