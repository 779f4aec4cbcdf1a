"""Reads the keys and values of a bbolt file's buckets in order, one page at a time.

The file is untrusted: offsets and sizes are checked against their page, page numbers against the file, and cycles
among pages are detected.
"""

from __future__ import annotations

import struct
from collections.abc import Iterator

from argosy.etcd.snapshot_file import bolt
from argosy.host import File

_META_BYTES = bolt.PAGE.size + bolt.META_BODY.size + bolt.CHECKSUM.size
_LEAST_PAGE_BYTES, _MOST_PAGE_BYTES = 1 << 10, 1 << 16
_MOST_LEVELS = 32


class NotBolt(ValueError):
    """The file is not a bbolt file, or is damaged. The message says what is wrong."""


class BoltReader:
    """A reader of one bbolt file. Nested buckets are not supported, because etcd has none."""

    def __init__(self, file: File, size_bytes: int) -> None:
        """Open the database in the file's first `size_bytes`. Raises NotBolt if it is invalid, or OSError."""
        self._file = file
        found = [meta for place in _meta_places() if (meta := _meta(file, place)) is not None]
        if not found:
            raise NotBolt("it is not a bbolt file")
        _, self._page_bytes, root, self._pages = max(found)
        if self._pages * self._page_bytes > size_bytes:
            raise NotBolt(f"it is truncated: {size_bytes} bytes of {self._pages * self._page_bytes}")
        self._buckets = {name: value for name, value, flags in self._tree(root) if flags & bolt.IS_BUCKET}

    def bucket(self, name: bytes) -> Iterator[tuple[bytes, bytes]]:
        """Yield a bucket's keys and values in key order, or nothing if the bucket does not exist.

        Raises NotBolt if it is damaged, or OSError.
        """
        value = self._buckets.get(name)
        if value is None:
            return
        if len(value) < bolt.BUCKET.size:
            raise NotBolt(f"bucket {name!r} is damaged")
        root = bolt.BUCKET.unpack_from(value)[0]
        last: bytes | None = None
        for key, content, _ in self._tree(root) if root else self._leaf(value[bolt.BUCKET.size :], 0):
            if last is not None and key <= last:
                raise NotBolt(f"the keys of bucket {name!r} are out of order")
            last = key
            yield key, content

    def last(self, name: bytes) -> bytes | None:
        """Return a bucket's highest key, or None if it has none. Raises NotBolt if it is damaged, or OSError."""
        value = self._buckets.get(name, b"")
        number = bolt.BUCKET.unpack_from(value)[0] if len(value) >= bolt.BUCKET.size else 0
        data, kind = self._page(number) if number else (value[bolt.BUCKET.size :], bolt.LEAF)
        for _ in range(_MOST_LEVELS):
            if kind == bolt.LEAF:
                return max([key for key, _, _ in self._leaf(data, number)], default=None) if data else None
            number = self._branch(data, number)[-1]
            data, kind = self._page(number)
        raise NotBolt("its pages form a cycle")

    def _tree(self, root: int) -> Iterator[tuple[bytes, bytes, int]]:
        """Yield the key, value and flags of every leaf element in the tree under page `root`."""
        left = self._pages
        levels = [iter((root,))]
        while levels:
            number = next(levels[-1], None)
            if number is None:
                levels.pop()
                continue
            left -= 1
            if left < 0 or len(levels) > _MOST_LEVELS:
                raise NotBolt("its pages form a cycle")
            data, kind = self._page(number)
            if kind == bolt.LEAF:
                yield from self._leaf(data, number)
            else:
                levels.append(iter(self._branch(data, number)))

    def _page(self, number: int) -> tuple[bytes, int]:
        if not bolt.META_PAGES <= number < self._pages:
            raise NotBolt(f"there is no page {number}")
        data = self._file.pread(self._page_bytes, number * self._page_bytes)
        if len(data) < self._page_bytes:
            raise NotBolt(f"page {number} is truncated")
        own, kind, _, further = bolt.PAGE.unpack_from(data)
        if own != number or kind not in (bolt.LEAF, bolt.BRANCH) or number + further >= self._pages:
            raise NotBolt(f"page {number} is damaged")
        if further:
            data += self._file.pread(further * self._page_bytes, (number + 1) * self._page_bytes)
        return data, kind

    @staticmethod
    def _leaf(data: bytes, number: int) -> Iterator[tuple[bytes, bytes, int]]:
        try:
            count = bolt.PAGE.unpack_from(data)[2]
            place = bolt.PAGE.size
            for _ in range(count):
                flags, start, key_bytes, value_bytes = bolt.LEAF_ELEMENT.unpack_from(data, place)
                start += place
                middle = start + key_bytes
                end = middle + value_bytes
                if end > len(data):
                    raise NotBolt(f"page {number} is damaged")
                yield data[start:middle], data[middle:end], flags
                place += bolt.LEAF_ELEMENT.size
        except struct.error:
            raise NotBolt(f"page {number} is damaged") from None

    @staticmethod
    def _branch(data: bytes, number: int) -> list[int]:
        count = bolt.PAGE.unpack_from(data)[2]
        if not count or bolt.PAGE.size + count * bolt.BRANCH_ELEMENT.size > len(data):
            raise NotBolt(f"page {number} is damaged")
        places = range(bolt.PAGE.size, bolt.PAGE.size + count * bolt.BRANCH_ELEMENT.size, bolt.BRANCH_ELEMENT.size)
        return [bolt.BRANCH_ELEMENT.unpack_from(data, place)[2] for place in places]


def _meta_places() -> Iterator[int]:
    """Yield every offset at which a meta page may be. The page size is not known until one has been read."""
    yield 0
    size_bytes = _LEAST_PAGE_BYTES
    while size_bytes <= _MOST_PAGE_BYTES:
        yield size_bytes
        size_bytes *= 2


def _meta(file: File, place: int) -> tuple[int, int, int, int] | None:
    """Return a meta page's transaction ID, page size, root page and page count, or None if it is not valid."""
    data = file.pread(_META_BYTES, place)
    if len(data) < _META_BYTES:
        return None
    body = data[bolt.PAGE.size : -bolt.CHECKSUM.size]
    magic, version, page_bytes, _, root, _, _, pages, transaction = bolt.META_BODY.unpack(body)
    if magic != bolt.MAGIC or data[-bolt.CHECKSUM.size :] != bolt.checksum(body):
        return None
    if version != bolt.VERSION:
        raise NotBolt(f"it is a bbolt file of version {version}; only version {bolt.VERSION} is supported")
    if not _LEAST_PAGE_BYTES <= page_bytes <= _MOST_PAGE_BYTES or place not in (0, page_bytes):
        return None
    return transaction, page_bytes, root, pages
