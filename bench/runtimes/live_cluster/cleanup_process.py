"""The *guardian*: a process that runs a run's fault commands, and restores the cluster however Splitbrain exits.

    python -m splitbrain.bench.runtimes.live_cluster.cleanup_process ID

It reads JSON Lines from Splitbrain: first the passwords, then requests. A *step* is a command with its undo command. A
run that pauses db1 once sends these requests:

    begin     write the step to the undo log on disk, then run `docker pause db1`
    undo      run `docker unpause db1`
    settle    db1 responds again, so remove the step from the log
    restore   undo any steps that are still in the log, and remove the run's data

If the input ends without `restore`, the guardian restores the cluster anyway. If the guardian is killed too,
`splitbrain clean` uses the same class. Stored commands and output are *masked*: passwords appear as `{password}`.
"""

import os
import signal
import sys
import threading
import time
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from ipaddress import ip_address
from itertools import cycle
from math import inf
from typing import IO, Final, Literal

import msgspec

from splitbrain.errors import UsageError
from splitbrain.systems.cluster import RunningCluster
from splitbrain.systems.database import Site
from splitbrain.systems.running.clients import client_of, sites_of
from splitbrain.systems.running.engine import format_command

from .containers.differences import Difference
from .containers.locator import Locator
from .containers.snapshot import Inspector
from .contexts import with_pinned_contexts
from .observers import reason_of
from .shell import Result, execute
from .undo_log import UndoableCommand, UndoLog

COMMAND_TIMEOUT_SECONDS: Final = 120.0
"""Seconds that a command of a cluster file may take."""
GRACE_SECONDS: Final = 2.0
"""Seconds that a fault command may keep running after the run has ended, before it is stopped and undone."""
RECOVERY_TIMEOUT_SECONDS: Final = 20.0
"""Seconds that servers have to come back after the last undo, and then to remove the run's data."""
RESPONSE_TIMEOUT_SECONDS: Final = 5.0
SETTLE_SECONDS: Final = 1.0
"""Seconds to wait before removing the run's data, so that requests delayed by a fault can complete."""

type Verb = Literal["begin", "undo", "settle", "fetch", "restore"]


class Request(msgspec.Struct, frozen=True):
    """A call of the guardian's method `verb`. The response is the pair (`number`, result)."""

    number: int
    verb: Verb
    steps: tuple[UndoableCommand, ...]


class Guardian:
    """Runs and undoes steps: concurrently across nodes, and sequentially for each node."""

    def __init__(self, undo_log: UndoLog, secrets: Mapping[str, str]) -> None:
        self._undo_log = undo_log
        self._run = run = undo_log.run()
        self._cluster = msgspec.structs.replace(run.cluster, settings={**run.cluster.settings, **secrets})
        self._missing_secrets = [name for name in run.secrets if name not in secrets]
        variables = {**os.environ, **run.environment}  # None marks a variable that was unset during the run.
        self._environment = {name: value for name, value in variables.items() if value is not None}
        # "" is the node of the command of `splitbrain probe`, whose targets are unknown.
        self._node_locks = {node: threading.Lock() for node in ("", *run.cluster.nodes)}
        self._inspector = Inspector(self._cluster, self._environment)
        self._undone: set[UndoableCommand] = set()  # The steps whose undo command has succeeded.
        self._restore_started_at = inf

    @property
    def ended(self) -> bool:
        """Whether `restore` was called. No fault begins after that."""
        return self._restore_started_at < inf

    def begin(self, steps: Sequence[UndoableCommand]) -> Result:
        """Record each step in the undo log if it has an undo command, then run it."""
        return self._run_per_node(self._begin, steps)

    def undo(self, steps: Sequence[UndoableCommand]) -> Result:
        """Undo the steps that are in the undo log, including failed ones, which may still have taken effect."""
        if steps and (problem := self._inspector.engine_mismatch()):
            return Result((self._cluster.masked(problem),))

        # Docker gives a starting container the first free address. To keep containers from swapping addresses, undo
        # kills and pauses (`silences`) one at a time, lowest address first.
        sequential = sorted((step for step in steps if step.silences and self._address(step)), key=self._address)
        concurrent = [step for step in reversed(steps) if step not in sequential]
        results = [self._run_per_node(self._undo, concurrent)]
        results += [self._run_per_node(self._undo, [step]) for step in sequential]
        return _merge_results(results)

    def settle(self, steps: Sequence[UndoableCommand]) -> Result:
        """Remove these steps from the undo log, because their nodes respond again.

        If a step's undo failed, its container must be running too: the command may have hit one that clients cannot
        see.
        """
        for step in steps:
            if step in self._undone or not self._inspector.may_be_stopped(step.node):
                self._undo_log.mark_undone(step)
        return Result()

    def fetch(self, steps: Sequence[UndoableCommand]) -> Result:
        """Run commands that change nothing."""
        return self._run_per_node(
            lambda step: self._execute(step, step.command, lambda seconds: seconds > RECOVERY_TIMEOUT_SECONDS), steps
        )

    def restore(self, _: Sequence[UndoableCommand] = ()) -> Result:
        """Undo all faults, remove the run's data, and compare the containers with their initial state.

        The undo log is kept after a problem, for a retry, and after a difference, until it has been reported.
        """
        self._restore_started_at = time.monotonic()
        had_active_fault = any(lock.locked() for lock in self._node_locks.values()) or bool(self._undo_log.steps())

        # Wait for running commands: those of this process, then any that a killed guardian left behind.
        for lock in self._node_locks.values():
            with lock:
                pass
        if not self._undo_log.directory.exists():  # Nothing is left to restore.
            return Result()
        if self._retry(self._require_no_command):  # A non-empty result means that the wait timed out.
            return Result(("a fault command is still running and cannot be undone until it finishes",))

        # Undo the faults, unless `docker` now reaches a different daemon. Then remove the data.
        if problem := self._inspector.engine_mismatch():
            return Result((self._cluster.masked(problem),))

        undo_problems = self.undo(self._undo_log.steps()).problems
        if self._missing_secrets:
            self.settle(list(self._undone))
            variables = " and ".join(f"SPLITBRAIN_{name.upper()}" for name in self._missing_secrets)
            return Result((*undo_problems, f"the run's data cannot be removed without the password: set {variables}"))
        return self._clean_up_and_verify(undo_problems, had_active_fault)

    def _clean_up_and_verify(self, undo_problems: Sequence[str], had_active_fault: bool) -> Result:
        """Remove the run's data and compare the containers. `undo_problems` count only if a step is still logged."""
        problems: list[str] = []
        differences: tuple[Difference, ...] = ()
        try:
            with closing(Locator(self._cluster, self._environment)) as locator:
                problems += self._remove_data(locator.located(), had_active_fault)
            differences = self._inspector.differences(self._run.before, self._recovery_timeout_seconds)
        except UsageError as error:
            problems.append(str(error))
        problems += [difference.text for difference in differences if difference.is_fault]
        if remaining_steps := ", ".join(step.name for step in self._undo_log.steps()):
            problems = [f"not undone: {remaining_steps}", *undo_problems, *problems]
        elif not problems and not differences:
            self._undo_log.remove()
        return Result(tuple(map(self._cluster.masked, problems)), differences=differences)

    @property
    def _recovery_timeout_seconds(self) -> float:
        return min(RECOVERY_TIMEOUT_SECONDS, self._cluster.recovery_time / 1e9)

    def _require_no_command(self) -> None:
        """Raise if a killed guardian's command is still running, because its fault could begin after the undo."""
        with self._undo_log.locked("commands", wait=False):
            pass

    def _address(self, step: UndoableCommand) -> int:
        """The first address that the container of the step's node had at the start, as a number; 0 if none is known."""
        state = self._run.before.states.get(step.node)
        with suppress(ValueError):
            return int(ip_address(state.addresses[0])) if state and state.addresses else 0
        return 0

    def _run_per_node(self, run_step: Callable[[UndoableCommand], Result], steps: Sequence[UndoableCommand]) -> Result:
        def run_steps_of(node: str) -> Result:
            with self._node_locks[node]:
                return _merge_results([run_step(step) for step in steps if step.node == node])

        nodes = dict.fromkeys(step.node for step in steps)
        with ThreadPoolExecutor(len(self._node_locks)) as pool:
            return _merge_results(list(pool.map(run_steps_of, nodes)))

    def _begin(self, step: UndoableCommand) -> Result:
        def too_long(seconds: float) -> bool:
            # The timeout does not apply to a probe's command, which has no node.
            if step.node and seconds > COMMAND_TIMEOUT_SECONDS:
                return True
            # After the run, stop a command only if it can be undone. Otherwise it may still repair its own fault.
            return bool(step.undo) and time.monotonic() > self._restore_started_at + GRACE_SECONDS

        if self.ended:
            return Result()
        if step.undo:
            self._undo_log.add(step)
        with self._undo_log.lock_of_commands() as lock:
            return self._execute(step, step.command, too_long, lock if step.node else None)

    def _undo(self, step: UndoableCommand) -> Result:
        # During the run, a successful undo may be repeated, because its command can take effect late.
        if (self.ended and step in self._undone) or step not in self._undo_log.steps():
            return Result()
        # Without the closing brace, this matches both `{password}` and `{password:url}`.
        if any(f"{{{name}" in word for name in self._missing_secrets for word in step.undo):
            return Result((f"{format_command(step.undo)} needs the password",))
        result = self._execute(step, step.undo, lambda seconds: seconds > COMMAND_TIMEOUT_SECONDS)
        if not result.problems:
            self._undone.add(step)
            if not step.silences:  # A kill or a pause stays in the log until `settle`.
                self._undo_log.mark_undone(step)
        return result

    def _execute(
        self,
        step: UndoableCommand,
        command: Sequence[str],
        should_abort: Callable[[float], bool],
        lock: IO[str] | None = None,
    ) -> Result:
        words = [self._cluster.unmasked(word) for word in command]
        environment = with_pinned_contexts(self._environment, self._run.contexts, self._undo_log.directory)
        failure, output = execute(words, step.directory, environment, should_abort, lock)
        output = self._cluster.masked(output)
        if not failure:
            return Result((), output)

        problem = f"{format_command(command)} {failure}"
        if last_output := " ".join(output[-400:].split()):
            problem += f": {last_output}"
        return Result((problem,), output)

    def _remove_data(self, cluster: RunningCluster, had_active_fault: bool) -> tuple[str, ...]:
        """Remove the run's data, and return any problems. An unrecovered server is one: it may apply a write later."""
        client = client_of(cluster)
        sites = sites_of(cluster, self._run.prefix, RESPONSE_TIMEOUT_SECONDS, {}, self._undo_log.keys())

        def wait_for(site: Site) -> str:
            def require_recovered() -> None:
                with closing(client.watch(site)) as statuses:
                    status = next(statuses)
                self.settle([step for step in self._undo_log.steps() if step.silences and step.node == site.name])
                if status.trouble:  # The server's own complaint, such as "had no leader".
                    raise ConnectionError(f"it {status.trouble}")

            error = self._retry(require_recovered)
            return error and f"{site.name} has not recovered: {error}"

        with ThreadPoolExecutor(len(sites)) as pool:
            recovery_problems = list(pool.map(wait_for, sites))
        if had_active_fault:
            time.sleep(SETTLE_SECONDS)

        # Try the recovered servers in turn, until one has removed the data.
        recovered = [site for site, problem in zip(sites, recovery_problems, strict=True) if not problem]
        round_robin = cycle(recovered)
        error = self._retry(lambda: client.remove(next(round_robin))) if recovered else "no server has recovered"
        data = client.data.format(prefix=self._run.prefix)
        problems = [problem for problem in recovery_problems if problem]
        if error:
            problems.append(f"the run's data ({data}) could not be removed: {error}")
        return tuple(problems)

    def _retry(self, act: Callable[[], None]) -> str:
        """Retry `act` until it succeeds or the time limit expires. Return the last error, or "" on success."""
        end = time.monotonic() + self._recovery_timeout_seconds
        while True:
            try:
                act()
                return ""
            except Exception as error:  # the client may be the user's
                if time.monotonic() > end:
                    return reason_of(error)
            time.sleep(0.2)


def _merge_results(results: Sequence[Result]) -> Result:
    problems = tuple(problem for result in results for problem in result.problems)
    return Result(problems, "".join(result.output for result in results))


def main() -> None:
    """Serve requests until Splitbrain closes the input, and then make sure that the cluster is restored."""
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda number, frame: None)  # not SIG_IGN, which commands would inherit
    responses = os.fdopen(os.dup(1), "wb")
    write_lock = threading.Lock()
    os.dup2(2, 1)  # Send stdout to stderr, so that a print in the user's client cannot corrupt the responses.

    def serve(request: Request) -> None:
        try:
            result = getattr(guardian, request.verb)(request.steps)
        except Exception as error:
            result = Result((f"the cleanup process could not {request.verb}: {error}",))
        with write_lock, suppress(OSError):  # Splitbrain has exited.
            responses.write(msgspec.json.encode((request.number, result)) + b"\n")
            responses.flush()

    undo_log = UndoLog(sys.argv[1])
    with undo_log.locked("guardian"):
        guardian = Guardian(undo_log, msgspec.json.decode(sys.stdin.buffer.readline(), type=dict[str, str]))
        with ThreadPoolExecutor(64) as pool:
            restoring = False
            with suppress(msgspec.DecodeError):  # Splitbrain was killed in the middle of a line.
                for line in sys.stdin.buffer:
                    request = msgspec.json.decode(line, type=Request)
                    restoring |= request.verb == "restore"
                    pool.submit(serve, request)
            if not restoring:
                guardian.restore()


if __name__ == "__main__":
    main()
