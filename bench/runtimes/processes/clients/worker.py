"""Runs database drivers in *worker* processes, so that each can have its own network and can be killed if it hangs.

One launcher process (`launch`) loads the adapter, and forks a worker for each client. It starts no thread and never
connects, so it is safe to fork. A worker first enters its client's network, so that every socket of the driver is in
there. It then handles requests (`serve`) from "the bench", Splitbrain's main process, on a pipe called `line`:

    request             reply
    OperationRequest    OperationResponse, possibly after the notices `Sending` and `ProgramExited`
    Call                the result of an adapter function such as `ready`
    Cancel              `Idle`, if the worker can be reused after its operation has timed out

An unexpected error is returned as `Raised`. `Cancel` is only for *traced* workers, which run in simulated mode.
"""

import gc
import os
import pickle
import select
import signal
import socket
import sys
import time
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from dataclasses import replace
from errno import ETIMEDOUT
from functools import lru_cache
from multiprocessing.connection import Connection as Line
from typing import Any, Final, NamedTuple

from tblib import Traceback

from splitbrain.errors import BenchError, ContractError, SplitbrainError
from splitbrain.histories.event import DirectInvocation, Invocation, with_pause
from splitbrain.histories.operation import Outcome, Value
from splitbrain.support.standard_output import ignore_output_errors
from splitbrain.systems import database as databases
from splitbrain.systems.database import Adapter, Site
from splitbrain.systems.stores.exchange import Exchange
lazy from splitbrain.systems.running.settings import tls_context

from ..networks.namespaces import enter
from ..workspace import die_with
from .abandonment import has_leftovers, interrupt, on_interrupt
from .openssl import draw_from_kernel
from .pipe import LineReader
from .session import Connector, ProgramExited, Session
lazy from ..shims.interceptor import intercept_own_connects

EXIT_GRACE_SECONDS: Final = 0.5
"""Seconds that workers have to close their connections at the end of a run."""


class WorkerCode(NamedTuple):
    """`connector` opens connections, and `database` has the other adapter methods. Usually they are one object."""

    connector: Connector
    database: Adapter


class WorkerLocation(NamedTuple):
    """The network that a worker must enter. With the defaults, it stays in the machine's own."""

    namespaces: Sequence[str] = ()
    """The files of its namespaces."""
    interceptor: str = ""
    """The socket of the interceptor that routes its connections."""
    address: str = ""
    """Its address under the tracer."""


type OperationRequest = tuple[tuple[Any, ...], Site | None, bool, bool]
"""An operation request: the `Invocation` fields, the site if it has changed, whether to reconnect, and whether it is
direct.

Requests and responses are plain tuples, because pickling a class takes longer than pickling all their values.
"""
type OperationResponse = tuple[Outcome, Value, str | None, str, tuple[int, int], tuple[Exchange, ...], bool]
"""(outcome, output, error, server name, (start time, end time), raw exchanges of a `store()` client, is aborted)"""


class Call(NamedTuple):
    """Asks a worker for `function(database, *sites)`. An argument may also be a list of sites."""

    function: Callable[..., Any]
    sites: Sequence[Any]


class Sending(NamedTuple):
    """The open operation goes to another server than the last one did."""

    server: str


class Cancel(NamedTuple):
    """The bench waits no longer for the open operation, and asks the worker to drop its connection."""


class Idle(NamedTuple):
    """The reply to `Cancel` if nothing of the operation is left in the worker. Otherwise there is no reply."""


class Interrupt(NamedTuple):
    """Asks the launcher to wake the worker with this number, which has been sent `Cancel`."""

    worker: int


class Raised(NamedTuple):
    """An error of the adapter, and its traceback."""

    error: BaseException
    trace: Traceback


def main() -> None:
    """Serve the bench on the two inherited sockets."""
    ignore_output_errors(masks_secrets=True)
    launch(int(sys.argv[1]), int(sys.argv[2]))


def call_bench() -> None:
    """The entry point in simulated mode. No sockets are inherited there, so connect to the path in `sys.argv[1]`."""
    ends = [socket.socket(socket.AF_UNIX), socket.socket(socket.AF_UNIX)]
    for end in ends:
        end.connect(sys.argv[1])
    launch(*(end.detach() for end in ends))


def launch(requests: int, lines: int) -> None:
    """Run the launcher: serve the socket `requests` until it closes. Workers' pipes arrive on the socket `lines`.

    A request is a function that returns the adapter, the number of a worker to kill, an `Interrupt`, or the pair
    (number, location) of a worker to start.
    """
    control = Line(requests)
    workers: dict[int, int] = {}  # pids by worker number
    with suppress(EOFError, ConnectionError), socket.socket(fileno=lines) as descriptors:
        while True:
            data = control.recv_bytes()
            try:
                request = pickle.loads(data)
                if callable(request):
                    adapter = request()
                    gc.freeze()  # A collection before this would leave gaps in pages that each worker then copies.
                    gc.collect()  # so that workers collect at the same moments, however the modules were found
                    gc.enable()  # A traced launcher starts with the collector disabled.
                    control.send("")  # No error.
            except Exception as error:
                control.send(f"{type(error).__name__}: {error}")
                continue
            if isinstance(request, int):
                _kill(workers.pop(request))
            elif isinstance(request, Interrupt):
                interrupt(workers[request.worker])
            elif isinstance(request, tuple):
                number, location = request
                _, received_fds, _, _ = socket.recv_fds(descriptors, 1, 1)
                with Line(received_fds[0]) as line:
                    workers[number] = _fork(adapter, location, line, (control, descriptors))
    _end_workers(workers.values())


def serve(
    adapter: WorkerCode, line: Line, opened: Callable[[Session], None] = lambda _: None, *, is_traced: bool = False
) -> None:
    """Run a worker: serve operations and calls until the pipe closes. `opened` receives the session."""
    reported_server = ""
    incoming = select.poll()
    reader = LineReader(line.fileno())
    incoming.register(line, select.POLLIN)

    def sends_to(server: str) -> None:
        # Called just before the driver sends. Input now means that the operation was cancelled, or the pipe closed.
        if incoming.poll(0) or reader.unread:
            raise EOFError
        if server != reported_server:
            line.send(Sending(server))

    session = Session(*adapter, sends_to)
    opened(session)
    if is_traced:
        _allow_interrupts(line, reader, session)
    unpickled = lru_cache(2)(pickle.loads)  # The calls of `ready` and `role` come again and again.
    with suppress(EOFError, OSError):
        while True:
            request = unpickled(reader.next())
            try:
                if isinstance(request, Call):
                    data = pickle.dumps(_call(adapter.database, request))
                elif isinstance(request, Cancel):
                    session.disconnect()
                    # A thread, child or socket remains. Without a reply, the bench replaces this worker.
                    if has_leftovers(line.fileno()):
                        continue
                    data = pickle.dumps(Idle())
                    reported_server = ""
                else:
                    data = _pickled_response(session, request)
                    reported_server = session.server
                    if session.client_exit:
                        line.send(ProgramExited(session.client_exit))
            except BaseException as error:
                data = _pickled_error(error)
            line.send_bytes(data)
    with suppress(Exception):
        session.disconnect()


def execute_request(request: OperationRequest, session: Session) -> OperationResponse:
    """Execute the requested operation, and return its response."""
    (operation, process, f, key, op_input, time, node, *pause), site, renew, is_direct = request  # An optional pause.
    op_class = DirectInvocation if is_direct else Invocation
    op = op_class(operation=operation, process=process, f=f, key=key, input=op_input, time=time, node=node)
    if site is not None:
        session.site = _unpacked(site)
    if renew:
        session.renew()
    outcome, output, error = session.execute(with_pause(op, *pause))
    return outcome, output, error, session.server, session.span, session.exchanges, session.has_aborted


def enter_network(location: WorkerLocation) -> None:
    """Enter the worker's network. With namespaces, this must be the only thread. Raises BenchError on failure."""
    try:
        enter(location.namespaces)
        if location.address:
            _ask_tracer_to_move(location.address)
            draw_from_kernel()  # Makes OpenSSL's random numbers deterministic.
        if location.interceptor:
            intercept_own_connects(location.interceptor)
    except OSError as error:
        raise BenchError(f"a client cannot enter its network: {error.strerror}") from None


def _ask_tracer_to_move(address: str) -> None:
    """Ask the tracer for this address by either of two calls. Docker blocks the first before the tracer sees it."""
    try:
        socket.sethostname(address)
    except PermissionError:
        os.chdir(f"/sys/hosts/{address}")


def reply_with_error(line: Line, error: BaseException) -> None:
    """Reply to the first request with this error."""
    with suppress(EOFError, OSError):
        line.recv_bytes()
        line.send_bytes(_pickled_error(error))
        line.recv_bytes()


def dial(address: str, port: int, timeout: float) -> socket.socket:
    """Connect from where this worker is. The error names the address and the port."""
    try:
        return databases.dial(address, port, timeout)
    except OSError as error:
        raise type(error)(error.errno or ETIMEDOUT, error.strerror or str(error), f"{address}:{port}") from None


def packed(site: Site) -> Site:
    """The site in a form that can be sent to a worker."""
    return replace(site, dial=dial, tls=None, options=dict(site.options), settings=dict(site.settings))


def _unpacked(site: Site) -> Site:
    """Rebuild the TLS context, which `packed` drops because it cannot be pickled."""
    if site.settings.get("tls", "off") == "off":
        return site
    return replace(site, tls=tls_context(site.settings))


def _fork(
    adapter: WorkerCode, location: WorkerLocation, line: Line, launcher_sockets: Iterable[Line | socket.socket]
) -> int:
    launcher_pid = os.getpid()
    if pid := os.fork():
        return pid
    try:
        for inherited in launcher_sockets:
            inherited.close()
        os.set_inheritable(line.fileno(), False)
        os.setpgid(0, 0)
        enter_network(location)
        die_with(launcher_pid)  # after the move, because new credentials cancel it
        serve(adapter, line, is_traced=bool(location.address))
    except BenchError as error:
        reply_with_error(line, error)
    finally:
        os._exit(0)


def _allow_interrupts(line: Line, reader: LineReader, session: Session) -> None:
    def is_cancelled() -> bool:
        # Input during an operation means that the bench has given it up.
        if not (session.is_busy and (line.poll() or reader.unread)):
            return False
        if session.reconnects:  # Its driver would send the operation again.
            os._exit(0)
        return True

    on_interrupt(line.fileno(), is_cancelled)


def _kill(pid: int) -> None:
    """Kill a worker and its process group. It has not been reaped yet, so its pid cannot have been reused."""
    os.kill(pid, signal.SIGKILL)
    with suppress(ProcessLookupError, PermissionError):
        os.killpg(pid, signal.SIGKILL)
    os.waitpid(pid, 0)


def _end_workers(workers: Iterable[int]) -> None:
    end = time.monotonic() + EXIT_GRACE_SECONDS
    for pid in workers:
        while sys.platform == "linux" and time.monotonic() < end:
            if os.waitid(os.P_PID, pid, os.WEXITED | os.WNOHANG | os.WNOWAIT):
                break
            time.sleep(0.002)
        _kill(pid)


def _pickled_response(session: Session, request: OperationRequest) -> bytes:
    response = execute_request(request, session)
    try:
        return pickle.dumps(response)
    except Exception:
        _, _, f, *_, node = request[0]
        problem = f"client {node} returned {response[1]!r:.80} for {f}"
        raise ContractError(f"{problem}: return None, a number, a string, or a list or dictionary of these") from None


def _call(database: Adapter, call: Call) -> Any:
    sites = ([*map(_unpacked, site)] if isinstance(site, list) else _unpacked(site) for site in call.sites)
    try:
        return call.function(database, *sites)
    except Exception as error:
        raise database.translated(error).with_traceback(error.__traceback__) from None
    except BaseException as error:  # Such as SystemExit, which would end a thread of the bench without a word.
        raise RuntimeError(f"the adapter raised {error!r}").with_traceback(error.__traceback__) from None


def _pickled_error(error: BaseException) -> bytes:
    """Pickle an error with its traceback. Use a base class for the many driver errors that do not survive pickling."""
    trace = Traceback(error.__traceback__)
    try:
        data = pickle.dumps(Raised(error, trace))
        if type(pickle.loads(data).error) is type(error):
            return data
    except Exception:
        pass
    bases = (databases.Refused, databases.Unknown, OSError, SplitbrainError)
    base = next((kind for kind in bases if isinstance(error, kind)), None)
    return pickle.dumps(Raised(base(str(error)) if base else RuntimeError(f"{type(error).__name__}: {error}"), trace))
