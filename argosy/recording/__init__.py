"""Records what happens in a cluster to a file (docs/guides/testing/recordings.md).

While recording is on, each contributing process writes a `part` into one directory (`folder`). A `follower` merges
the parts into the lines of a `file`, and a `history` returns the cluster's state at any moment.
"""
