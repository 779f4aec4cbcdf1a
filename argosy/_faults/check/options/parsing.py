"""Turns flags into options, and the options of any entrance into typed values that are known to be valid."""

import os
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

from argosy._diagnosis.given_values import GivenValues
from argosy._diagnosis.recording import secret_values
from argosy._faults.check.judging.acceptance import Acceptance, Policy
from argosy._faults.check.options import (
    BY_FLAG,
    MAX_REQUESTS,
    SKIP_REASON,
    CheckOptions,
    Installation,
    Singleton,
    Skip,
    Source,
)
from argosy._faults.check.options.option import FILE_NAME, Given, Kind, UsedFile, group, list_options
from argosy._faults.check.options.replay import list_flags
from argosy._faults.check.options.settings import drop_overridden
from argosy._faults.check.options.values import add_eventually, hide_value, parse_value
from argosy._faults.check.planning import parse_planned
from argosy._faults.engine.disturbance import Subject
from argosy._faults.engine.learnt import Learnt
from argosy._faults.engine.traffic import command
from argosy._faults.engine.traffic.interface import Load, Traffic
from argosy._faults.engine.traffic.sending import parse_requests, share_rate
from argosy.deploy.faults.fault import FaultError
from argosy.deploy.faults.pods.probe import MAX_IN_FLIGHT


def read_flags(given: Sequence[Given], file: UsedFile | None = None) -> CheckOptions:
    """Return the options of a command line, whose values are still text. Raises ValueError."""
    installation = Installation(**_read_fields(Installation, given))
    if not installation.sources and installation != Installation(has_uplink=installation.has_uplink):
        raise ValueError(
            "--image, --patch, --setup, --provided, --keep, --reuse, --allow-host and --from are for a temporary "
            "cluster, so they need -f"
        )
    if installation.allowed_hosts and not installation.has_uplink:
        raise ValueError("--allow-host cannot be used with --no-uplink, which lets nothing leave the cluster")
    fields = _read_fields(CheckOptions, given)
    if installation.is_reused:
        installation = replace(installation, is_kept=True, reused_name=fields.pop("name", ""))
    elif installation.sources and "name" in fields:
        raise ValueError(
            f"--name {fields['name']} names a cluster that runs, but -f installs on a temporary one; "
            "leave out one of them, or add --reuse if a check has kept that cluster"
        )
    return CheckOptions(**fields, installation=installation if installation.sources else None, file=file)


def _read_fields(record: type, given: Sequence[Given]) -> dict[str, Any]:
    fields: dict[str, Any] = {}
    for option in list_options(record):
        values: list[Any] = []
        for text, own in group(given, option):
            if option.kind is Kind.SOURCE:
                values.append(Source(text, **_read_fields(Source, own) | _read_texts(own)))
            elif option.kind is Kind.SINGLETONS:
                limit: Any = own[-1].value if own else None  # It is text until `normalize` has parsed it.
                values.append(Singleton(text, limit))
            elif option.kind is Kind.SKIPS:
                values.append(Skip(text, (own[-1].value or "") if own else ""))
            else:
                values.append(add_eventually(text, [each.value or "" for each in own]))
        if switches := [
            each.flag for each in given if option.is_switch and each.flag in (option.flag, option.opposite)
        ]:
            fields[option.name] = option.default != (switches[-1] == option.flag)
        elif values and (option.is_list or values[-1]):
            fields[option.name] = values if option.is_list else values[-1]
    return fields


def _read_texts(given: Sequence[Given]) -> dict[str, Any]:
    """Return a source's field for `--set-string`, without what a later flag replaces, as one may do for a file."""
    texts: list[str] = []
    for flag, value in given:
        if flag == "--set-string":
            texts.append(value or "")
        elif flag == "--set":
            texts = drop_overridden(texts, [value or ""])
    return {"texts": texts}


def _parse_fields[T: (CheckOptions, Installation, Source)](record: T) -> T:
    fields: dict[str, Any] = {}
    for option in list_options(record):
        value = getattr(record, option.name)
        if option.kind is Kind.SOURCE:
            fields[option.name] = list(map(_parse_fields, value))
        elif option.kind in (Kind.SINGLETONS, Kind.SKIPS) and isinstance(value, Mapping):
            entry = Skip if option.kind is Kind.SKIPS else Singleton
            fields[option.name] = [one for each in value.items() for one in parse_value(option, entry(*each))]
        elif option.is_list:
            fields[option.name] = [one for each in _as_list(value) for one in parse_value(option, each)]
        elif value not in ("", None):
            (fields[option.name],) = parse_value(option, value)
    return replace(record, **fields)


def parse_installation(installation: Installation) -> Installation:
    """Return an installation with all values parsed. Raises FaultError or ValueError."""
    return _parse_fields(installation)


def _as_list(value: object) -> list[object]:
    if isinstance(value, Mapping):
        return [f"{name}: {each}" for name, each in value.items()]
    return list(value) if isinstance(value, list | tuple) else [value] if value else []


def normalize(options: CheckOptions) -> CheckOptions:
    """Return the options with all values parsed. Raises FaultError or ValueError."""
    options = _parse_fields(options)
    options = replace(
        options,
        installation=options.installation and parse_installation(options.installation),
        parsed_requests=parse_traffic(options),
        selection=list(map(parse_planned, options.only)),
        known=Learnt.parse(options.learnt),
        policy=_build_policy(options),
    )
    _remember(list_flags(options))
    _validate(options)
    return options


def _build_policy(options: CheckOptions) -> Policy:
    accepted = list(map(Acceptance, options.accept))
    if (file := options.file) is None:
        return Policy(accepted, options.strict)
    # With --keep, the experiments that harm the application are left out.
    is_narrowed = any(each.flag in ("--only", "--skip", "--failed", "--keep", "targets") for each in file.given)
    return Policy([*file.accepted, *accepted], options.strict, file.path, is_narrowed)


def parse_traffic(options: CheckOptions) -> list[Traffic]:
    """Return the distinct requests, with their bodies, and the commands of `--traffic`. Raises FaultError."""
    requests = parse_requests(options.requests, options.headers, protos=options.protos)
    return [*requests, *dict.fromkeys(map(command.parse, options.traffic))]


def _remember(flags: Sequence[Given]) -> None:
    """Tell the redactor what a replay command hides, which Helm's errors and pods' logs may quote, and what not."""
    given = GivenValues()
    for flag, text in flags:
        shown = hide_value(BY_FLAG[flag], text or "", given)
        # The names of files and objects must stay valid, even if a password is part of them.
        names = filter(os.path.exists, shown.split()) if BY_FLAG[flag].kind.may_be_secret else [shown]
        secret_values.known.spare(names)
    given.remember()


def _validate_selection(options: CheckOptions) -> None:
    if silent := [each.scenario for each in options.skip if not each.reason]:
        raise FaultError(f"--skip {silent[0]} needs a {SKIP_REASON.flag} after it, which the report repeats")
    if options.shard and not options.installation:
        raise FaultError("--shard needs -f, which proves that all shards have checked the same application")
    has_typed_only = "--only" in dict(options.file.given) if options.file else options.only
    if options.failed and has_typed_only:
        raise FaultError("--failed chooses the scenarios, so it cannot be used with --only")
    if options.shard and options.failed:
        raise FaultError("--failed cannot be used with --shard, because shards add up to a whole check")


def _validate(options: CheckOptions) -> None:
    if not options.targets and not options.installation:
        if options.file and options.file.unused:
            raise FaultError("--name checks a cluster that runs, so name the application too, such as helm/shop")
        if options.file:
            raise FaultError(f"{options.file.path} names no application; add `install` or `targets`")
        raise FaultError(
            "name the application, such as helm/shop or deployment/api, or pass its chart with -f; "
            f"`argosy check --init` looks for one, and writes {FILE_NAME}"
        )
    if options.jobs > 1 and not options.installation:
        raise FaultError(f"--jobs {options.jobs}: temporary clusters need -f")
    _validate_selection(options)
    if len(options.parsed_requests) > MAX_REQUESTS:
        raise FaultError(f"pass at most {MAX_REQUESTS} requests")
    if options.recovery_timeout_s <= options.timeout_s:
        raise FaultError("--recovery-timeout must be longer than --timeout")
    if any(each.scenario.subject is Subject.STEP for each in options.selection) and not options.steps:
        raise FaultError("--only step needs --step")
    # The traffic probe would reject this only after the installation. Streams and commands limit their own rate.
    in_flight = share_rate(options.rate, options.parsed_requests) * options.timeout_s
    if in_flight > MAX_IN_FLIGHT and any(each.load is not Load.SINGLE for each in options.parsed_requests):
        raise FaultError(
            f"--rate {options.rate:g} with --timeout {options.timeout_s:g}s could leave {in_flight:.0f} connections "
            f"waiting for each request, and the limit is {MAX_IN_FLIGHT}; lower either of them"
        )
