"""Records what happens in a cluster to a file (docs/guides/testing/dashboard.md).
While recording is on, each contributing process writes its own stream of lines, called a part, into a shared
directory. The parts are then merged into one recording file, from which `History` returns the cluster's state at any
moment.
"""
