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
    """The adapter for a compose project.

    Attributes:
        services: The services by name. A service that runs once is a *job*.
        jobs: The jobs that run before each server group starts. Those under "" run after all groups have started.
        disks: The server that stores each named volume.
        template: The test programs.
        check_timeout: The timeout of the final checks, in seconds.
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
            name: replace(service, container=replace(service.container, readonly=()), may_be_killed=False)
            for name, service in self.parts.items()
        }
        groups = {name: replace(group, hostname="") for name, group in self.groups.items()}
        return replace(self, parts=parts, groups=groups, follows_antithesis=False)

    def prepare(self, site: Site) -> None:
        if site.first:
            for service in self.parts.values():
                for name in service.names:
                    service.container.create(name, self.disks)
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
        service = self._part(site)
        ready_marker = mark(site.name, "ready")
        if ready_marker.exists():
            return True
        # The health check of a database may pass while its entry point sets it up, and it has no port yet.
        may_lack_port = bool(service.container.health) and self._healthy_for(service, site) > PORT_TIME
        if service.ports and not may_lack_port and not any(_listens(site, port) for port in service.ports):
            raise Unknown(f"nothing listens at its port {service.ports[0]}")
        ready_marker.touch()
        return True

    def set_up(self, site: Site) -> None:
        self._run_jobs("", site)
        if any(program.service != ON_THIS_MACHINE for program in self.template.values()):
            _wait_for_setup()
        if names := named(self.template, FIRST):
            name = random.SystemRandom().choice(names)  # In the simulator, the seed decides this too.
            if (ending := self.run_test(name, 0, site)).code != 0:
                raise ContractError(f"{name} failed before any fault: {ending.sentence}")

    def connect(self, site: Site) -> Connection:
        return Driver(self, site)

    def checks(self) -> Sequence[Check]:
        def check(name: str) -> Check:
            is_retried = name.startswith(EVENTUALLY) and not self._is_for_antithesis(name)
            within = f"{self.within if is_retried else 0}s"
            timeout = f"{self.within}s"
            return Check(name, partial(self._check, name), within, timeout, name.startswith(FINALLY))

        return [check(name) for name in named(self.template, EVENTUALLY, FINALLY)]

    def run_test(self, name: str, number: object, site: Site, seconds: float | None = None) -> Ending:
        """Run a test program, with this number in `$ID`."""
        program = self.template[name]
        service = self.parts[program.service]
        variables = {**self._variables(service, service.names[0], site), "ID": str(number)}
        command = service.container.words(service.names[0], [program.path])
        seconds = SHARE * site.timeout if seconds is None else seconds
        must_pass = name.startswith(ANYTIME) and self._is_for_antithesis(name)
        return _logged(name, execute(name, command, variables, seconds, must_pass=must_pass))

    def _is_for_antithesis(self, name: str) -> bool:
        """Return whether the test follows the Antithesis convention of handling faults and retries itself."""
        return self.follows_antithesis and self.template[name].service != ON_THIS_MACHINE

    def _variables(self, service: DeployedService, name: str, site: Site) -> dict[str, str]:
        hostname = (service.group and self.groups[service.group].hostname) or name
        quiet = {"ANTITHESIS_STOP_FAULTS": str(STOP_FAULTS)} if self.follows_antithesis else {}
        return service.container.variables(hostname, site.binaries) | quiet

    def _part(self, site: Site) -> DeployedService:
        return next(service for service in self.parts.values() if service.group == site.group)

    def _check(self, name: str, site: Site) -> str:
        """Run a final test program. Return its error, or "" if it passes."""
        result = self.run_test(name, 0, site)
        if result.missing:
            raise ContractError(f"missing program: {result.missing}")
        if result.code == 0:
            return ""
        if result.code is None:
            return result.sentence
        return result.output.strip() or result.sentence

    def _healthy_for(self, service: DeployedService, site: Site) -> float:
        """Return the seconds since the health check first passed. Raises Unknown until it passes."""
        container = service.container
        healthy_marker = mark(site.name, "healthy")
        if not healthy_marker.exists():
            words = container.words(site.name, container.health)
            variables = self._variables(service, site.name, site)
            if (ending := execute("healthcheck", words, variables, HEALTH_TIME)).code != 0:
                time.sleep(HEALTH_PAUSE)
                raise Unknown(f"its healthcheck fails: {ending.sentence}")
            healthy_marker.touch()
        return time.time() - healthy_marker.stat().st_mtime

    def _run_jobs(self, group: str, site: Site) -> None:
        for job in self.jobs.get(group, ()):
            for replica in self.parts[job].names:
                done_marker = mark(replica, "done")
                if not done_marker.exists():
                    self._run_job(job, replica, site)
                    done_marker.touch()

    def _run_job(self, job: str, replica: str, site: Site) -> None:
        """Run one replica of a job. A fault kills it by deleting the `lifeline` file."""
        service = self.parts[job]
        command = service.container.words(replica, service.container.command)
        lifeline = WORKSPACE / JOB_FILE if service.may_be_killed else None
        if lifeline is not None:
            lifeline.write_text(job)

        variables = self._variables(service, replica, site)
        result = _logged(job, execute(job, command, variables, site.timeout, lifeline=lifeline))

        if lifeline is not None:
            if not lifeline.exists():
                raise Unknown(f"a fault has killed {job}")
            lifeline.unlink()
        if result.code != 0:
            error_type = Unknown if service.is_repeated else ContractError
            raise error_type(f"{job} failed: {result.sentence}")


class Driver:
    """A client that runs a test program per operation. The outcome is unknown unless the program succeeds."""

    reconnects = True

    def __init__(self, application: Application, site: Site) -> None:
        self._application = application
        self._site = site

    def invoke(self, op: Invocation) -> None:
        deadline = time.monotonic() + SHARE * self._site.timeout
        with _turn(op.f):
            result = self._application.run_test(op.f, op.input, self._site, deadline - time.monotonic())
        if result.code != 0 or result.missing:
            advice = BY_NAME if re.search(r"localhost|127\.0\.0\.1", result.output) else ""
            if result.code is None and self._application.follows_antithesis:
                advice += " (raise --timeout)"
            raise Unknown(f"{result.missing or result.sentence}{advice}")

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
    """Wait until a service reports `setup_complete`, as Antithesis tests expect, or until the timeout."""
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
