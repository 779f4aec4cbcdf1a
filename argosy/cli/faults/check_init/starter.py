"""Writes a first `argosy-check.yaml` for `argosy check --init`, from the flags and from what the sources contain."""

import json
import os
import re
import tempfile
import textwrap
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

from argosy._base import yaml_io
from argosy._base.errors import UserError, describe_error
from argosy._diagnosis.given_values import GivenValues
from argosy._faults.check.judging.acceptance import FIRST_REASON, parse_findings
from argosy._faults.check.options import FILE_OPTIONS, Installation, Source, schema
from argosy._faults.check.options.option import FILE_NAME, Given, Kind, Option, group
from argosy._faults.check.options.parsing import parse_installation, read_flags
from argosy._faults.check.options.settings import AS_TEXT, guess_type, split_pairs
from argosy._faults.check.options.values import hide_value
from argosy._faults.check.temporary.sources import Sources
from argosy._faults.check.temporary.vetting import list_certain_lacks
from argosy._faults.errors import SetupError
from argosy._faults.report.console import Console
from argosy.cli.faults.check_init.suggestions import find_source, list_values_files, suggest
from argosy.deploy.lifecycle.known_secrets import redact_output

SCHEMA_NAME: Final = "argosy-check.schema.json"
WIDTH: Final = 110
_PLACEHOLDER: Final = "ARGOSY_VARIABLE_PLACEHOLDER"
"""Unlike `SECRET`, it is part of no value that a user gives."""
_HEADER: Final = f"""\
# yaml-language-server: $schema={SCHEMA_NAME}
# `argosy check` runs this file, and its flags override it. Paths are relative to the file, and ${{NAME}} is an
# environment variable. To use a key that is commented out, remove the # before its lines."""
_EXAMPLES: Final[dict[str, Any]] = {
    "targets": ["helm/RELEASE"],
    "requests": ["GET service/NAME/PATH --contains TEXT"],
    "traffic": ["k6 run smoke.js"],
    "headers": {"Authorization": "Bearer ${API_TOKEN}"},
    "from": "pull-request",
    "fromChart": "REPOSITORY/NAME",
    "fromSet": {"replicas": 2},
    "fromSetString": {"image.tag": "${RELEASED_TAG}"},
    "fromImages": ["released-image.tar"],
    "images": ["image.tar"],
    "provided": ["secret/NAME"],
    "setup": ["./seed.sh"],
    "allowHosts": ["db.staging.example.com:5432"],
    "steps": ["helm upgrade RELEASE ./chart"],
    "only": ["rollout"],
    "skip": [{"scenario": "scale-down", "reason": "WHY"}],
    "accepted": [{"finding": "risk no-pdb deployment/NAME", "reason": "WHY", "expires": "2030-12-31"}],
}
_FIRST_KEYS: Final = (
    "install",
    "from",
    "provided",
    "targets",
    "requests",
    "traffic",
    "optional",
    "singletons",
    "images",
    "setup",
    "accepted",
)


@dataclass
class _Draft:
    """What the file will say."""

    values: dict[str, Any] = field(default_factory=dict)
    suggested: Mapping[str, Any] = field(default_factory=dict)
    """The values that are commented out."""
    found: list[str] = field(default_factory=list)
    """Sentences about the sources."""
    variables: list[str] = field(default_factory=list)
    """Those that stand for the flags' secrets."""


def write_starter(given: Sequence[Given]) -> None:
    """Write the file and its schema to the working directory. Raises UserError, ValueError or OSError."""
    last, say = dict(given), Console().say
    if "--config" in last:
        raise ValueError(f"--init writes {FILE_NAME} in the working directory, so it takes no --config")
    if os.path.lexists(FILE_NAME):
        raise ValueError(f"{FILE_NAME} exists, and --init does not overwrite it; edit it, or move it away")
    if "--filename" not in last and "targets" not in last:
        given = [Given("--filename", find_source()), *given]
    options, draft = read_flags(given), _Draft()
    draft.values = _list_values(draft, FILE_OPTIONS, given)
    if options.installation:
        _inspect(draft, parse_installation(options.installation), options.namespace)
    blocks = _list_blocks(draft, options.installation.sources if options.installation else ())
    with open(FILE_NAME, "x", encoding="utf-8") as file:
        file.write("\n\n".join([_HEADER, *blocks]) + "\n")
    for each in draft.found:
        say(each)
    if os.path.lexists(SCHEMA_NAME):
        say(f"Wrote {FILE_NAME}. To renew its schema, run `argosy check --schema > {SCHEMA_NAME}`.")
    else:
        with open(SCHEMA_NAME, "x", encoding="utf-8") as file:
            print(schema.format_json_schema(), file=file)
        say(f"Wrote {FILE_NAME}, and {SCHEMA_NAME} for editors.")
    if draft.variables:
        say(f"It has variables in place of values that may be secret, so set {', '.join(draft.variables)}.")
    say("Read it, and then run `argosy check`.")


def _list_values(draft: _Draft, options: Sequence[Option], given: Sequence[Given]) -> dict[str, Any]:
    """Turn flags into the values of keys."""
    values: dict[str, Any] = {}
    for option in options:
        for text, own in group(given, option):
            if option.followers:
                first = _hide(draft, option, text, option.first_key)
                entry = {option.first_key: first, **_list_values(draft, option.followers, own)}
                # A source keeps its long form, so that values can be added to it.
                values.setdefault(option.key, []).append(entry if own or option.kind is Kind.SOURCE else first)
            else:
                _add_value(draft, values, option, text)
    return values


def _add_value(draft: _Draft, values: dict[str, Any], option: Option, text: str) -> None:
    if option.opposite:
        values[option.key] = True
    elif option.kind is Kind.FINDINGS:
        entries = [{"finding": each, "reason": FIRST_REASON} for each in parse_findings(text)]
        values.setdefault(option.key, []).extend(entries)
    elif separator := schema.SEPARATORS.get(option.kind):
        for each in split_pairs(text) if option.kind is Kind.SETTING else [text]:
            if separator[0] not in each:  # It would become a key, although it may be a secret.
                raise ValueError(f"{option.flag}: expected {option.metavar}")
            key, _, value = _hide(draft, option, each, re.split("[=:]", each)[0]).partition(separator[0])
            # The file would keep a number in quotes as a text.
            written = guess_type(value.strip()) if option.flag in AS_TEXT else value.strip()
            values.setdefault(option.key, {})[key.strip()] = written
    elif option.is_list:
        values.setdefault(option.key, []).append(_hide(draft, option, text, option.key))
    elif isinstance(option.shown_default, int | float):
        values[option.key] = type(option.default)(text)
    else:
        values[option.key] = _hide(draft, option, text, option.key)


def _hide(draft: _Draft, option: Option, text: str, name: str) -> str:
    """Return a value with a variable for each part that is not plainly harmless, because the file gets committed."""
    hidden = hide_value(option, text, given := GivenValues(_PLACEHOLDER))
    given.remember()

    def name_variable(_: object) -> str:
        stem = f"CHECK_{re.sub(r'[^A-Z0-9]+', '_', name.upper()).strip('_')}"
        draft.variables.append(f"{stem}_{len(draft.variables) + 1}" if stem in draft.variables else stem)
        return f"${{{draft.variables[-1]}}}"

    return re.sub(_PLACEHOLDER, name_variable, (hidden if _PLACEHOLDER in hidden else text).replace("${", "$${"))


def _inspect(draft: _Draft, installation: Installation, namespace: str) -> None:
    try:
        with tempfile.TemporaryDirectory() as directory:
            sources = Sources(installation, namespace, Path(directory))
            lacks = list_certain_lacks(sources, installation, sources.parts)
    except SetupError as error:
        # A chart that lacks a required value is the usual first problem, and the file is the place for that value.
        draft.found = [f"Solve this before the check can run: {redact_output(describe_error(error))}"]
        return
    if sources.is_complete and not sources.list_workloads():
        raise UserError(f"{', '.join(installation.locations)} has no Deployment, StatefulSet or DaemonSet to check")
    draft.found, draft.suggested = suggest(sources.objects)
    draft.found += [f"Solve this before the check can run: {each}." for each in lacks if each.similar]
    if names := list(dict.fromkeys(each.name for each in lacks if not each.similar)):
        draft.values.setdefault("provided", []).extend(names)
        draft.found.append(
            f"The chart lacks {', '.join(names)}. The key `provided` says that production has "
            f"{'them' if names[1:] else 'it'}, so make sure that it does."
        )
    for problem in (each.problem for each in sources.parts if each.problem):
        draft.found.append(f"Without a cluster, Helm has this problem: {redact_output(describe_error(problem))}")


def _list_blocks(draft: _Draft, sources: Sequence[Source]) -> Iterator[str]:
    if draft.found:
        yield "\n".join(map(_explain, draft.found))
    order = {key: at for at, key in enumerate(_FIRST_KEYS)}
    for option in sorted(
        FILE_OPTIONS, key=lambda each: (each.key not in draft.values, order.get(each.key, len(order)))
    ):
        if option.key not in draft.values:
            usual = [] if option.is_list else option.shown_default
            example = draft.suggested.get(option.key) or _EXAMPLES.get(option.key, usual)
            lines = textwrap.indent(_dump({option.key: example}), "#")
        elif option.key == "install":
            lines = "\n".join(["install:", *map(_format_source, draft.values[option.key], sources, strict=True)])
        else:
            lines = _dump({option.key: draft.values[option.key]})
        yield f"{_explain(option.description)}\n{lines}"


def _format_source(entry: Mapping[str, Any], source: Source) -> str:
    text = _dump([entry])
    if (files := list_values_files(source.location)) is not None:
        hints = {"values": files or ["values.yaml"], "setString": {"image.tag": "${IMAGE_TAG}"}}
        unused = {key: each for key, each in hints.items() if key not in entry}
        return textwrap.indent(text, "  ") + ("\n" + textwrap.indent(_dump(unused), "#    ") if unused else "")
    return textwrap.indent(text, "  ")


def _explain(text: str) -> str:
    """Return a comment. The space after its # tells it from a key that is commented out."""
    lines = (each for line in text.splitlines() for each in textwrap.wrap(line, WIDTH, break_on_hyphens=False))
    return "\n".join(f"# {each}" if each.isprintable() else f"# {json.dumps(each)}" for each in lines)


def _dump(value: object) -> str:
    return yaml_io.dump(value, sort_keys=False).decode().rstrip()
