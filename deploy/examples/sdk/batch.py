"""Runs a Job for each file that is named, and fetches their results."""

import asyncio
import sys
from pathlib import Path

from argosy import Client

SCRIPT = 'yes "$(cat /in/task.txt)" | head -c 10000000 >/out/result.bin'
MAIN = {"name": "main", "image": "busybox:1.35", "command": ["sh", "-c", SCRIPT]}
JOB = {"spec": {"backoffLimit": 1, "template": {"spec": {"containers": [MAIN]}}}}


async def launch(tasks: list[Path]) -> None:
    async with Client.connect() as client:

        async def run(task: Path) -> list[Path]:
            inputs, directory = {"/in/task.txt": task}, f"results/{task.stem}"
            result = await client.jobs.run(JOB, inputs=inputs, outputs=["/out/result.bin"], output_dir=directory)
            return result.files

        for task, end in zip(tasks, await asyncio.gather(*map(run, tasks), return_exceptions=True), strict=True):
            print(task, end)


asyncio.run(launch([Path(each) for each in sys.argv[1:]]))
