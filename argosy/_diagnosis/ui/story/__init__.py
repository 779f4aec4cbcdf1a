"""Converts the lines of a recording to the timeline data that the web UI draws, which this package calls a story."""
