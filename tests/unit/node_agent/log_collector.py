"""A minimal log collector that follows a link in /var/log/containers, as those deployed by DaemonSets do.

`python log_collector.py POD COUNT` reads a pod's numbered lines, and succeeds if it sees each once and in order.
"""

import glob
import os
import sys
import time
from collections.abc import Iterator


def follow(link: str) -> Iterator[str]:
    """Yield lines from the link's target, continuing with the new file after each rotation."""
    file = open(link)  # noqa: SIM115  # until the next takes its place
    line = ""
    while True:
        ended = is_replaced(link, file.fileno())
        while piece := file.readline():
            line += piece
            if line.endswith("\n"):
                yield line
                line = ""
        if ended:
            time.sleep(0.1)  # the runtime may still write a last line
            yield from file
            file = open(link)  # noqa: SIM115
        time.sleep(0.01)


def is_replaced(link: str, fd: int) -> bool:
    try:
        return not os.path.samestat(os.stat(link), os.fstat(fd))
    except FileNotFoundError:
        return False


def main(pod: str, count: int) -> None:
    while not (found := glob.glob(f"/var/log/containers/{pod}_default_main-*.log")):
        time.sleep(0.01)
    for number, line in enumerate(follow(found[0]), 1):
        if not line.endswith(f" stdout F line {number}\n"):
            sys.exit(f"after line {number - 1} came {line!r}")
        if number == count:
            break
    print(f"{count} lines")


if __name__ == "__main__":
    main(sys.argv[1], int(sys.argv[2]))
