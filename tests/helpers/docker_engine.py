"""Projects on the Docker engine that `.ci/engine` has started. Their programs are those of this machine."""

import io
import json
import os
import shlex
import signal
import subprocess
import sys
import tarfile
from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass
from pathlib import Path

import pytest
from compose_project import until

from splitbrain.bench.runtimes.live_cluster.containers.locator import Locator
from splitbrain.bench.storage.run_directory import read_record
from splitbrain.reports.model.record import RunRecord
from splitbrain.systems.external.cluster_client import Status
from splitbrain.systems.running.clients import client_of, sites_of
from splitbrain.systems.running.description import cluster_of
from splitbrain.systems.running.engine import Container, Engine

IMAGE = "local/debian"
PROGRAMS = '["/usr:/usr:ro"]'
"""The volumes that a service of this image needs."""
LATEST = Path("runs/latest")
SECOND = 10**9
DELAY = SECOND // 5
OTHER_NETWORK = ("unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "-")
"""Runs a command where the engine's socket is, but none of its networks, as with Docker Desktop."""


def docker(*words: str) -> str:
    return Engine().ask(*words).decode()


def require_engine() -> None:
    """Make the image, or skip the test. No test uses an engine that was not started for it."""
    if os.environ.get("SPLITBRAIN_TEST_ENGINE", "none") != os.environ.get("DOCKER_HOST"):
        pytest.skip("`bash .ci/run containers` starts a Docker engine for this test")
    if docker("images", "--quiet", IMAGE):
        return
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w") as archive:
        for name in ("bin", "sbin", "lib", "lib64"):
            link = tarfile.TarInfo(name)
            link.type, link.linkname = tarfile.SYMTYPE, f"usr/{name}"
            archive.addfile(link)
        archive.add("/tmp", recursive=False)
        users, text = tarfile.TarInfo("etc/passwd"), b"root:x:0:0::/:/bin/sh\npostgres:x:999:0::/tmp:/bin/sh\n"
        users.size = len(text)
        archive.addfile(users, io.BytesIO(text))
    Engine().ask("import", "--change", "ENV PATH=/usr/bin:/usr/sbin", "-", IMAGE, stdin=packed.getvalue())


@dataclass(frozen=True)
class Project:
    """A compose file that runs under this name."""

    file: Path
    name: str

    def compose(self, *words: str) -> str:
        engine = Engine(environment={**os.environ, "TAG": "latest"})
        return engine.ask("compose", "-f", str(self.file), "-p", self.name, *words).decode()

    def containers(self) -> dict[str, Container]:
        """By their names, without that of the project."""
        found = Engine().inspect(Engine().labelled(f"project={self.name}"))
        return {each.name.removeprefix(f"{self.name}-").removesuffix("-1"): each for each in found}

    def rules(self) -> str:
        """The rules in the networks of all containers, except those of Docker's name server."""
        keys = [each.described["NetworkSettings"]["SandboxKey"] for each in self.containers().values() if each.runs]
        listings = (["nsenter", f"--net={key}", "nft", "list", "ruleset", "inet"] for key in keys)
        return "".join(subprocess.run(each, capture_output=True, text=True).stdout for each in listings)

    def faults(self) -> set[str]:
        """The families of the faults in force, as the engine and the kernel have them."""
        states, rules = [each.described["State"] for each in self.containers().values()], self.rules()
        found = {"kill" if state["ExitCode"] else "pause" for state in states if state["ExitCode"] or state["Paused"]}
        return found | ({"packets.delay" if "iifname" in rules else "partition"} if "drop" in rules else set())

    def statuses(self) -> dict[str, Status]:
        """The status of each server; none unless all answer."""
        try:
            with closing(Locator(cluster_of(str(self.file)))) as locator:
                cluster, found = locator.located(), {}
                for site in sites_of(cluster, "", 5.0, {}):
                    with closing(client_of(cluster).watch(site)) as statuses:
                        found[site.name] = next(statuses)
                return found
        except Exception:  # servers that are starting cause all kinds of errors
            return {}

    def wait(self, servers: int) -> None:
        """Wait until so many servers work, and one leads."""

        def works() -> bool:
            found = self.statuses().values()
            return (
                len(found) == servers
                and "leader" in {each.role for each in found}
                and not any(each.trouble for each in found)
            )

        until(works, seconds=0.5)


@contextmanager
def running(directory: Path, text: str, name: str = "shop") -> Iterator[Project]:
    """The project of a compose file with this text."""
    require_engine()
    project = Project(directory / "compose.yaml", name)
    project.file.write_text(text)
    try:
        project.compose("up", "--detach")
        yield project
    finally:
        project.compose("down", "--volumes", "--timeout", "0")


def member(home: Path) -> tuple[str, ...]:
    """Runs a command as an ordinary user who may use the engine. That user may also read root's Python."""
    for folder in (home, home / "runs"):
        folder.mkdir(exist_ok=True)
        folder.chmod(0o777)
    group = str(os.stat(os.environ["DOCKER_HOST"].removeprefix("unix://")).st_gid)
    user = ("--reuid=65534", "--regid=65534", f"--groups={group}")
    reads = ("--inh-caps=+dac_read_search", "--ambient-caps=+dac_read_search")
    return ("setpriv", *user, *reads, "env", f"XDG_STATE_HOME={home}/state")


def command(line: str, *before: str) -> list[str]:
    return [*before, sys.executable, "-m", "splitbrain", *shlex.split(line.removeprefix("splitbrain "))]


def splitbrain(line: str, *before: str) -> tuple[RunRecord, str]:
    """The record of a run, and what it has said beside its result."""
    ended = subprocess.run(command(line, *before), capture_output=True, text=True)
    assert ended.returncode in (0, 1, 2), ended.stderr
    record = read_record(LATEST)
    assert record is not None
    return record, ended.stderr


def plan(family: str, **fields: object) -> str:
    shape = {"partition": {"shape": "isolate"}, "packets.delay": {"delay": DELAY}}.get(family, {})
    fault = {"unit": 0, "family": family, "at": SECOND, "lasts": 3600 * SECOND, "on": "primaries", **shape, **fields}
    Path("plan.json").write_text(json.dumps([fault]))
    return "--faults plan.json"


def helpers() -> list[str]:
    images = docker("ps", "--all", "--format", "{{.Image}}").split()
    return [image for image in images if image.startswith("splitbrain-helper")]


def bench_during(project: Project, family: str, *before: str, **fields: object) -> subprocess.Popen[bytes]:
    """A bench whose fault is in force, and would be for an hour."""
    line = f"run {project.file} {plan(family, **fields)} --time 1h --rate 10"
    bench = subprocess.Popen(command(line, *before), start_new_session=True)
    until(lambda: family in project.faults() or bench.poll() is not None, seconds=0.2)
    assert bench.poll() is None
    return bench


def kill_with_guardian(bench: subprocess.Popen[bytes]) -> None:
    """Kill both, so that neither restores the cluster."""
    bench.send_signal(signal.SIGSTOP)
    os.kill(int(subprocess.check_output(["pgrep", "-P", str(bench.pid), "-f", "cleanup_process"])), signal.SIGKILL)
    bench.kill()
