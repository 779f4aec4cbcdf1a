"""Holds the values of the Secrets that this process has learned of, and replaces them in text.

Like the masks of a CI job, they belong to the process: whatever it writes for sharing goes through
`argosy._diagnosis.recording.redaction` or `text_redaction`, which consult `known`. An API server in the same process
adds to it directly, and `secret_history` adds what other processes saw.

A value is left where it is part of an object's name, as a chart's default password often is. Hiding it there would
make patches and commands invalid, and the gap would give the value away.

The time for a search depends on the text's length, and hardly on the number of values.
"""

import bisect
import contextlib
import itertools
import re
import sys
import threading
from collections.abc import Iterable, Iterator
from typing import Final, NamedTuple

import pybase64

from argosy._diagnosis.recording import secret_forms
from argosy._diagnosis.recording.credentials import REDACTED
from argosy._diagnosis.recording.secret_forms import MIN_SECRET_CHARS
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject

MAX_KNOWN_BYTES: Final = 256 << 20
"""Beyond this, the largest values are forgotten. Among equals, those that were last seen longest ago go first."""
MAX_NAMES: Final = 100_000
MIN_FRAGMENT_BYTES: Final = 8
"""What is left of a value in shortened text is hidden from this length on."""
MAX_FRAGMENT_BYTES: Final = 256
INCOMPLETE_WARNING: Final = (
    "the cluster's Secrets have had more values than their history keeps, so some former values may not be redacted; "
    "review what you share"
)
_ENTRY_OVERHEAD_BYTES: Final = 256
_CUT: Final = re.compile(rb"\.\.\.|\xe2\x80\xa6| \[truncated\]")
"""Matches the marks with which pytest and Argosy shorten text."""


class SecretValue(NamedTuple):
    """One value of a Secret. `owner` is the Secret's `NAMESPACE/NAME`."""

    owner: str
    key: str
    data: bytes


def list_values(secret: JsonObject, earlier: JsonObject | None = None) -> list[SecretValue]:
    """Return the values of a stored Secret, except those that its `earlier` state had."""
    found, before = [], (earlier or {}).get("data") or {}
    for key, encoded in (secret.get("data") or {}).items():
        if encoded != before.get(key):
            with contextlib.suppress(ValueError, TypeError):  # It was written to etcd by hand.
                found.append(SecretValue(meta.key(secret), key, pybase64.b64decode(encoded)))
    return [value for value in found if len(value.data) >= MIN_SECRET_CHARS]


def list_names(obj: JsonObject) -> Iterator[str]:
    """Yield the names by which patches and commands refer to an object, its pods and their containers."""
    template = meta.spec(obj).get("template")
    for each in (obj, template) if isinstance(template, dict) else (obj,):
        metadata, spec = each.get("metadata") or {}, meta.spec(each)
        names = [metadata.get("name"), metadata.get("namespace")]
        # A label may hold any value, so only those that look like names count.
        names += (value for value in (metadata.get("labels") or {}).values() if secret_forms.is_name(str(value)))
        for field in ("containers", "initContainers", "volumes", "ports"):
            if isinstance(items := spec.get(field), list):
                names += (item.get("name") for item in items if isinstance(item, dict))
        yield from (name for name in names if isinstance(name, str))


class _Index:
    """Finds any of many byte strings, each of at least `MIN_SECRET_CHARS` bytes."""

    def __init__(self) -> None:
        self._forms: set[bytes] = set()
        """The forms, as `_abbreviate` returns them."""
        self._lengths: dict[bytes, tuple[int, ...]] = {}
        """The lengths of the forms, by their first `MIN_SECRET_CHARS` bytes."""
        self._grams: set[int] = set()
        """The four bytes at each form's offsets 0 and 1. One of those is at an even offset of any text."""
        self._sorted: tuple[list[bytes], list[bytes]] | None = None
        """The forms in order, and the reversed forms in order."""

    def add(self, forms: Iterable[bytes]) -> None:
        self._sorted = None
        for form in forms:
            self._forms.add(_abbreviate(form))
            lengths = self._lengths.get(start := form[:MIN_SECRET_CHARS], ())
            if len(form) not in lengths:
                self._lengths[start] = (*lengths, len(form))
            self._grams.update((int.from_bytes(form[:4], sys.byteorder), int.from_bytes(form[1:5], sys.byteorder)))

    def find(self, data: bytes) -> Iterator[tuple[int, int]]:
        """Yield the start and end of each occurrence, in no particular order."""
        for offset in (0, 2):
            # This loop over every other offset runs in C, unlike one over slices or a huge regular expression.
            grams = memoryview(data)[offset : offset + (len(data) - offset) // 4 * 4].cast("I")
            if self._grams.isdisjoint(grams):
                continue
            for at in itertools.compress(itertools.count(offset, 4), map(self._grams.__contains__, grams)):
                for start in (at, at - 1) if at else (at,):
                    for length in self._lengths.get(data[start : start + MIN_SECRET_CHARS], ()):
                        end = start + length
                        is_form = end <= len(data) and _abbreviate(data[start:end]) in self._forms
                        if is_form and not _is_in_word(data, start, end):
                            yield start, end
        if b"..." in data or b"\xe2\x80\xa6" in data or b" [truncated]" in data:
            yield from self._find_fragments(data)

    def _find_fragments(self, data: bytes) -> Iterator[tuple[int, int]]:
        """Yield the beginnings of forms that end at a mark such as `...`, and the ends that follow one."""
        self._sorted = self._sorted or (sorted(self._forms), sorted(form[::-1] for form in self._forms))
        heads, tails = self._sorted
        for cut in _CUT.finditer(data):
            start, end = cut.span()
            yield start - _measure_fragment(data[max(0, start - MAX_FRAGMENT_BYTES) : start], heads), start
            yield end, end + _measure_fragment(data[end : end + MAX_FRAGMENT_BYTES][::-1], tails)


def _abbreviate(form: bytes) -> bytes:
    """Replace the middle of a long form by its hash. Both ends stay, for the search for fragments."""
    if len(form) <= 4 * MAX_FRAGMENT_BYTES:
        return form
    return b"%b%d%b" % (form[:MAX_FRAGMENT_BYTES], hash(form), form[-MAX_FRAGMENT_BYTES:])


def _measure_fragment(text: bytes, ordered: list[bytes]) -> int:
    """Return the length of the longest end of the text's last word with which one of `ordered` begins, or 0."""
    word = b"".join(text.rsplit(None, 1)[-1:]) if text == text.rstrip() else b""
    for length in range(len(word), MIN_FRAGMENT_BYTES - 1, -1):
        at = bisect.bisect_left(ordered, end := word[-length:])
        if at < len(ordered) and ordered[at].startswith(end) and not (end.isalpha() and end.islower()):
            return length
    return 0


def _is_in_word(data: bytes, start: int, end: int) -> bool:
    """Return whether a plain word or number was found within a longer one, such as a timestamp."""
    is_part = bytes.isdigit if data[start : start + 1].isdigit() else bytes.islower
    is_joined = is_part(data[end : end + 1]) or (is_part(data[start - 1 : start]) and data[start:end].isdigit())
    return is_joined and secret_forms.is_word(data[start:end].decode("latin-1"))


class _Names:
    """Tells whether a value that was found in a text is part of a name."""

    def __init__(self) -> None:
        self._names: set[bytes] = set()
        self._places: dict[bytes, list[tuple[bytes, int]]] = {}
        """For each value that was found, the names that have it, with its offset in them."""

    def add(self, names: Iterable[str]) -> None:
        encoded = (each.encode(errors="surrogateescape") for each in names if len(each) >= MIN_SECRET_CHARS)
        self._names.update(itertools.islice(encoded, MAX_NAMES - len(self._names)))
        self._places.clear()

    def cover(self, data: bytes, start: int, end: int) -> bool:
        if not self._names or end - start > MAX_FRAGMENT_BYTES:
            return False
        if (value := data[start:end]) not in self._places:
            pattern = re.compile(re.escape(value))
            self._places[value] = [(name, found.start()) for name in self._names for found in pattern.finditer(name)]
        return any(at <= start and data.startswith(name, start - at) for name, at in self._places[value])


class SecretValues:
    """A set of Secrets' values. Adding one is cheap, because it is indexed only before the next search."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self.clear()

    def clear(self) -> None:
        """Forget all values and names."""
        self._names = _Names()
        self._values: dict[SecretValue, None] = {}
        self._size_bytes = 0
        self._index = _Index()
        self._unindexed: list[SecretValue] = []
        self.is_incomplete = False
        """Whether values were dropped, here or by a history. Shared output then needs `INCOMPLETE_WARNING`."""

    def __iter__(self) -> Iterator[SecretValue]:
        return iter(list(self._values))

    def add(self, values: Iterable[SecretValue]) -> list[SecretValue]:
        """Remember these values, and return those that are new."""
        new = []
        with self._lock:
            for value in values:
                if self._values.pop(value, True):
                    self._size_bytes += len(value.data) + _ENTRY_OVERHEAD_BYTES
                    new.append(value)
                self._values[value] = None
            self._unindexed += new
            if self._size_bytes > MAX_KNOWN_BYTES:
                self._forget_largest()
        return new

    def spare(self, names: Iterable[str]) -> None:
        """Leave these names of objects and files whole, even if a value is part of one."""
        with self._lock:
            self._names.add(names)

    def _forget_largest(self) -> None:
        self.is_incomplete = True
        for value in sorted(self._values, key=lambda each: -len(each.data)):
            if self._size_bytes > MAX_KNOWN_BYTES * 3 // 4:
                del self._values[value]
                self._size_bytes -= len(value.data) + _ENTRY_OVERHEAD_BYTES
        self._index, self._unindexed = _Index(), list(self._values)

    def occur_in(self, data: bytes) -> bool:
        """Return whether `data` has any of the values."""
        return bool(self._find(data))

    def find_end(self, data: bytes) -> int:
        """Return the offset at which the last of the values in `data` ends, or 0 if it has none."""
        return max((end for _, end in self._find(data)), default=0)

    def replace(self, text: str) -> str:
        """Return the text with `REDACTED` in place of each value, in any of its forms."""
        if not self._values or len(text) < MIN_SECRET_CHARS:
            return text
        try:
            data = text.encode(errors=(errors := "surrogateescape"))
        except UnicodeEncodeError:
            data = text.encode(errors=(errors := "surrogatepass"))
        parts, at = [], 0
        for start, end in self._find(data):
            if start >= at:  # Values that overlap are replaced as one.
                parts += [data[at:start], REDACTED.encode()]
            at = max(at, end)
        if not parts:
            return text
        # A binary value may have matched half of a character.
        return b"".join([*parts, data[at:]]).decode(errors=errors if errors == "surrogateescape" else "replace")

    def _find(self, data: bytes) -> list[tuple[int, int]]:
        if not self._values or len(data) < MIN_SECRET_CHARS:
            return []
        with self._lock:
            while self._unindexed:
                self._index.add(secret_forms.list_forms(*self._unindexed.pop()))
            found = self._index.find(data)
            return sorted(span for span in found if span[0] < span[1] and not self._names.cover(data, *span))


known: Final = SecretValues()
