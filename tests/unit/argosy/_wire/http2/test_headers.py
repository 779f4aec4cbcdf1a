"""Test that headers are decoded exactly as the hpack library does, for any encoder."""

import hpack
from hypothesis import example, given
from hypothesis import strategies as st

from argosy._wire.http2 import huffman
from argosy._wire.http2.headers import CachingHeaderDecoder, HpackDecoder

TEXTS = st.binary(max_size=60)
HEADS = st.lists(
    st.lists(st.tuples(st.sampled_from([b":path", b"accept", b"x-mine"]) | st.binary(min_size=1, max_size=9), TEXTS)),
    max_size=6,
)


def decode_or_refuse(read, *arguments):
    """Return the result of `read`, or "refused" if it raises an HPACK error."""
    try:
        return read(*arguments)
    except hpack.HPACKError:
        return "refused"


@given(HEADS, st.booleans(), st.booleans())
def test_decoder_reads_what_hpack_encodes(heads, packed, indexed):
    encoder, decoder = hpack.Encoder(), HpackDecoder()
    field = hpack.HeaderTuple if indexed else hpack.NeverIndexedHeaderTuple
    for head in heads:
        assert decoder.decode_fields(encoder.encode([field(*each) for each in head], huffman=packed)) == head


@given(st.lists(st.binary(max_size=40), min_size=1, max_size=3))
@example([b"\x80"])  # an invalid table index
@example([b"\x00\x81"])  # ends within a name
@example([b"\x04\x7f\x80\x80\x80\x80\x80\x80\x80\x80\x80\x80\x01"])  # an unterminated length
@example([b"\x3f\xe1\x1f\x82"])  # a table of 4,096 bytes
@example([b"\x3f\xe2\x1f\x82"])  # one byte more than is allowed
@example([b"\x82\x20"])  # a table size update after a field
def test_decoder_agrees_with_hpack_on_arbitrary_bytes(blocks):
    ours, theirs = HpackDecoder(), hpack.Decoder()
    for block in blocks:
        found = decode_or_refuse(ours.decode_fields, block)
        assert found == decode_or_refuse(theirs.decode, block, True)
        if found == "refused":
            return
        assert list(ours.header_table.dynamic_entries) == list(theirs.header_table.dynamic_entries)


@given(st.binary(max_size=40))
@example(b"")
@example(b"\xff\xff\xff\xff")  # the EOS symbol, which no string may contain
def test_huffman_decoder_agrees_with_hpack(data):
    assert decode_or_refuse(huffman.decode, data) == decode_or_refuse(hpack.huffman_table.decode_huffman, data)


@given(st.binary(min_size=huffman.CACHE_WHOLE_ABOVE_BYTES, max_size=2 * huffman.CACHE_WHOLE_ABOVE_BYTES))
def test_repeated_huffman_decoding_gives_the_same_text(text):
    packed = hpack.Encoder().huffman_coder.encode(text)
    assert [huffman.decode(packed), huffman.decode(packed)] == [text, text]


def test_header_cache_is_invalidated_by_a_same_size_table_change():
    encoder, decoder = hpack.Encoder(), CachingHeaderDecoder(list)
    encoder.header_table_size = 3 * 34  # Room for three of these fields.
    add = {name: b"\x40\x01" + name + b"\x011" for name in (b"a", b"b", b"c")}
    decoder.decode(encoder.encode([]) + add[b"c"] + add[b"b"] + add[b"a"])
    second = b"\xbf"
    assert decoder.decode(second) == [(b"b", b"1")]
    decoder.decode(add[b"a"])
    assert decoder.decode(second) == [(b"a", b"1")]
