"""Performs the runner's actions (bench/runtimes/actions.py) on a cluster that is already running.

The `CommandInjector` times the faults, and `Observers` poll the servers for their effects. The *guardian*, a separate
process, runs the commands, records them in the `UndoLog`, and undoes them even if Splitbrain is killed. The `Locator`
tracks the containers' addresses. `test.probe` is the user's command in `splitbrain probe`, which replaces all faults.
"""

import secrets
import threading
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import ExitStack, closing, suppress
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Final
from urllib.parse import quote

import msgspec

from splitbrain.errors import BenchError, UsageError
from splitbrain.histories.event import Invocation
from splitbrain.histories.operation import Outcome
from splitbrain.nemesis.fault import Unit
from splitbrain.reports.formatting.text import printable
from splitbrain.reports.model.caveat import Caveat
from splitbrain.reports.model.reason_codes import InconclusiveReason
from splitbrain.reports.model.record import Finding
from splitbrain.support.interrupts import INTERRUPTS
from splitbrain.support.units import SECOND
from splitbrain.systems.cluster import Address
from splitbrain.systems.database import Site
from splitbrain.systems.external.cluster_client import LEADER
from splitbrain.systems.running.clients import client_of, sites_of
from splitbrain.systems.running.names import secrets_of
from splitbrain.systems.system import System

from ...definition.test import Test
from ..actions import Action, Completed, Discard, Heal, Healed, HostLost, Invoke, RuntimeEvent, Undone
from ..base import BaseRuntime
from ..nodes.clock import MonotonicClock
from ..processes.clients.client import Client
from ..processes.clients.launcher import launcher_of
from ..processes.clients.mailbox import Mailbox
from ..processes.clients.worker import WorkerCode, WorkerLocation
from ..processes.facts import settings_and_limits
from ..processes.recorder import Recorder
from ..runtime import RuntimeRecord, ServerStatus
from .cleanup_client import GUARDIAN_EXITED, GuardianClient
from .cleanup_process import Guardian
from .containers.links import ContainerLinks
from .containers.locator import Locator
from .containers.proxies import proxies_of
from .containers.snapshot import Inspector
from .containers.summary import summary
from .injector import CommandInjector, InjectorContext
from .observers import POLL_INTERVAL_SECONDS, Observers, reason_of
from .plan import VERBS, families_of, is_built_in, omitted_families
from .preflight import explain_error, kill_risk, survey
from .probe_injector import ProbeInjector
from .steps import fault_steps, log_step, missing_programs
from .undo_log import UndoableCommand, UndoLog

DATA_TIMEOUT_SECONDS: Final = 30.0
"""Seconds that the cluster has to create or compare the run's data."""
RECONNECT_INTERVAL_NS: Final = 2 * SECOND
"""During a fault, half of the clients reconnect at this interval, to find a new primary. The other half keep their
connections, to show which requests the old primary still serves.
"""
LOCATE_INTERVAL_SECONDS: Final = 1.0
"""Seconds between address lookups while a container is silent. It may have restarted with a different address."""
UNRESTORED: Final = "a fault is still active in the cluster: run `splitbrain clean`"


class LiveClusterRuntime(BaseRuntime[CommandInjector]):
    """Clients c0, c1, … on this machine, and servers that are only reached through their ports and through commands.

    Fetched logs are written to the directory `logs`. To be used in a `with` statement, at whose end the faults are
    undone and the run's data is removed. Raises UsageError if the cluster cannot be tested.
    """

    restart = 0  # The time that a server's restart takes; 0 means unknown.
    _observers: Observers
    _contacts: list[str]
    """The servers or proxies to which clients connect first."""

    def __init__(self, test: Test, system: System, logs: Path | None, on_progress: Callable[[str], None]) -> None:
        assert system.cluster is not None
        self._test = test
        self._system = system
        self._cluster = system.cluster
        self._logs = logs
        self._client = client_of(self._cluster)  # Speaks the database's protocol. `_clients` run the workload.
        self._undo_log = UndoLog(f"splitbrain_{secrets.token_hex(6)}")
        # Begins the names of all data that the run creates in the cluster.
        self._prefix = self._cluster.settings.get("prefix", "") + self._undo_log.name
        self._data_description = self._client.data.format(prefix=self._prefix)
        self._on_progress = on_progress
        self._families = families_of(test, self._cluster)
        self._options = {name: values[0] for name, values in system.options.items()} | dict(test.options)
        self._clock = MonotonicClock(time.monotonic_ns())
        self._recorder = Recorder(self._clock)
        self._locating = threading.Lock()
        self._closed = threading.Event()
        # (client number, invocation), by operation number.
        self._pending_operations: dict[int, tuple[int, Invocation]] = {}
        self._keys: set[str] = set()
        self._healing = self._is_data_removed = self._has_leftover_faults = False
        self._reconnected_at = self._end_time = 0
        self._comparison_failure: InconclusiveReason | None = None

    def __enter__(self) -> LiveClusterRuntime:
        with ExitStack() as stack:
            self._locator = stack.enter_context(closing(Locator(self._cluster)))
            self._survey_cluster()
            self._inbox: Mailbox[RuntimeEvent | BaseException] = stack.enter_context(closing(Mailbox()))
            self._launcher = stack.enter_context(closing(launcher_of(WorkerCode(self._client, self._client.database))))

            # Prepare the cleanup before anything in the cluster changes.
            container_link_faults = [family for family in self._families if is_built_in(family, self._cluster)]
            initial_snapshot = Inspector(self._cluster).snapshot(may_use_helpers=bool(container_link_faults))
            with_health_check = ", ".join(node for node in self._cluster.nodes if initial_snapshot.health(node))
            if "pause" in self._families and with_health_check:
                self._on_progress(f"note: a pause marks {with_health_check} as unhealthy until the next health check")
            stack.enter_context(self._undo_log.created(self._survey.cluster, self._prefix, initial_snapshot))
            self._guardian = GuardianClient(self._undo_log, self._survey.cluster.secrets)
            stack.callback(self._guardian.close)
            if self._guardian.request("settle").result() is GUARDIAN_EXITED:  # Without steps, this is a ping.
                self._undo_log.remove()
                raise BenchError("the cleanup process, which undoes faults, could not be started")

            # Create the run's data, and test that link faults work.
            setup_site = next(site for site in self._sites if site.name in self._client.contacts(self._survey.statuses))
            self._set_up(replace(setup_site, timeout=DATA_TIMEOUT_SECONDS))
            if container_link_faults:  # Splitbrain builds the commands for these itself.
                self._links = ContainerLinks(self._cluster, self._undo_log.name, self._guardian)
                self._links.require(container_link_faults)

            # Start the run.
            self._clock.origin = time.monotonic_ns()
            self._observers.start(self._client, self._sites)
            self._clients: Sequence[Client] = [self._new_client(number) for number in range(self._test.clients)]
            if self._cluster.containers:
                threading.Thread(target=self._track_addresses, daemon=True).start()
            context = InjectorContext(
                self._cluster,
                self._guardian,
                self._observers,
                lambda: self.now,
                self._inbox.put,
                self._steps,
                self._locate,
            )
            injector_class = CommandInjector if self._test.probe is None else ProbeInjector
            self._injector = injector_class(self._test, self._system.fault_model, context)
            self._stack = stack.pop_all()
        return self

    @INTERRUPTS.deferred()
    def __exit__(self, *error: object) -> None:
        self._end_time = self.now
        with self._stack:
            with self._locating:
                self._closed.set()
            self._injector.close()
            self._observers.close()
            for client in self._clients:
                client.close()
            self._launcher.close()  # no client writes while the run's data is removed
            # `output` is None while the probed command runs. The guardian cleans up after it has finished.
            if self._injector.output is None and self._test.probe and not self._test.probe.undo:
                self._notes.append(
                    "the command has no --undo, so it will run to completion before the run's data is removed"
                )
            else:
                self._restore()
                self._fetch_logs()

    @property
    def now(self) -> int:
        return self._clock.now

    def perform(self, action: Action) -> None:
        match action:
            case Invoke(thread, op):
                if op.key is not None and str(op.key) not in self._keys:
                    self._keys.add(str(op.key))
                    self._undo_log.add_key(str(op.key))  # So that the cleanup can delete it, even after a crash.
                self._pending_operations[op.operation] = thread, op
            case Discard(thread):
                abandoned = [number for number, (owner, _) in self._pending_operations.items() if owner == thread]
                for operation in abandoned:
                    self._observe(operation, "info")  # A timeout: the result is unknown.
            case Heal():
                self._healing = True
        super().perform(action)

    def advance(self, until: int | None) -> list[RuntimeEvent]:
        """Wait for the next report, to `until` at most (nanoseconds). Returns [] if there is none yet."""
        if self._guardian.has_exited:
            raise BenchError(GUARDIAN_EXITED.problems[0])
        if self._healing and self._injector.idle and not self._inbox:
            self._healing = False
            self._reconnect(first=0)
            return [Healed()]
        if self._injector.has_active_fault and self.now - self._reconnected_at > RECONNECT_INTERVAL_NS:
            self._reconnect(first=len(self._clients) // 2)

        timeout = (
            POLL_INTERVAL_SECONDS if until is None else min(POLL_INTERVAL_SECONDS, max(0, until - self.now) / SECOND)
        )
        event = self._inbox.get(timeout)
        if event is None:
            return []
        if isinstance(event, BaseException):
            event.args = (self._cluster.masked(str(event)),)  # Hide passwords.
            raise event
        if isinstance(event, HostLost):  # Move its clients to other servers, or they would keep waiting for it.
            self._contacts = [name for name in self._contacts if name != event.server] or self._contacts
        if isinstance(event, Undone | HostLost):
            self._reconnect(first=0)
        if isinstance(event, Completed):
            event = msgspec.structs.replace(event, error=event.error and self._cluster.masked(event.error))
            self._observe(event.operation, event.outcome, event.error)
        return [event]

    def record(self) -> RuntimeRecord:
        no_kill_reason = omitted_families(self._test, self._cluster).get("kill")
        return RuntimeRecord(
            effects=tuple(msgspec.structs.replace(effect) for effect in self.effects),
            facts=self._facts(),
            warnings=self._warnings(),
            inconclusive_reason=self._inconclusive_reason(),
            caveats=(Caveat("no-kill", f"no kill was tested: {no_kill_reason}"),) if no_kill_reason else (),
            spans=self._recorder.spans,
            servers=self._recorder.record(
                {site.name: self._log_path(site.name) for site in self._sites}, self._end_time
            ),
        )

    def _inconclusive_reason(self) -> InconclusiveReason | None:
        reason = self._comparison_failure or self._injector.inconclusive_reason
        if not self._has_leftover_faults:
            return reason
        return InconclusiveReason(f"{reason.sentence}; {UNRESTORED}" if reason else UNRESTORED)

    def _facts(self) -> tuple[tuple[str, str], ...]:
        facts = [("data", f"{self._data_description}, {'removed' if self._is_data_removed else 'may still be there'}")]
        if self._summary:
            facts.append(("containers", "; ".join(self._summary)))
        if variables := " and ".join(f"SPLITBRAIN_{name.upper()}" for name in secrets_of(self._test.system)):
            facts.append(("password", f"not stored; set {variables} to run the test again"))
        return (*facts, *settings_and_limits(self._system, self._test))

    def _warnings(self) -> tuple[str, ...]:
        injected = {effect.family for effect in self._injector.effects.values()}
        missing_families = " or ".join(family for family in self._families if family not in injected)
        was_too_short = missing_families and self._end_time > self._test.time - SECOND
        unreached = (f"the run was too short to inject {missing_families}: increase --time",) if was_too_short else ()
        return (
            *self._injector.notes,
            *self._injector.restart_warnings,
            *unreached,
            *self._notes,
            *self._recorder.warnings,
        )

    def status(self) -> ServerStatus:
        return ServerStatus(is_settling=bool(self._observers.ongoing_problems(self.now)))

    def findings(self) -> tuple[Finding, ...]:
        """Differences in the run's data between the servers, which are compared only if all have recovered."""
        leaders = [name for name, role in self._observers.roles().items() if role == LEADER]
        for name in leaders:
            if len(leaders) > 1 and (role := self._survey.statuses[name].role) != LEADER:
                self._notes.append(f"the cluster has changed: {name} was a {role}, and is now a second leader")
        if self._observers.ongoing_problems(0):
            return ()
        try:
            sentence = self._client.differences([replace(site, timeout=DATA_TIMEOUT_SECONDS) for site in self._sites])
        except Exception as error:  # The history is complete, and must still be checked.
            self._comparison_failure = InconclusiveReason(
                f"the servers' data could not be compared: {reason_of(error)}"
            )
            return ()
        found = Finding(monitor="convergence", sentence=sentence, node=self._sites[0].name, time=self.now)
        return (found,) if sentence else ()

    def _survey_cluster(self) -> None:
        """Query all servers and proxies, and announce what the run will affect. This changes nothing in the cluster."""
        cluster = self._locator.located()
        self._survey = survey(cluster, self._client, self._prefix, [*missing_programs(cluster, self._test)])

        # Ask the servers whether a kill could destroy data. If so, the default faults omit kills.
        if "kill" in self._families and not self._test.disposable:
            risk = kill_risk(self._survey.cluster, self._client)
            self._cluster = msgspec.structs.replace(self._cluster, kill_risk=risk)
            self._families = families_of(self._test, self._cluster)

        # Clients connect through the cluster's proxies, if it has any.
        self._proxies = proxies_of(self._survey.cluster, self._client, self._locator)
        self._contacts = list(self._proxies or self._client.contacts(self._survey.statuses))
        self._observers = Observers(self._survey.statuses, lambda: self.now, self._recorder.role)
        self._addresses: dict[str, Address] = {}
        self._update_addresses(self._locator.addresses(self._proxies))
        self._summary = summary(cluster, self._survey.statuses, self._addresses, self._families)
        self._notes = list(self._survey.warnings)
        for family, verb in VERBS.items():
            # A remark says how this cluster's command differs from the usual meaning of the fault.
            if family in self._families and verb in cluster.remarks:
                self._notes.append(f"each {family} is {cluster.remarks[verb]}")

        for family, why in omitted_families(self._test, self._cluster).items():
            self._notes.append(f"{family} faults are disabled: {why}")
        if "kill" in self._families and self._cluster.kill_risk and not self._test.disposable:
            self._notes.append(f"a kill may not be safe: {self._cluster.kill_risk.reason}")

        for line in self._summary:
            self._on_progress(f"note: {line}")
        for line in self._notes:
            self._on_progress(f"warning: {line}")

    def _update_addresses(self, addresses: Mapping[str, Address]) -> None:
        """Reach the servers and proxies at these addresses from now on."""

        def sites(names: Iterable[str]) -> list[Site]:
            cluster = msgspec.structs.replace(self._survey.cluster, nodes={name: known[name] for name in names})
            return sites_of(cluster, self._prefix, self._test.timeout / SECOND, self._options)

        known = {**self._survey.cluster.nodes, **addresses}
        if known != self._addresses:
            self._addresses = known
            self._sites = sites(self._survey.cluster.nodes)
            proxy_sites = [sites([name])[0] for name in self._proxies]
            self._by_name = {site.name: site for site in (*self._sites, *proxy_sites)}
            self._observers.update_sites(self._sites)

    def _locate(self) -> None:
        with self._locating, suppress(UsageError):  # the old addresses are the best guess if the engine is silent
            if not self._closed.is_set():
                self._update_addresses(self._locator.addresses(self._proxies))

    def _track_addresses(self) -> None:
        """Look up the addresses again whenever a symptom suggests that a container may have restarted."""
        since = 0
        while not self._closed.wait(LOCATE_INTERVAL_SECONDS):
            if self._observers.was_silent(since) or (self._proxies and self._observers.symptoms(since)):
                since = self.now
                self._locate()

    def _steps(self, unit: Unit) -> list[UndoableCommand]:
        if is_built_in(unit.fault.family, self._cluster):
            return self._links.steps(unit)
        return fault_steps(msgspec.structs.replace(self._survey.cluster, nodes=self._addresses), unit)

    def _set_up(self, site: Site) -> None:
        try:
            self._client.set_up(site)
        except Exception as error:
            if not isinstance(error, TimeoutError):  # After a timeout, the data may yet appear and need cleaning.
                with suppress(Exception):  # it fails for the same reason if nothing was created
                    self._client.remove(site)
                self._undo_log.remove()
            reason = explain_error(self._cluster, error)
            raise UsageError(f"the run's data ({self._data_description}) cannot be created: {reason}") from None

    def _contact(self, client: int) -> Site:
        """The server or proxy to which the client with this number connects first."""
        contacts = self._contacts
        return self._by_name[contacts[client % len(contacts)]]

    def _new_client(self, number: int) -> Client:
        contact = partial(self._contact, number)
        return Client(f"c{number}", self._launcher, WorkerLocation(), contact, self._inbox, self._recorder)

    def _observe(self, operation: int, outcome: Outcome, error: str | None = None) -> None:
        """Pass an operation's outcome to the observers, which treat timeouts, refusals and slowness as symptoms."""
        if operation in self._pending_operations:
            thread, op = self._pending_operations.pop(operation)
            self._observers.record_completion(
                self._recorder.server_of(operation) or self._contact(thread).name, op, outcome, error
            )

    def _reconnect(self, first: int) -> None:
        """Reconnect the clients from number `first` on."""
        self._reconnected_at = self.now
        for client in self._clients[first:]:
            client.reconnect()

    def _restore(self) -> None:
        """Undo the remaining faults and remove the run's data. Add a warning for anything that is left."""
        result = self._guardian.request("restore").result()
        if result is GUARDIAN_EXITED and self._undo_log.directory.exists():
            # The guardian process has died, so do its work in this process.
            result = Guardian(self._undo_log, self._survey.cluster.secrets).restore()
        self._notes += [
            f"the cluster has changed: {change.text}" for change in result.differences if not change.is_fault
        ]
        if result.problems:
            self._notes.append(f"the cluster is not restored: {'; '.join(result.problems)}; run `splitbrain clean`")
            is_disturbed = any(change.is_fault for change in result.differences)
            # The effect of a probed command may be meant to last.
            self._has_leftover_faults = bool(self._undo_log.steps()) or (is_disturbed and self._test.probe is None)
            return

        self._undo_log.remove()
        self._is_data_removed = self._client.removes
        if not self._is_data_removed:
            self._notes.append(
                f"the run's {self._data_description} were not removed, because the client has no remove(site) method"
            )

    def _fetch_logs(self) -> None:
        log_texts = {"command": self._injector.output}
        if "logs" in self._cluster.commands and self._logs is not None and not self._guardian.has_exited:
            run_started_at = time.time() - self.now / SECOND
            futures = {
                n: self._guardian.request("fetch", [log_step(self._cluster, n, run_started_at)])
                for n in self._cluster.nodes
            }
            results = {node: future.result() for node, future in futures.items()}
            log_texts |= {node: result.output for node, result in results.items() if not result.problems}
            if problems := [problem for result in results.values() for problem in result.problems]:
                self._notes.append(f"logs are missing: {problems[0]}")
        for name, text in log_texts.items():
            if text and (path := self._log_path(name)):
                try:
                    path.write_text("".join(f"{printable(line)}\n" for line in text.splitlines()), encoding="utf-8")
                except OSError as error:
                    self._notes.append(f"{path} cannot be written: {error.strerror}")

    def _log_path(self, name: str) -> Path | None:
        return None if self._logs is None else self._logs / f"{quote(name, safe='')}.log"
