"""Parses one value of an option, writes it as text again, and hides the parts of it that may be secret."""

import os
import re
import shlex
from typing import Any

from argosy._diagnosis.given_values import GivenValues
from argosy._faults.check.judging.acceptance import parse_findings
from argosy._faults.check.options import MAX_DOWNTIME, MAX_SHARDS, Shard, Singleton, Skip
from argosy._faults.check.options.option import Kind, Option
from argosy._faults.check.options.provided import parse_provided
from argosy._faults.check.planning import parse_planned, split_name
from argosy._faults.engine.changes.commands import format_step, parse_command, split_command
from argosy._faults.engine.traffic import eventually
from argosy._kube.objects import durations
from argosy.deploy.faults.fault import FaultError
from argosy.deploy.faults.pods.probe_request import format_request, take_option


def parse_value(option: Option, value: Any) -> list[Any]:
    """Return the typed values for a text, or for what Python has passed. Raises FaultError or ValueError."""
    match option.kind:
        case Kind.COMMAND:
            return [value if callable(value) else parse_command(value, option.flag)]
        case Kind.NAMES | Kind.SCENARIOS:
            names = _split(value)
            if option.kind is Kind.SCENARIOS:
                for each in names:
                    parse_planned(each)
            return names
        case Kind.SINGLETONS:
            return _parse_singletons(value)
        case Kind.SKIPS:
            return _parse_skips(value)
        case Kind.SHARD:
            return [_parse_shard(str(value))]
        case Kind.OBJECTS:
            return [parse_provided(each, option.flag) for each in _split(value)]
        case Kind.FINDINGS:
            return list(parse_findings(value))
        case Kind.TARGET if value.startswith("-"):
            raise FaultError(f"{value}: expected a target such as helm/shop or deployment/api")
        case Kind.FORMAT if value not in ("text", "json"):
            raise FaultError(f"{option.flag} {value}: must be text or json")
    if isinstance(option.default, bool) or not isinstance(option.default, int | float):
        return [os.fspath(value) if isinstance(value, os.PathLike) else value]
    return [_parse_number(option, value)]


def _split(text: str) -> list[str]:
    return [each.strip() for each in text.split(",") if each.strip()]


def _parse_singletons(value: object) -> list[Singleton]:
    given = Singleton(value) if isinstance(value, str) else value
    if not isinstance(given, Singleton):
        raise FaultError(f"singletons: expected names, or a mapping from names to seconds, but got {value!r}")
    limit_s = None if given.max_downtime_s is None else _parse_number(MAX_DOWNTIME, given.max_downtime_s)
    return [Singleton(each, limit_s) for each in _split(given.workload)]


def _parse_skips(value: object) -> list[Skip]:
    given = Skip(value) if isinstance(value, str) else value
    if not isinstance(given, Skip):
        raise FaultError(f"skip: expected a mapping from scenarios to reasons, but got {value!r}")
    names = [":".join(split_name(each, "--skip", is_skip=True)).rstrip(":") for each in _split(given.scenario)]
    if not names:
        raise FaultError("--skip: expected a scenario, such as scale-down")
    return [Skip(each, " ".join((given.reason or "").split())) for each in names]


def _parse_shard(text: str) -> Shard:
    found = re.fullmatch(r"\s*(\d{1,9})\s*/\s*(\d{1,9})\s*", text)
    if not found or not 1 <= int(found[1]) <= int(found[2]) <= MAX_SHARDS:
        raise FaultError(f"--shard {text}: expected K/N such as 1/3, with K from 1 to N and N up to {MAX_SHARDS}")
    return Shard(int(found[1]), int(found[2]))


def _parse_number(option: Option, value: str | float) -> float:
    number = value
    if isinstance(number, str):
        try:
            is_duration = option.kind is Kind.DURATION
            number = durations.parse_duration(number, signed=True) if is_duration else type(option.default)(number)
        except ValueError:
            raise FaultError(f"{option.flag} {value}: expected a duration such as 10s, 200ms or 1m30s") from None
    low, high = option.limits or (0, None)
    if not low <= float(number) <= (high or float("inf")):
        wanted = f"to {format_value(option, high)}" if high else "or more"
        raise FaultError(
            f"{option.flag} {format_value(option, number)}: expected {format_value(option, low)} {wanted}"
        )
    return number


def format_value(option: Option, value: Any) -> str:
    """Return the text that `parse_value` turns into this value. A function gets a placeholder."""
    if option.kind is Kind.COMMAND:
        return format_step(value) if callable(value) else shlex.join(split_command(value))
    if option.kind is Kind.DURATION:  # A duration has no exponent.
        return f"{value:.9f}".rstrip("0").removesuffix(".") + "s"
    return str(value).removesuffix(".0") if isinstance(value, float) else str(value)


def hide_value(option: Option, text: str, given: GivenValues) -> str:
    """Return a text with placeholders for what may be secret. Raises FaultError or ValueError if it is invalid."""
    match option.kind:
        case Kind.COMMAND if text:
            return shlex.join(given.hide_command(split_command(text, option.flag)))
        case Kind.REQUEST:
            request, following = take_option(text, eventually.FLAG)
            return add_eventually(format_request(request, given), [format_request(each, given) for each in following])
        case Kind.HEADER:
            return given.hide_header(text)
        case Kind.SETTING:
            return given.hide_settings(text)
    return given.hide_url(text) if "://" in text else text


def add_eventually(request: str, following: list[str]) -> str:
    """Return a request together with those of `--eventually` that belong to it."""
    return " ".join([request, *(shlex.join([eventually.FLAG, each]) for each in following)])
