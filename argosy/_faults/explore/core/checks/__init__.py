"""The pure part of the checks that need no API fault: what to try, and which outcomes are acceptable."""
