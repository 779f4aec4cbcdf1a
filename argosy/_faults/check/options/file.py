"""Reads `argosy-check.yaml` into the flags that it stands for, so that both have one meaning and one parser."""

import contextlib
import os
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, date, datetime
from typing import Any, Final

from argosy._base.config_file.documents import ConfigFileError, Document, FieldPath, parse_documents, read_text
from argosy._base.config_file.schema import (
    ListType,
    MapType,
    RecordType,
    SchemaType,
    StringType,
    ValidationReport,
    validate_value,
)
from argosy._base.errors import UserError, describe_error
from argosy._base.host import real_host
from argosy._faults.check.judging.acceptance import Acceptance, parse_findings
from argosy._faults.check.options import BY_FLAG, FILE_OPTIONS, Installation, schema, variables
from argosy._faults.check.options.option import FILE_NAME, Given, Kind, Option, UsedFile, list_options
from argosy._faults.check.options.relocation import may_be_remote, relocate
from argosy._faults.check.options.settings import AS_TEXT, guess_type
from argosy._faults.check.options.values import parse_value
from argosy._faults.engine.traffic.sending import parse_requests
from argosy._faults.report.files import DEFAULT_DIRECTORY

MAX_DEPTH: Final = 16


@contextlib.contextmanager
def use_file(typed: Sequence[Given]) -> Iterator[tuple[UsedFile, list[Given]]]:
    """Yield the file, and its flags followed by the typed ones. The block runs in the file's directory.

    Raises ValueError, OSError, or ConfigFileError with the line of each problem.
    """
    last = dict(typed)
    path = last.get("--config") or FILE_NAME
    if "--no-config" in last:
        raise ValueError("--config cannot be used with --no-config")
    if not os.path.exists(path):
        raise ValueError(f"{path}: there is no such file; `argosy check --init` writes one")
    if not os.path.isfile(path):
        raise ValueError(
            f"--config {path}: expected a regular file, because paths are relative to it and replays read it again"
        )
    used = [each for each in FILE_OPTIONS if each.adds_to_file or last.keys().isdisjoint((each.flag, each.opposite))]
    layers, before, after = _list_layers(path), [], list(typed)
    unused = []
    if "--name" in last and last.keys().isdisjoint(("--filename", "--reuse")):
        # The user means the application that runs there, so nothing is installed.
        keys = {each.key for each in (*list_options(Installation), BY_FLAG["--jobs"])}
        unused = sorted(keys & {key for each in layers for key in each.values})
        used = [each for each in used if each.key not in keys]
    directory = os.path.dirname(os.path.abspath(path))
    if is_elsewhere := directory != os.getcwd():
        before, after = [_anchor(Given("--report", f"{DEFAULT_DIRECTORY}/"))], list(map(_anchor, typed))
    # Commands and requests may name files in any way, so only the working directory makes all of them relative.
    with contextlib.chdir(directory):
        own, accepted = _merge(layers, used)
        own = [_anchor(each) if is_elsewhere and BY_FLAG[each.flag].kind is Kind.OUTPUT else each for each in own]
        yield UsedFile(path, typed, accepted, unused), [*before, *own, *after]


def read_keys(path: str, flags: Sequence[str]) -> list[Given]:
    """Return the flags for some keys of a file, whose paths need not exist. Raises as `use_file` does."""
    return _merge(_list_layers(path, checks_values=False), [BY_FLAG[each] for each in flags])[0]


@dataclass(frozen=True)
class _Layer:
    """The check's file, or one that it extends."""

    reader: _Reader
    values: Mapping[str, Any]
    directory: str
    is_inherited: bool


def _list_layers(first: str, *, checks_values: bool = True) -> list[_Layer]:
    """Return a file after all that it extends, each only once. Raises ConfigFileError or OSError."""
    layers: dict[str, _Layer] = {}

    def add(path: str, chain: Mapping[str, str]) -> None:
        """`chain` has the names of this file and of those that lead to it, by their real paths."""
        documents = parse_documents(path, read_text(path))
        if len(documents) > 1:
            where = documents[1].format_location(())
            raise ConfigFileError(f"{where}: expected one document; remove the --- before it")
        reader = _Reader(documents[0] if documents else Document(path, {}), checks_values=checks_values)
        values, directory = reader.validate(), os.path.realpath(os.path.dirname(path))
        for at, name in enumerate(values.get(schema.EXTENDS, ())):
            base = os.path.relpath(os.path.join(directory, os.path.expanduser(name.strip())))
            if problem := _find_problem(name, base, chain):
                reader.report.add_error((schema.EXTENDS, at), problem)
            elif (real := os.path.realpath(base)) not in layers:
                add(base, {**chain, real: base})
        reader.report.raise_if_invalid()
        layers[os.path.realpath(path)] = _Layer(reader, values, directory, len(chain) > 1)

    add(first, {os.path.realpath(first): first})
    return list(layers.values())


def _find_problem(name: str, path: str, chain: Mapping[str, str]) -> str | None:
    """Return why the last file of a chain cannot extend another."""
    if "://" in name:
        return "only files can be extended, so download it first"
    if not os.path.isfile(path):
        return f"{name}: there is no file {os.path.abspath(path)}"
    if os.path.realpath(path) in chain:
        return f"the files form a cycle: {' extends '.join([*chain.values(), path])}"
    return f"more than {MAX_DEPTH} files extend each other" if len(chain) >= MAX_DEPTH else None


def _merge(layers: Sequence[_Layer], options: Sequence[Option]) -> tuple[list[Given], list[Acceptance]]:
    """Return the flags for these options, with paths from the working directory, and the accepted findings."""
    given, accepted = list[Given](), list[Acceptance]()
    for at, layer in enumerate(layers):
        replaced = {key for each in layers[at + 1 :] for key in each.values}
        own = [each for each in options if each.adds_to_file or each.kind is Kind.HEADER or each.key not in replaced]
        way = os.path.relpath(layer.directory)
        with contextlib.chdir(layer.directory):
            flags, entries = layer.reader.read(layer.values, own)
            flags = [relocate(each, way) for each in flags]
        headers = set(map(_name_header, flags)) - {None}
        given = [*(each for each in given if _name_header(each) not in headers), *flags]
        accepted += [replace(each, is_inherited=layer.is_inherited) for each in entries]
    return given, accepted


def _name_header(given: Given) -> str | None:
    is_header = BY_FLAG[given.flag].kind is Kind.HEADER
    return (given.value or "").partition(":")[0].strip().lower() if is_header else None


def _anchor(given: Given) -> Given:
    """Return a flag whose path means the same in another working directory."""
    if not given.value or given.flag not in BY_FLAG:
        return given
    kind = BY_FLAG[given.flag].kind
    if kind is Kind.OUTPUT or (kind in (Kind.SOURCE, Kind.IMAGE, Kind.INPUT) and os.path.exists(given.value)):
        return given._replace(value=os.path.join(os.getcwd(), given.value))
    return given


class _Reader:
    """Collects all problems of one file, so that one run names them all."""

    def __init__(self, document: Document, *, checks_values: bool = True) -> None:
        self._document, self._checks_values = document, checks_values
        self.report = ValidationReport(document)

    def read(self, values: Mapping[str, Any], options: Sequence[Option]) -> tuple[list[Given], list[Acceptance]]:
        """Return the flags for these options, and the accepted findings. Raises ConfigFileError."""
        key = BY_FLAG["--accept"].key
        given = list(self.list_flags([each for each in options if each.key != key], values, ()))
        accepted = list(self.list_acceptances(values.get(key, ()), key))
        self.report.raise_if_invalid()
        return given, accepted

    def validate(self) -> dict[str, Any]:
        """Return the file's values in their long forms. Raises ConfigFileError."""
        record, data = schema.build_record(), self._document.data
        if not isinstance(data, dict):
            raise ConfigFileError(f"{self._document.format_location(())}: expected keys, such as `install: ./chart`")
        data = dict(data)
        for leader in FILE_OPTIONS:
            for key in (each.key for each in leader.followers if each.key in data):
                del data[key]
                self.report.add_error((key,), f"belongs in an entry of `{leader.key}`, beside `{leader.first_key}`")
        values: dict[str, Any] = validate_value(self.report, record, self._lengthen(record, data, ()))
        self.report.raise_if_invalid()
        return values

    def _lengthen(self, kind: SchemaType, value: Any, path: FieldPath) -> Any:
        """Return a value with a list for a single item, an entry for its main value, and text for a number."""
        match kind, value:
            case ListType(item), list():
                return [self._lengthen(item, each, (*path, at)) for at, each in enumerate(value)]
            case ListType(item), _ if value is not None:
                return [self._lengthen(item, value, path)]
            case RecordType() | StringType(), dict() if len(value) == 1 and " " in str(*value):
                self.report.add_error(path, "YAML takes the `: ` in this text for a key; put the text in quotes")
                return (
                    "" if isinstance(kind, StringType) else {each.name: "" for each in kind.fields if each.required}
                )
            case RecordType(), dict():
                fields = {each.name: each.type for each in kind.fields}
                return {
                    key: self._lengthen(fields[key], each, (*path, key)) if key in fields else each
                    for key, each in value.items()
                }
            case RecordType(), str() if key := schema.find_short_key(kind):
                return {key: value}
            case MapType(item), dict():
                return {key: self._spell(item, each, (*path, key)) for key, each in value.items()}
            case StringType(), int() | float():
                return self._document.original_spelling(path, value)
        return value

    def _spell(self, kind: SchemaType, value: Any, path: FieldPath) -> Any:
        """Return the value of a header or of `set` as it is written. YAML takes `NO` and `on` for booleans."""
        is_setting = any(each.kind is Kind.SETTING and each.key == path[-2] for each in BY_FLAG.values())
        if path[-1] in ("true", "false"):
            self.report.add_error(path, "YAML takes this name for true or false; put it in quotes")
        if value is None:  # Helm removes a value that is null. An empty one has no spelling.
            return "null" if is_setting else self._document.original_spelling(path, value).replace("None", "")
        text = self._lengthen(kind, value, path)
        # A chart would take the text `no` for true, and the country `NO` must not become false.
        if is_setting and isinstance(value, bool) and text.lower() not in ("true", "false"):
            self.report.add_error(path, f'write {str(value).lower()} for a switch, or "{text}" in quotes for a text')
        return text

    def list_flags(self, options: Sequence[Option], values: Mapping[str, Any], path: FieldPath) -> Iterator[Given]:
        """Yield the flags for the values of a mapping."""
        for option in (each for each in options if each.key in values):
            value, here = values[option.key], (*path, option.key)
            if isinstance(value, bool):
                if value:
                    yield Given(option.flag)
            elif isinstance(value, dict):
                for key, each in value.items():
                    given = self._build(option, f"{key}{schema.SEPARATORS[option.kind]}{each}", (*here, key))
                    yield self._keep_text(given, each, (*here, key))
            elif option.followers:
                for at, entry in enumerate(value):
                    yield self._build(option, entry[option.first_key], (*here, at))
                    yield from self.list_flags(option.followers, entry, (*here, at))
            elif isinstance(value, list):
                yield from (self._build(option, each, (*here, at)) for at, each in enumerate(value))
            else:
                yield self._build(option, str(value), here)

    def _keep_text(self, given: Given, written: str, path: FieldPath) -> Given:
        """Return the flag with which a value that the file has as a text does not become a number or a switch."""
        value = (given.value or "").partition("=")[2]
        if given.flag not in AS_TEXT or isinstance(guess_type(value), str):
            return given
        default = variables.find_default(written)
        is_text = self._document.is_quoted(path) or (default and isinstance(guess_type(default), str))
        return given._replace(flag=AS_TEXT[given.flag]) if is_text else given

    def _build(self, option: Option, text: str, path: FieldPath) -> Given:
        try:
            # YAML's `|` and `>` end a text with a line break.
            text = variables.expand(option, text.strip(), os.environ)
            if text and self._checks_values:
                _check(option, text)
            elif not text and (option.is_list or option.is_required):
                raise ValueError("is empty")
        except (UserError, ValueError) as error:
            self.report.add_error(path, describe_error(error).removeprefix(option.flag).lstrip(": "))
        return Given(option.flag, text)

    def list_acceptances(self, entries: Sequence[Mapping[str, str]], key: str) -> Iterator[Acceptance]:
        """Yield the accepted findings."""
        today = datetime.fromtimestamp(real_host().clock.now(), UTC).date()
        for at, entry in enumerate(entries):
            path: FieldPath = (key, at)
            if not (reason := " ".join(entry["reason"].split())):
                self.report.add_error((*path, "reason"), "is empty; say why the finding is accepted")
            try:
                expires = date.fromisoformat(entry["expires"]) if "expires" in entry else None
            except ValueError:
                self.report.add_error((*path, "expires"), f"{entry['expires']}: expected a day such as 2027-06-30")
                continue
            try:
                (finding,) = parse_findings(entry["finding"])
            except ValueError:
                problem = "expected one name or ID as the summary prints it, such as `risk no-pdb deployment/api`"
                self.report.add_error((*path, "finding"), problem)
                continue
            place = self._document.format_location(path).rpartition(", ")[0]
            yield Acceptance(finding, reason, place, expires, is_expired=expires is not None and expires < today)


def _check(option: Option, text: str) -> None:
    """Raise UserError or ValueError for a wrong value now, while its line is known."""
    parse_value(option, text)
    is_path = option.kind is Kind.INPUT or (option.kind is Kind.SOURCE and not may_be_remote(text))
    if option.kind is Kind.REQUEST:
        parse_requests([text], ())
    elif option.kind is Kind.HEADER:
        parse_requests(["GET service/any/"], [text])
    elif is_path and text != "-" and not os.path.exists(os.path.expanduser(text)):
        raise ValueError(f"{text}: there is no such file or directory in {os.getcwd()}")
