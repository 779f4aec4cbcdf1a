"""Usage: `ask.py URL N`. Send N sequential requests, each on a new connection, and print one response per line."""

import sys
import urllib.request

for _ in range(int(sys.argv[2])):
    with urllib.request.urlopen(sys.argv[1], timeout=5) as answer:
        print(answer.read().decode().strip().replace("\n", " "))
