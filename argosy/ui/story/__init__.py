"""Converts the lines of a recording to a story: the data that the web UI draws."""
