"""Prints the output of `argosy recording show`. Recordings are untrusted, so terminal control codes are removed."""

from __future__ import annotations

import difflib
import json
import sys
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Final

from argosy import why, yaml_io
from argosy.cli.recordings import resources
from argosy.cli.recordings.resources import Choice
from argosy.cli.table import table
from argosy.kinds.kind import Kind
from argosy.objects import meta, selectors
from argosy.objects.times import rfc3339
from argosy.objects.types import JsonObject
from argosy.recording.file import Line
from argosy.recording.history import History, containers
from argosy.why.diagnosis import absent
from argosy.why.explanation import plain
from argosy.why.snapshot import event_time, kind_name, seconds

OUTPUTS: Final = ("wide", "yaml", "json", "name")
NOISE: Final = ("events", "leases.coordination.k8s.io")
"""Resources that change constantly, and are therefore shown only when named."""
_LONGEST: Final = 1 << 20
_OPS: Final = {"create": "created", "update": "updated", "delete": "deleted"}


@dataclass(frozen=True)
class Question:
    history: History
    words: Sequence[str]
    """The arguments after the verb."""
    at_s: float
    """The time to show, or the end of the time range."""
    from_s: float
    namespace: str | None = None
    """The namespace: empty for all namespaces, or None if none was given."""
    output: str = ""
    selector: str = ""
    container: str = ""
    previous: bool = False

    @property
    def one_namespace(self) -> str:
        """The namespace for kubectl's verbs, which fall back to `default`."""
        return "default" if self.namespace is None else self.namespace

    def choices(self) -> list[Choice]:
        return resources.choose(self.words, resources.known(self.history, self.at_s))

    def since_start(self, t: float) -> str:
        return f"{max(0.0, t - self.history.start_s):.3f}s"

    def wants(self) -> Callable[[str], bool]:
        """Return a predicate for the selected object keys. It covers all namespaces unless one was given."""
        namespace, choices = self.namespace or "", self.choices() if self.words else []
        if choices:
            return lambda key: any(choice.has(key, namespace) for choice in choices)
        return lambda key: key.split("/")[0] not in NOISE and (not namespace or key.split("/")[1:-1] == [namespace])


def _say(lines: Iterable[str]) -> None:
    for line in lines:
        print(plain(line, _LONGEST))


def _table(rows: Iterable[Sequence[object]]) -> None:
    table([tuple(plain("" if cell is None else str(cell), _LONGEST) for cell in row) for row in rows])


def _yaml(obj: JsonObject | None) -> list[str]:
    return yaml_io.dump(obj).decode().split("\n")[:-1] if obj is not None else []


def _author(line: Line) -> str:
    user, manager = line.get("user", ""), line.get("manager", "unknown")
    return f"{user} ({manager})" if manager != "unknown" else user or "<unknown>"


def print_summary(asked: Question) -> None:
    history = asked.history
    first, counts = history.lines[0], Counter(line["type"] for line in history.lines)
    title = f"{first['title']}, " if first.get("title") else ""
    length = asked.since_start(history.end_s) + ("" if counts["end"] else ", and truncated there")
    print(plain(f"{title}cluster {first.get('cluster')}: from {rfc3339(history.start_s)} for {length}"))
    print(f"{counts['change']} object changes, {counts['refusal']} rejected requests, {counts['log']} log lines")
    rows = [(asked.since_start(line["t"]), told) for line in history.lines if (told := _milestone(line))]
    if rows:
        _table([("TIME", "WHAT"), *rows])


def _milestone(line: Line) -> str:
    match line["type"], line.get("state"):
        case "fault", state:
            return f"fault {state}: {line['text']}"
        case "process", "ended":
            return f"{line['name']} ended: {line.get('exit')}"
        case "step", "begun":
            return f"step: {line['name']}"
        case "step", "failed":
            return f"step failed: {line['name']}: {plain(line.get('message', ''))}"
        case "gap", _:
            return f"gap of {line['t'] - line['since']:.1f}s: {line['text']}"
    return ""


def print_objects(asked: Question) -> None:
    if not asked.words:
        raise ValueError("get needs a resource type, such as `get pods`")
    if asked.output not in ("", *OUTPUTS):
        raise ValueError(f"-o {asked.output}: must be one of {', '.join(OUTPUTS)}")
    choices = asked.choices()
    found = [(choice.kind, objects) for choice in choices if (objects := _objects(asked, choice))]
    items = [obj for _, objects in found for obj in objects]
    if asked.output in ("yaml", "json"):
        is_one = len(items) == len(choices) == len(choices[0].names) == 1
        shown = items[0] if is_one else {"apiVersion": "v1", "items": items, "kind": "List"}
        print(json.dumps(shown, indent=4, sort_keys=True) if asked.output == "json" else "\n".join(_yaml(shown)))
    elif asked.output == "name":
        _say(f"{_prefix(kind)}{meta.name(obj)}" for kind, objects in found for obj in objects)
    elif not found:
        is_spaced = asked.one_namespace and any(choice.kind.namespaced for choice in choices)
        print(f"No resources found{f' in {asked.one_namespace} namespace.' if is_spaced else ''}", file=sys.stderr)
    else:
        for number, (kind, objects) in enumerate(found):
            print(end="\n" if number else "")
            _table(_rows(asked, kind, objects, _prefix(kind) if len(choices) > 1 else ""))


def _prefix(kind: Kind) -> str:
    return f"{kind.kind.lower()}.{kind.group}/" if kind.group else f"{kind.kind.lower()}/"


def _objects(asked: Question, choice: Choice) -> list[JsonObject]:
    """Return the selected objects at the requested time. Raises ValueError if a named object does not exist."""
    selector, there = selectors.parse(asked.selector), asked.history.objects(asked.at_s, choice.resource)
    found = [there[key] for key in sorted(there) if choice.has(key, asked.one_namespace)]
    for name in choice.names:
        if all(meta.name(obj) != name for obj in found):
            raise ValueError(_not_there(asked, choice, name))
    return [obj for obj in found if selector.matches(meta.labels(obj))]


def _not_there(asked: Question, choice: Choice, name: str) -> str:
    said = f"{choice.resource} {name!r} not found at {asked.since_start(asked.at_s)}"
    lines = asked.history.lines_of(choice.key(asked.one_namespace, name))
    if not lines:
        return f"{said}, nor at any other time" + (f" in {asked.one_namespace}" if choice.kind.namespaced else "")
    until = f" to {asked.since_start(lines[-1]['t'])}" if lines[-1].get("op") == "delete" else " on"
    return f"{said}; it exists from {asked.since_start(lines[0]['t'])}{until}: choose a time with --at"


def _rows(asked: Question, kind: Kind, objects: Sequence[JsonObject], prefix: str) -> Iterator[Sequence[object]]:
    columns = [column for column in kind.table if asked.output == "wide" or not column.priority]
    has_namespace = kind.namespaced and not asked.one_namespace
    yield ["NAMESPACE"] * has_namespace + [column.name.upper() for column in columns]
    for obj in objects:
        cells = [(column.format, column.value(obj, asked.at_s)) for column in columns]
        named = [f"{prefix}{cell}" if form == "name" else _cell(cell) for form, cell in cells]
        yield [meta.namespace(obj)] * has_namespace + named


def _cell(value: object) -> object:
    return str(value).lower() if isinstance(value, bool) else value


def print_events(asked: Question) -> None:
    """Print the Events, oldest first: all of them, or those about the named objects."""
    among = resources.known(asked.history, asked.at_s)
    (all_events,) = resources.choose(["events"], among)
    found = _objects(asked, all_events)
    if asked.words:
        choices = asked.choices()
        found = [event for event in found if any(_is_about(event, choice) for choice in choices)]
    found.sort(key=lambda event: (seconds(event_time(event)), int(meta.resource_version(event))))
    if asked.output not in ("", "wide"):
        raise ValueError(f"-o {asked.output}: events supports only wide; `get events` supports {', '.join(OUTPUTS)}")
    if found:
        _table(_rows(asked, all_events.kind, found, ""))
    else:
        print(f"No events found{asked.one_namespace and f' in {asked.one_namespace} namespace'}.", file=sys.stderr)


def _is_about(event: JsonObject, choice: Choice) -> bool:
    about = event.get("involvedObject") or {}
    return about.get("kind") == choice.kind.kind and (not choice.names or about.get("name") in choice.names)


def print_changes(asked: Question) -> None:
    """Print the changes and the rejected requests in the time range."""
    wants, rows = asked.wants(), []
    for line in asked.history.between(asked.from_s, asked.at_s):
        if line["type"] in ("change", "refusal") and wants(line["key"]):
            part = f" {line['subresource']}" if line.get("subresource") else ""
            what = f"{_OPS[line['op']]}{part}" if "op" in line else f"rejected {line['verb']}{part}"
            row = line.get("rev"), line["key"].rstrip("/"), what, _author(line), line.get("message")
            rows.append((asked.since_start(line["t"]), *row))
    if rows:
        width = 6 if any(row[-1] for row in rows) else 5
        _table(row[:width] for row in (("TIME", "REVISION", "OBJECT", "CHANGE", "BY", "MESSAGE"), *rows))
    else:
        print("Nothing changed.", file=sys.stderr)


def print_diff(asked: Question) -> None:
    """Print a unified YAML diff for each changed object, and name the objects that were created or deleted."""
    wants, history = asked.wants(), asked.history
    authors: dict[str, dict[str, None]] = {}
    for line in history.between(asked.from_s, asked.at_s):
        if line["type"] in ("object", "change") and wants(line["key"]):
            authors.setdefault(line["key"], {})[_author(line)] = None
    for key, names in authors.items():
        old, new = history.object(key, asked.from_s), history.object(key, asked.at_s)
        what = "changed" if old and new else "created" if new else "deleted" if old else "created and deleted"
        _say([f"{key}: {what}, with writes by {', '.join(names)}"])
        if old and new:
            before, after = (f"{key} at {asked.since_start(t)}" for t in (asked.from_s, asked.at_s))
            _say(difflib.unified_diff(_yaml(old), _yaml(new), before, after, lineterm=""))
    if not authors:
        print("Nothing changed.", file=sys.stderr)


def print_logs(asked: Question) -> None:
    """Print a container's log, even if its pod had been deleted by the requested time."""
    if len(asked.words) != 1 or not asked.one_namespace:
        raise ValueError("logs needs one pod in one namespace, such as `logs web-0`")
    words = asked.words if "/" in asked.words[0] else ["pods", *asked.words]
    (choice, *_), history = resources.choose(words, resources.known(asked.history, asked.at_s)), asked.history
    if choice.resource != "pods":
        raise ValueError(f"{words[0]}: logs needs a pod; use `get pods` to list them")
    key = choice.key(asked.one_namespace, choice.names[0])
    moments = (line["t"] for line in reversed(history.lines_of(key)) if line["t"] <= asked.at_s)
    pod = next(filter(None, (history.object(key, moment) for moment in moments)), None)
    if pod is None:
        raise ValueError(_not_there(asked, choice, choice.names[0]))
    container = asked.container or meta.spec(pod)["containers"][0]["name"]
    if container not in containers(pod):
        raise ValueError(f"the pod has no container {container!r}; choose from {', '.join(containers(pod))}")
    lines = history.log(pod, container, asked.at_s, previous=asked.previous)
    _say(f"{asked.since_start(line['t'])} {line['text']}" for line in lines)


def print_explanations(asked: Question) -> None:
    """Explain the named objects, or everything that is unhealthy."""
    snapshot, told = asked.history.snapshot(asked.at_s), []
    if not asked.words:
        told = why.unwell(snapshot, asked.namespace or None)
    for choice in asked.choices() if asked.words else ():
        there = _objects(asked, Choice(choice.kind))
        told += [why.explain(snapshot, obj) for obj in there if not choice.names or meta.name(obj) in choice.names]
        kind = kind_name(choice.kind.api_version, choice.kind.kind)
        namespace = asked.one_namespace if choice.kind.namespaced else ""
        missing = sorted(set(choice.names) - set(map(meta.name, there)))
        told += [absent(snapshot, kind, namespace, name) for name in missing]
    print("\n\n".join(map(str, told)) or f"Nothing is wrong at {asked.since_start(asked.at_s)}.")
