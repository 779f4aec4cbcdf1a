"""Writes a first `argosy-check.yaml` for `argosy check --init`, from the flags and from what the sources contain."""

import json
import os
import re
import tempfile
import textwrap
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

from argosy._base import yaml_io
from argosy._base.errors import UserError, describe_error
from argosy._diagnosis.given_values import GivenValues
from argosy._diagnosis.recording.secret_forms import MIN_SECRET_CHARS
from argosy._diagnosis.recording.text_redaction import redact_text
from argosy._faults.check.file.accepted import FIRST_REASON, parse_findings
from argosy._faults.check.file.flags import ACCEPTED, FILE_NAME, Flag, Given
from argosy._faults.check.options import Installation, Source, hide_flag
from argosy._faults.check.temporary.sources import Sources
from argosy._faults.errors import SetupError
from argosy.cli.faults.check_file import schema
from argosy.cli.faults.check_file.suggestions import list_values_files, suggest

SCHEMA_NAME: Final = "argosy-check.schema.json"
WIDTH: Final = 110
_HEADER: Final = f"""\
# yaml-language-server: $schema={SCHEMA_NAME}
# `argosy check` runs this file, and its flags override it. Paths are relative to the file, and ${{NAME}} is an
# environment variable. To use a key that is commented out, remove the # before its lines."""
_EXAMPLES: Final[dict[str, Any]] = {
    "targets": ["helm/RELEASE"],
    "requests": ["GET service/NAME/PATH --contains TEXT"],
    "traffic": ["k6 run smoke.js"],
    "headers": {"Authorization": "Bearer ${API_TOKEN}"},
    "images": ["image.tar"],
    "setup": ["./seed.sh"],
    "allowHosts": ["db.staging.example.com:5432"],
    "steps": ["helm upgrade RELEASE ./chart"],
    "only": ["rollout"],
    "accepted": [{"finding": "risk no-pdb deployment/NAME", "reason": "WHY", "expires": "2030-12-31"}],
}
_FIRST_KEYS: Final = ("install", "targets", "requests", "optional", "singletons", "images", "setup", "accepted")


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


def write_starter(
    flags: Sequence[Flag], given: Sequence[Given], installation: Installation, say: Callable[[str], None]
) -> None:
    """Write the file and its schema to the working directory. Raises UserError, ValueError or OSError."""
    draft = _Draft()
    _add_flags(draft, flags, given)
    if installation.sources:
        _inspect(draft, installation, dict(given).get("--namespace") or "default")
    with open(FILE_NAME, "x", encoding="utf-8") as file:
        file.write("\n\n".join([_HEADER, *_list_blocks(draft, flags, installation.sources)]) + "\n")
    for each in draft.found:
        say(each)
    if os.path.lexists(SCHEMA_NAME):
        say(f"Wrote {FILE_NAME}. To renew its schema, run `argosy check --schema > {SCHEMA_NAME}`.")
    else:
        with open(SCHEMA_NAME, "x", encoding="utf-8") as file:
            print(schema.format_json_schema(flags), file=file)
        say(f"Wrote {FILE_NAME}, and {SCHEMA_NAME} for editors.")
    if draft.variables:
        say(f"It has variables in place of values that may be secret, so set {', '.join(draft.variables)}.")
    say("Read it, and then run `argosy check`.")


def _add_flags(draft: _Draft, flags: Sequence[Flag], given: Sequence[Given]) -> None:
    """Turn flags into the values of keys."""
    for flag in flags:
        followers = {each.name: each for each in flag.followers}
        entries: list[dict[str, Any]] = [{} for each in given if each.flag == flag.name]
        seen = 0
        for each in given:
            if each.flag == flag.name and followers:
                entries[seen] = {flag.first_key: _hide(draft, each, flag.first_key), **entries[seen]}
                seen += 1
            elif each.flag == flag.name:
                _add_value(draft, draft.values, flag, each)
            elif each.flag in followers:
                _add_value(draft, entries[max(0, seen - 1)], followers[each.flag], each)
        if seen:  # A source keeps its long form, so that values can be added to it.
            is_short = flag.key != "install"
            draft.values[flag.key] = [one[flag.first_key] if is_short and len(one) == 1 else one for one in entries]


def _add_value(draft: _Draft, values: dict[str, Any], flag: Flag, given: Given) -> None:
    if given.value is None:
        values[flag.key] = True
    elif flag.key == ACCEPTED:
        entries = [{"finding": each, "reason": FIRST_REASON} for each in parse_findings(given.value)]
        values.setdefault(flag.key, []).extend(entries)
    elif separator := schema.SEPARATORS.get(flag.name):
        is_setting = flag.name == "--set"
        for text in re.findall(r"(?:\\.|\{[^}]*\}|[^,])+", given.value) if is_setting else [given.value]:
            key, _, value = _hide(draft, Given(flag.name, text), re.split("[=:]", text)[0]).partition(separator[0])
            values.setdefault(flag.key, {})[key.strip()] = value.strip()
    elif flag.is_list:
        values.setdefault(flag.key, []).append(_hide(draft, given, flag.key))
    elif isinstance(flag.default, int | float):
        values[flag.key] = type(flag.default)(given.value)
    else:
        values[flag.key] = _hide(draft, given, flag.key)


def _hide(draft: _Draft, given: Given, name: str) -> str:
    """Return a flag's value with a variable for each part that may be secret, because the file gets committed."""
    text = given.value or ""
    hidden = hide_flag(given, values := GivenValues()).value or ""
    values.remember()
    # Charts need names of hosts and objects, which the redactor leaves too. It also leaves all that is short.
    is_name = given.flag == "--set" and len(text.partition("=")[2]) >= MIN_SECRET_CHARS and redact_text(text) == text
    if is_name or hidden.count("SECRET") == text.count("SECRET"):
        return text.replace("${", "$${")

    def name_variable(_: object) -> str:
        stem = f"CHECK_{re.sub(r'[^A-Z0-9]+', '_', name.upper()).strip('_')}"
        draft.variables.append(f"{stem}_{len(draft.variables) + 1}" if stem in draft.variables else stem)
        return f"${{{draft.variables[-1]}}}"

    return re.sub(r"(?<![\w-])SECRET\b", name_variable, hidden.replace("${", "$${"))


def _inspect(draft: _Draft, installation: Installation, namespace: str) -> None:
    try:
        with tempfile.TemporaryDirectory() as directory:
            sources = Sources(installation, namespace, Path(directory))
    except SetupError as error:
        # A chart that lacks a required value is the usual first problem, and the file is the place for that value.
        draft.found = [f"Solve this before the check can run: {redact_text(describe_error(error))}"]
        return
    if sources.is_complete and not sources.list_workloads():
        raise UserError(f"{', '.join(installation.locations)} has no Deployment, StatefulSet or DaemonSet to check")
    draft.found, draft.suggested = suggest(sources.objects)
    for problem in (each.problem for each in sources.parts if each.problem):
        draft.found.append(f"Without a cluster, Helm has this problem: {redact_text(describe_error(problem))}")


def _list_blocks(draft: _Draft, flags: Sequence[Flag], sources: Sequence[Source]) -> Iterator[str]:
    if draft.found:
        yield "\n".join(map(_explain, draft.found))
    order = {key: at for at, key in enumerate(_FIRST_KEYS)}
    for flag in sorted(flags, key=lambda each: (each.key not in draft.values, order.get(each.key, len(order)))):
        if flag.key not in draft.values:
            usual = [] if flag.is_list else flag.default
            example = draft.suggested.get(flag.key) or _EXAMPLES.get(flag.key, usual)
            lines = textwrap.indent(_dump({flag.key: example}), "#")
        elif flag.key == "install":
            lines = "\n".join(["install:", *map(_format_source, draft.values[flag.key], sources, strict=True)])
        else:
            lines = _dump({flag.key: draft.values[flag.key]})
        yield f"{_explain(flag.description)}\n{lines}"


def _format_source(entry: Mapping[str, Any], source: Source) -> str:
    text = _dump([entry])
    if (files := list_values_files(source.location)) is not None:
        hints = {"values": files or ["values.yaml"], "set": {"image.tag": "${IMAGE_TAG}"}}
        unused = {key: each for key, each in hints.items() if key not in entry}
        return textwrap.indent(text, "  ") + ("\n" + textwrap.indent(_dump(unused), "#    ") if unused else "")
    return textwrap.indent(text, "  ")


def _explain(text: str) -> str:
    """Return a comment. The space after its # tells it from a key that is commented out."""
    lines = (each for line in text.splitlines() for each in textwrap.wrap(line, WIDTH, break_on_hyphens=False))
    return "\n".join(f"# {each}" if each.isprintable() else f"# {json.dumps(each)}" for each in lines)


def _dump(value: object) -> str:
    return yaml_io.dump(value, sort_keys=False).decode().rstrip()
