"""`asker.py URL PODS` sends requests, each on a new connection, until PODS different pods have responded.

The demo benchmark runs it in a node's network namespace. It uses only the standard library.
"""

import sys
import time
import urllib.request

TIMEOUT_S = 60.0

seen: set[str] = set()
deadline = time.monotonic() + TIMEOUT_S
while len(seen) < int(sys.argv[2]):
    try:
        with urllib.request.urlopen(sys.argv[1], timeout=1) as answer:
            seen.add(answer.read().decode().split()[0])
    except OSError:
        time.sleep(0.01)
    if time.monotonic() > deadline:
        sys.exit(f"{sys.argv[1]}: only {len(seen)} pods answered")
