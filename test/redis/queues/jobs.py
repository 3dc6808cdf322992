"""What the Python programs share. queues_test.go describes their arguments and their jobs."""

import asyncio
import os
import signal
import sys
from collections.abc import Awaitable, Callable, Iterator
from pathlib import Path

MODE, URL = sys.argv[1:3]
FOLDER = Path(os.environ["JOBS_FOLDER"])


def is_first(name: str) -> bool:
    try:
        (FOLDER / name).touch(exist_ok=False)
    except FileExistsError:
        return False
    return True


def perform(name: str) -> str:
    if name == "retry" and is_first(name):
        raise RuntimeError("this job fails once")
    if name == "killed" and is_first(name):
        os.kill(os.getpid(), signal.SIGKILL)
    with (FOLDER / "runs").open("a") as runs:
        runs.write(name + "\n")
    return name


def delay_of(name: str) -> int:
    return 1 if name == "delay" else 0


def names() -> Iterator[str]:
    return (line.strip() for line in sys.stdin)


def run(work: Callable[[], object], add: Callable[[str], object]) -> None:
    if MODE == "work":
        work()
        return
    for name in names():
        try:
            add(name)
        except Exception as error:
            print("failed", name, repr(error), flush=True)
        else:
            print("added", name, flush=True)


def run_async(
    work: Callable[[], Awaitable[object]], add: Callable[[str], Awaitable[object]]
) -> None:
    with asyncio.Runner() as runner:
        run(lambda: runner.run(work()), lambda name: runner.run(add(name)))
