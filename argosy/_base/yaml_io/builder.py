"""Builds JSON values from a YAML parser's events, within limits (go-yaml v2's decode.go).

PyYAML's own constructors recurse, so deep nesting crashes the process, and they do not limit what aliases expand to.
This builder keeps its own stack and charges every alias for its expanded size before it copies anything.
"""

from dataclasses import dataclass, field
from typing import Any, Final, NamedTuple

from argosy._base.yaml_io import scalars
from argosy._base.yaml_io.errors import YamlError

MAX_DEPTH: Final = 240
"""The maximum nesting depth. orjson writes at most 255 levels, and managedFields and lists add some to an object's
own.
"""
MAX_NODES: Final = 1_000_000
MAX_ALIASED_NODES: Final = 100_000
MAX_ALIASED_CHARS: Final = 4 << 20
"""The node and character limits apply to all documents of one input together."""
MAX_DUPLICATES: Final = 100
TOO_DEEP_MESSAGE: Final = f"exceeded max depth: at most {MAX_DEPTH} levels are supported"
_MERGE_KEY: Final = object()


class Position(NamedTuple):
    """The line number of a value in a YAML document, with the positions of the values nested in it.

    For a value in a mapping, `line` is the line of its key.
    """

    line: int
    items: dict[str | int, Position] | None = None
    source_text: str = ""
    """The text of a scalar, before it was resolved."""
    is_quoted: bool = False
    """Whether a scalar is written so that it can only be a string."""


class DuplicateKey(NamedTuple):
    """A key that occurs twice in one mapping. The later value wins."""

    path: tuple[str | int, ...]
    first_line: int
    line: int
    value_line: int
    is_same_spelling: bool
    """False for keys such as `y` and `on`, which are equal only once they are resolved."""

    def __str__(self) -> str:
        return f'line {self.value_line}: key "{self.path[-1]}" already set in map'


class ParsedDocument(NamedTuple):
    """One parsed YAML document, with its duplicate keys and the line numbers of its values."""

    data: Any
    duplicates: list[DuplicateKey]
    position: Position


class _Node(NamedTuple):
    """A fully parsed YAML value with its size, which counts against the input limits for each alias to it."""

    value: Any
    position: Position
    nodes: int = 1
    chars: int = 0
    depth: int = 0


@dataclass(slots=True)
class _Frame:
    """A mapping or sequence that is still open."""

    value: dict[str, Any] | list[Any]
    anchor: str | None
    position: Position
    nodes: int = 1
    chars: int = 0
    depth: int = 0
    key: _Node | None = None
    """The key that waits for its value."""
    seen: dict[str, _Node] = field(default_factory=dict)


class ValueBuilder:
    """Builds JSON values from the parser events of one YAML input. `reader.parse_documents` explains the options."""

    def __init__(self, *, as_written: bool, sort_keys: bool, with_positions: bool) -> None:
        self._as_written = as_written
        self._sort_keys = sort_keys
        self._with_positions = with_positions
        self._stack: list[_Frame] = []
        self._anchors: dict[str, _Node] = {}
        self._duplicates: list[DuplicateKey] = []
        self._root = _Node(None, Position(1))
        self._nodes = self._aliased_nodes = self._aliased_chars = 0

    def start_collection(self, value: dict[str, Any] | list[Any], anchor: str | None, line: int) -> None:
        """Begin a YAML mapping or sequence whose items go into `value`. Raises YamlError if it is nested too
        deeply.
        """
        if len(self._stack) >= MAX_DEPTH:
            raise YamlError(TOO_DEEP_MESSAGE)
        self._stack.append(_Frame(value, anchor, Position(line, {} if self._with_positions else None)))

    def end_collection(self) -> None:
        """Finish the innermost open mapping or sequence, and add it to its parent or make it the document's root."""
        frame = self._stack.pop()
        value = frame.value
        if self._sort_keys and isinstance(value, dict):
            value = dict(sorted(value.items()))
        self._add(_Node(value, frame.position, frame.nodes, frame.chars, frame.depth + 1), frame.anchor)

    def add_scalar(self, text: str, tag: str | None, is_plain: bool, anchor: str | None, line: int) -> None:
        """Convert a YAML scalar to a value and add it to the document. `is_plain` means that it was unquoted."""
        value: Any = text
        if text == "<<" and (is_plain if tag is None else tag == f"{scalars.TAG_PREFIX}merge"):
            value = _MERGE_KEY
        elif self._as_written:
            value = None if is_plain and tag is None and text in scalars.NULL_SPELLINGS else text
        elif tag is not None:
            value = scalars.resolve_tagged(text, tag)
        elif is_plain:
            value = scalars.resolve_plain(text)
        is_quoted = not is_plain and isinstance(value, str)
        self._add(_Node(value, Position(line, None, text, is_quoted), 1, len(text)), anchor)

    def add_alias(self, anchor: str, line: int) -> None:
        """Add a copy of an anchor's value. Raises YamlError if the anchor is unknown or a size or depth limit is
        exceeded.
        """
        node = self._anchors.get(anchor)
        if node is None:
            raise YamlError(f"unknown anchor '{anchor}' referenced")
        self._aliased_nodes += node.nodes
        self._aliased_chars += node.chars
        if self._aliased_nodes > MAX_ALIASED_NODES or self._aliased_chars > MAX_ALIASED_CHARS:
            raise YamlError(
                f"document contains excessive aliasing: aliases may expand to at most {MAX_ALIASED_NODES:,} values "
                f"and {MAX_ALIASED_CHARS >> 20} MiB"
            )
        if len(self._stack) + node.depth > MAX_DEPTH:
            raise YamlError(TOO_DEEP_MESSAGE)
        # Each alias gets its own copy, because callers change objects in place.
        self._add(node._replace(value=_copy(node.value), position=node.position._replace(line=line)), None)

    def end_document(self) -> ParsedDocument:
        """Return the finished document, and forget its anchors and duplicate keys before the next one."""
        parsed = ParsedDocument(self._root.value, self._duplicates, self._root.position)
        self._anchors, self._duplicates = {}, []
        return parsed

    def _add(self, node: _Node, anchor: str | None) -> None:
        self._nodes += 1
        if self._nodes > MAX_NODES:
            raise YamlError(f"document is too large: at most {MAX_NODES:,} values are supported")
        if anchor:
            self._anchors[anchor] = node
        if not self._stack:
            self._root = node._replace(value=_json_value(node))
            return
        frame = self._stack[-1]
        frame.nodes += node.nodes
        frame.chars += node.chars
        if node.depth > frame.depth:
            frame.depth = node.depth
        if isinstance(frame.value, list):
            if frame.position.items is not None:
                frame.position.items[len(frame.value)] = node.position
            frame.value.append(_json_value(node))
        elif frame.key is None:
            frame.key = self._as_key(node)
        else:
            if frame.key.value is _MERGE_KEY:
                self._merge(frame.value, frame.position, node)
            else:
                self._set(frame, frame.key, node)
            frame.key = None

    def _as_key(self, node: _Node) -> _Node:
        if node.depth:
            raise YamlError("a mapping's key must be a scalar", node.position.line)
        if isinstance(node.value, str) or node.value is _MERGE_KEY:
            return node
        return node._replace(value=node.position.source_text if self._as_written else scalars.to_json_key(node.value))

    def _set(self, frame: _Frame, key: _Node, node: _Node) -> None:
        first = frame.seen.setdefault(key.value, key)
        if first is not key and len(self._duplicates) < MAX_DUPLICATES:
            path = tuple(len(outer.value) if outer.key is None else _key_name(outer.key) for outer in self._stack)
            lines = first.position.line, key.position.line, node.position.line
            self._duplicates.append(
                DuplicateKey(path, *lines, first.position.source_text == key.position.source_text)
            )
        frame.value[key.value] = _json_value(node)
        if frame.position.items is not None:
            frame.position.items[key.value] = node.position._replace(line=key.position.line)

    def _merge(self, mapping: dict[str, Any], position: Position, node: _Node) -> None:
        """Apply a YAML merge key (`<<`) by copying the entries of `node` into `mapping`.

        Merged entries override earlier keys, as in go-yaml v2. With `as_written` they do not, as in v3, which kind
        uses.
        """
        sources = node.value if isinstance(node.value, list) else [node.value]
        if not all(isinstance(source, dict) for source in sources):
            raise YamlError("map merge requires map or sequence of maps as the value")
        merged = {key: value for source in reversed(sources) for key, value in source.items()}
        for key, value in merged.items():
            if not self._as_written or key not in mapping:
                mapping[key] = value
                if position.items is not None:
                    position.items[key] = (node.position.items or {}).get(key, Position(node.position.line))


def _key_name(key: _Node) -> str:
    return key.position.source_text if key.value is _MERGE_KEY else str(key.value)


def _json_value(node: _Node) -> Any:
    return node.position.source_text if node.value is _MERGE_KEY else scalars.to_json_value(node.value)


def _copy(value: Any) -> Any:
    if isinstance(value, dict):
        return {key: _copy(item) for key, item in value.items()}
    return [_copy(item) for item in value] if isinstance(value, list) else value
