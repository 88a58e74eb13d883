"""The adapter that starts the services of a compose file, and runs its test programs."""

import fcntl
import random
import re
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Final

from splitbrain.errors import ContractError
from splitbrain.histories.event import Invocation
from splitbrain.support.units import Duration
from splitbrain.systems.database import Check, Connection, Database, Group, Program, Site, Unknown

from ..runtimes.adapters.application_contract import JOB_FILE, QUIET_FILE
from ..runtimes.assertions.files import folder_of
from ..runtimes.assertions.lines import SETUP
from ..runtimes.tracer.simulation import WORKSPACE
from .container import Container, mark
from .execution import OUTPUT_FOLDER, Ending, execute
from .service import HEALTH_TIME
from .templates import ANYTIME, EVENTUALLY, FINALLY, FIRST, ON_THIS_MACHINE, PARALLEL, Template, named

HEALTH_PAUSE: Final = 0.5
"""Seconds between two health checks."""
PORT_TIME: Final = 10.0
"""Seconds to wait for a healthy service to listen. A service may never open a declared port."""
SHARE: Final = 0.9
"""The fraction of the caller's timeout that a program gets, which leaves time to read its output if it hangs."""
SETUP_TIME: Final = 60.0
"""Seconds for which tests wait for the SDKs' `setup_complete`."""
STOP_FAULTS: Final = WORKSPACE / "containers" / "stop-faults"
STOP_FAULTS_SCRIPT: Final = f"""#!/bin/sh
echo "${{1:?pass the length of the quiet period in seconds}}" >> {WORKSPACE / QUIET_FILE} && sleep 1
"""
"""Requests a period without faults. The runtime ends the active faults during the one-second sleep."""
BY_NAME: Final = " (a test reaches a service by its name and its own port, not at localhost)"


@dataclass(frozen=True)
class DeployedService:
    """A service and its container `names`. It is ready when it listens on one of its `ports`."""

    container: Container
    names: Sequence[str]
    ports: Sequence[int] = ()
    group: str = ""
    """The group of its servers. A job has none."""
    is_repeated: bool = False
    """For a job: whether it runs again after a failure."""
    may_be_killed: bool = False
    """For a job: whether a fault may interrupt it."""


@dataclass
class Application(Database):
    """The adapter for a compose project. `parts` maps service names to services.

    A job is a service that runs once. `jobs` maps each group to the jobs that run before it; those under "" run after
    all groups. `disks` maps each named volume to the server that stores it. `within` is the timeout of checks, in
    seconds.
    """

    parts: Mapping[str, DeployedService]
    jobs: Mapping[str, Sequence[str]]
    disks: Mapping[str, str]
    template: Template
    within: float
    groups: Mapping[str, Group] = field(default_factory=dict)
    programs: Mapping[str, Program] = field(default_factory=dict)
    starts_within: Duration = Database.starts_within
    follows_antithesis: bool = True

    @property
    def has_containers(self) -> bool:
        """Tells the simulator that it needs mount namespaces."""
        return True

    def as_in_0_6(self) -> "Application":
        """Return a copy that behaves as in release 0.6, for replaying its runs."""
        parts = {
            name: replace(each, container=replace(each.container, readonly=()), may_be_killed=False)
            for name, each in self.parts.items()
        }
        groups = {name: replace(each, hostname="") for name, each in self.groups.items()}
        return replace(self, parts=parts, groups=groups, follows_antithesis=False)

    def prepare(self, site: Site) -> None:
        if site.first:
            for part in self.parts.values():
                for name in part.names:
                    part.container.create(name, self.disks)
            if self.follows_antithesis:
                STOP_FAULTS.write_text(STOP_FAULTS_SCRIPT)
                STOP_FAULTS.chmod(0o755)

    def before_start(self, site: Site) -> None:
        self._run_jobs(site.group, site)

    def commands(self, site: Site) -> Sequence[Sequence[str]]:
        container = self._part(site).container
        container.forget(site.name)
        return [container.server_words(site.name)]

    def environment(self, site: Site) -> Mapping[str, str]:
        variables = self._variables(self._part(site), site.name, site)
        return {**variables, OUTPUT_FOLDER: str(folder_of(site.name, WORKSPACE))}

    def ready(self, site: Site) -> bool:
        """Check the first start only. The test programs verify recovery from faults."""
        part, was_ready = self._part(site), mark(site.name, "ready")
        if was_ready.exists():
            return True
        # The health check of a database may pass while its entry point sets it up, and it has no port yet.
        may_lack_port = bool(part.container.health) and self._healthy_for(part, site) > PORT_TIME
        if part.ports and not may_lack_port and not any(_listens(site, port) for port in part.ports):
            raise Unknown(f"nothing listens at its port {part.ports[0]}")
        was_ready.touch()
        return True

    def set_up(self, site: Site) -> None:
        self._run_jobs("", site)
        if any(each.service != ON_THIS_MACHINE for each in self.template.values()):
            _wait_for_setup()
        if names := named(self.template, FIRST):
            name = random.SystemRandom().choice(names)  # In the simulator, the seed decides this too.
            if (ending := self.run_test(name, 0, site)).code != 0:
                raise ContractError(f"{name} failed before any fault: {ending.sentence}")

    def connect(self, site: Site) -> Connection:
        return Driver(self, site)

    def checks(self) -> Sequence[Check]:
        def check(name: str) -> Check:
            is_repeated = name.startswith(EVENTUALLY) and not self._is_for_antithesis(name)
            within, timeout = f"{self.within if is_repeated else 0}s", f"{self.within}s"
            return Check(name, partial(self._check, name), within, timeout, name.startswith(FINALLY))

        return [check(name) for name in named(self.template, EVENTUALLY, FINALLY)]

    def run_test(self, name: str, number: object, site: Site, seconds: float | None = None) -> Ending:
        """Run a test program, with this number in `$ID`."""
        program = self.template[name]
        part = self.parts[program.service]
        variables = {**self._variables(part, part.names[0], site), "ID": str(number)}
        words = part.container.words(part.names[0], [program.path])
        seconds = SHARE * site.timeout if seconds is None else seconds
        must_pass = name.startswith(ANYTIME) and self._is_for_antithesis(name)
        return _logged(name, execute(name, words, variables, seconds, must_pass=must_pass))

    def _is_for_antithesis(self, name: str) -> bool:
        """Return whether the test follows the Antithesis convention of handling faults and retries itself."""
        return self.follows_antithesis and self.template[name].service != ON_THIS_MACHINE

    def _variables(self, part: DeployedService, name: str, site: Site) -> dict[str, str]:
        hostname = (part.group and self.groups[part.group].hostname) or name
        quiet = {"ANTITHESIS_STOP_FAULTS": str(STOP_FAULTS)} if self.follows_antithesis else {}
        return part.container.variables(hostname, site.binaries) | quiet

    def _part(self, site: Site) -> DeployedService:
        return next(part for part in self.parts.values() if part.group == site.group)

    def _check(self, name: str, site: Site) -> str:
        ending = self.run_test(name, 0, site)
        if ending.missing:
            raise ContractError(f"missing program: {ending.missing}")
        return "" if ending.code == 0 else (ending.code and ending.output.strip()) or ending.sentence

    def _healthy_for(self, part: DeployedService, site: Site) -> float:
        """Return the seconds since the health check first passed. Raises Unknown until it passes."""
        container, passed = part.container, mark(site.name, "healthy")
        if not passed.exists():
            words, variables = (
                container.words(site.name, container.health),
                self._variables(part, site.name, site),
            )
            if (ending := execute("healthcheck", words, variables, HEALTH_TIME)).code != 0:
                time.sleep(HEALTH_PAUSE)
                raise Unknown(f"its healthcheck fails: {ending.sentence}")
            passed.touch()
        return time.time() - passed.stat().st_mtime

    def _run_jobs(self, group: str, site: Site) -> None:
        for job in self.jobs.get(group, ()):
            part = self.parts[job]
            for name in (each for each in part.names if not mark(each, "done").exists()):
                words = part.container.words(name, part.container.command)
                lifeline = WORKSPACE / JOB_FILE if part.may_be_killed else None
                if lifeline is not None:
                    lifeline.write_text(job)
                variables = self._variables(part, name, site)
                ending = _logged(job, execute(job, words, variables, site.timeout, lifeline=lifeline))
                if lifeline is not None:
                    if not lifeline.exists():
                        raise Unknown(f"a fault has killed {job}")
                    lifeline.unlink()
                if ending.code != 0:
                    raise (Unknown if part.is_repeated else ContractError)(f"{job} failed: {ending.sentence}")
                mark(name, "done").touch()


class Driver:
    """A client that runs a test program per operation. The outcome is unknown unless the program succeeds."""

    reconnects = True

    def __init__(self, application: Application, site: Site) -> None:
        self._application = application
        self._site = site

    def invoke(self, op: Invocation) -> None:
        end = time.monotonic() + SHARE * self._site.timeout
        with _turn(op.f):
            ending = self._application.run_test(op.f, op.input, self._site, end - time.monotonic())
        if ending.code != 0 or ending.missing:
            advice = BY_NAME if re.search(r"localhost|127\.0\.0\.1", ending.output) else ""
            advice += " (raise --timeout)" * (ending.code is None and self._application.follows_antithesis)
            raise Unknown(f"{ending.missing or ending.sentence}{advice}")

    def close(self) -> None:
        """Do nothing: no resources are held between operations."""


@contextmanager
def _turn(name: str) -> Iterator[None]:
    """Hold the driver lock, which only parallel drivers share. Locking enforces this in shrunk runs too."""
    with ExitStack() as stack:
        if not name.startswith(ANYTIME):
            with open(WORKSPACE / "containers" / "queue.lock", "w") as queue:  # Nothing may overtake a serial driver.
                fcntl.flock(queue, fcntl.LOCK_EX)
                drivers = stack.enter_context(open(WORKSPACE / "containers" / "drivers.lock", "w"))
                fcntl.flock(drivers, fcntl.LOCK_SH if name.startswith(PARALLEL) else fcntl.LOCK_EX)
        yield


def _listens(site: Site, port: int) -> bool:
    with suppress(OSError), site.connect(port):
        return True
    return False


def _wait_for_setup() -> None:
    """Wait for a service to report `setup_complete`, as Antithesis tests expect, or for `SETUP_TIME`."""
    end = time.monotonic() + SETUP_TIME
    while time.monotonic() < end:
        files = WORKSPACE.glob(f"{folder_of('', WORKSPACE).name}*/*")
        if any(SETUP.encode() in file.read_bytes() for file in files):
            return
        time.sleep(HEALTH_PAUSE)


def _logged(name: str, ending: Ending) -> Ending:
    """Print the program's output, which the worker writes to adapter.log."""
    for line in ending.output.strip().splitlines():
        print(f"{name}: {line}")  # noqa: T201
    return ending
