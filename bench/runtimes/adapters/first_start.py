"""Kills and restarts an application's job or server during its first start, for example in a migration.

Suppose that a migration creates a table, and then records its version in a second transaction. A fault whose trigger
has `n=1` kills it after the first write has committed, before it gets the response. The next attempt must cope with the
existing table. `n` counts distinct request types (`response.kind`), not single requests.

A database that is only initializing its files is never killed, because the official images do not survive that.
"""

from collections.abc import Callable, Iterable, Mapping
from pathlib import Path

from splitbrain.nemesis.cluster.request_kinds import InFlightMessage
from splitbrain.nemesis.fault import Fault, Trigger, Unit

from ..tracer.interceptor import Call
from .application_contract import JOB_FILE
from .traced_server import TracedServer


class FirstStartKiller:
    """Injects the kills, and logs them in `kills`.

    `servers` are the candidates, and `restart` kills and restarts one. `is_job` tells whether a request came from a
    one-time job instead of a server.
    """

    def __init__(
        self,
        faults: Iterable[Fault],
        servers: Mapping[str, TracedServer],
        is_job: Callable[[Call], bool],
        workspace: Path,
        restart: Callable[[str], object],
    ) -> None:
        self.kills: list[Unit] = []
        self._fault_by_write_number = {
            fault.at.n: fault for fault in faults if isinstance(fault.at, Trigger) and fault.in_first_start
        }
        self._servers = servers
        self._is_job = is_job
        self._restart = restart
        self._job_file = workspace / JOB_FILE
        self._writes: set[str] = set()
        """The kinds of write seen so far. Each counts once, so that the next kill skips steps that every start repeats.
        """

    def interrupts(self, call: Call, response: InFlightMessage) -> bool:
        """Kill the caller if a fault is planned for the write that this response confirms. Return True if so."""
        is_new_write = response.commits and response.kind not in self._writes
        if not is_new_write or not (victim := self._victim(call)):
            return False
        self._writes.add(response.kind)
        if (fault := self._fault_by_write_number.get(len(self._writes))) is None:
            return False
        self.kills.append(Unit(fault=fault, nodes=(victim,), writes=f"in its first start, after {response.kind}"))
        if self._is_job(call):
            self._job_file.unlink()  # The worker that runs the job kills it when this file disappears.
        else:
            self._restart(victim)
        return True

    def _victim(self, call: Call) -> str:
        """Return the job or server to kill, or "". A ready server is spared, because others need it to start."""
        if self._is_job(call):
            return self._job_file.read_text() if self._job_file.exists() else ""
        server = self._servers.get(call.caller)
        # `caller` sent the request and `callee` received it. A server's requests to itself do not count.
        return server.name if server and not server.ready and call.callee != call.caller else ""
