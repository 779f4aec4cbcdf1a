"""Tests for reading and writing PEM blocks."""

from argosy._base import pem

BLOCK = pem.encode_block("CERTIFICATE", bytes(range(100)))


def test_comments_line_endings_and_headers_are_dropped() -> None:
    with_header = BLOCK.replace("-----\n", "-----\nName: a\n\n", 1)
    text = "# é\n" + BLOCK.replace("\n", " \r\n") + pem.encode_block("KEY", b"k") + with_header.rstrip()
    found = [(block.type, block.has_headers) for block in pem.decode_blocks(text)]
    assert found == [("CERTIFICATE", False), ("KEY", False), ("CERTIFICATE", True)]
    assert pem.normalize_certificates(text) == [BLOCK, BLOCK]


def test_malformed_blocks_are_skipped() -> None:
    broken = (
        BLOCK[:60] + "\n",
        BLOCK.replace("AAEC", "é!"),
        BLOCK.replace("END CERTIFICATE", "END KEY"),
        " " + BLOCK,
    )
    assert pem.normalize_certificates("".join(broken) + BLOCK) == [BLOCK]
