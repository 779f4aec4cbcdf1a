"""Turns the lines of a recording into what the page draws."""
