"""A real Dask scheduler and workers, as processes that listen only on loopback.

As on other machines, they have only Splitbrain's `cluster` extra, and none of the tests' environment variables.
"""

import json
import os
import shlex
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from installations import python_with_splitbrain

LOOPBACK = ("--host", "127.0.0.1", "--no-dashboard", "--dashboard-address", "127.0.0.1:0")


def wait_until(condition: Callable[[], object], process: subprocess.Popen) -> None:
    while not condition():
        assert process.poll() is None or condition(), f"{process.args} has ended"
        time.sleep(0.02)


def login_variables(home: Path) -> dict[str, str]:
    return {"HOME": str(home), "PATH": os.environ["PATH"]}


class DaskCluster:
    """Each process has its own folder in `home`. Workers see an empty folder instead of `hidden`."""

    def __init__(self, home: Path, hidden: Path | None, stack: ExitStack) -> None:
        self.home, self._hidden, self._stack = home, hidden, stack
        self.python = python_with_splitbrain(home / "python", "cluster")
        file = home / "scheduler" / "address.json"
        self.scheduler = self._start("scheduler", ["scheduler", "--port", "0", "--scheduler-file", str(file)], {})
        wait_until(lambda: file.exists() and file.stat().st_size, self.scheduler)
        self.address = json.loads(file.read_text())["address"]

    def add_worker(self, name: str, threads: int = 1, **variables: str) -> subprocess.Popen:
        options = ["--name", name, "--nthreads", str(threads), "--no-nanny", "--local-directory", "."]
        worker = self._start(name, ["worker", self.address, *options], variables)
        wait_until(lambda: "Registered to" in (self.home / name / "log").read_text(), worker)
        return worker

    def _start(self, name: str, arguments: list[str], variables: dict[str, str]) -> subprocess.Popen:
        folder = self.home / name
        folder.mkdir(parents=True, exist_ok=True)
        command = [str(self.python), "-m", "dask", *arguments, *LOOPBACK]
        if self._hidden is not None:
            hide = f"mount -t tmpfs none {shlex.quote(str(self._hidden))} && exec {shlex.join(command)}"
            command = ["unshare", "--map-root-user", "--mount", "sh", "-c", hide]
        with open(folder / "log", "w") as log:
            variables = login_variables(folder) | variables
            process = subprocess.Popen(command, cwd=folder, stdout=log, stderr=log, env=variables)
        self._stack.enter_context(process)
        self._stack.callback(process.kill)
        return process


@contextmanager
def dask_cluster(home: Path, hidden: Path | None = None) -> Iterator[DaskCluster]:
    with ExitStack() as stack:
        yield DaskCluster(home, hidden, stack)
