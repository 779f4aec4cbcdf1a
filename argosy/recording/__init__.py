"""Recordings: what happened in a cluster, as a file (docs/guides/testing/recordings.md).

While a cluster is recorded, each of its processes that has something to tell writes a `part` into one `folder`. A
`follower` merges the parts into the lines of a `file`, and a `history` says what there was at any moment.
"""
