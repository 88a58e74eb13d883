"""Reads known_bugs.toml: the servers, their bugs, and the tests that look for them or reproduce them."""

import shlex
from pathlib import Path
from typing import Any

import msgspec
import symptoms

from splitbrain import Plan, RunResult, Test
from splitbrain.bench.definition import catalogue
from splitbrain.bench.definition.dates import SEEDED
from splitbrain.bench.runtimes.adapters.programs import versions
from splitbrain.errors import UsageError
from splitbrain.nemesis.schedule_file import is_schedule_file
from splitbrain.systems.database import programs_of

HERE = Path(__file__).resolve().parent


class Server(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A server version. `beside` names the adapter's other programs, which are in the same directory."""

    system: str
    program: str
    path: str
    version: str
    install: str
    beside: tuple[str, ...] = ()

    @property
    def tested(self) -> str:
        """The system for a `Test`: a bundled name, or the path of an adapter."""
        return str(HERE / self.system) if self.system.endswith(".py") else self.system

    def binaries(self, home: Path) -> dict[str, str]:
        path = home / self.path
        return {self.program: str(path), **{name: str(path.with_name(name)) for name in self.beside}}

    def require(self, home: Path) -> None:
        """Raises UsageError, which says how to install this version, unless it is in `home`."""
        path, quoted = home / self.path, shlex.quote(str(home))
        install = f"mkdir -p {quoted} && cd {quoted} && {self.install}"
        if not path.exists():
            raise UsageError(f"the server is missing. Install it: {install}")
        database = catalogue.system(self.tested).database
        assert database is not None
        program = {self.program: programs_of(database)[self.program]}
        found = versions(program, self.binaries(home))[self.program]
        if self.version and f"{self.version} " not in f"{found} ":  # The space tells 3.5.1 from 3.5.16.
            raise UsageError(f"the server gives its version as {found!r}. Remove {home}, and install it: {install}")


class KnownBug(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A bug with its public `source`. The header of known_bugs.toml describes the other fields."""

    name: str
    server: str
    what: str
    source: str
    symptom: str
    test: dict[str, Any]
    tuned: bool = False
    reproduction: dict[str, Any] = {}
    unreproduced: str = ""

    def is_shown_by(self, result: RunResult) -> bool:
        """Whether the run failed with this bug's symptom."""
        return bool(result.found_by) and getattr(symptoms, self.symptom)(result)

    def reproduction_arguments(self) -> dict[str, Any]:
        """Return `reproduction` as arguments of `Test`, with its files resolved."""
        arguments = dict(self.reproduction)
        if "plan" in arguments:
            arguments["plan"] = msgspec.json.decode((HERE / arguments["plan"]).read_bytes(), type=Plan)
        elif is_schedule_file(arguments["faults"]):
            arguments["faults"] = HERE / arguments["faults"]
        return arguments


class Benchmark(msgspec.Struct, frozen=True, rename={"servers": "server", "bugs": "bug"}):
    """The content of `known_bugs.toml`."""

    servers: dict[str, Server]
    bugs: list[KnownBug]

    def test_of(self, bug: KnownBug, folder: Path, **changes: Any) -> Test:
        """Return the bug's test for the server in `folder`. The default date would give other runs every day."""
        server = self.servers[bug.server]
        defaults = {"mode": "simulated", "date": SEEDED, "binaries": server.binaries(home_of(bug.server, folder))}
        return Test(server.tested, **defaults | bug.test | changes)


def benchmark() -> Benchmark:
    return msgspec.toml.decode((HERE / "known_bugs.toml").read_bytes(), type=Benchmark)


def home_of(server: str, folder: Path) -> Path:
    """Where a server is installed: `etcd 3.5.1` in `servers/etcd-3.5.1`."""
    return folder / "servers" / server.lower().replace(" ", "-")
