"""Projects on the Docker engine that `.ci/engine` has started. Their programs are those of this machine."""

import io
import os
import subprocess
import tarfile
from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass
from pathlib import Path

import pytest
from compose_project import until

from splitbrain.bench.worlds.running.containers.locator import Locator
from splitbrain.systems.external.cluster_client import Status
from splitbrain.systems.running.clients import client_of, sites_of
from splitbrain.systems.running.description import cluster_of
from splitbrain.systems.running.engine import Container, Engine

IMAGE = "local/debian"
PROGRAMS = '["/usr:/usr:ro"]'
"""The volumes that a service of this image needs."""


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
    Engine().ask("import", "--change", "ENV PATH=/usr/bin:/usr/sbin", "-", IMAGE, given=packed.getvalue())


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
