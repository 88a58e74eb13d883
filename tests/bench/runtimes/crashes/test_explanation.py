"""Which errors count, on the logs of real frameworks and clients.

In captured_frameworks/, a handler has a `bug` or an `index` error, finds its peer `down`, raises an `other` error, or
gets a request that is `cut` short. In captured_peers/, a thread calls a peer that is `down`, `dies` or is `silent`.
"""

from pathlib import Path

import pytest

from splitbrain.bench.runtimes.crashes.connection_loss import ConnectionLoss
from splitbrain.bench.runtimes.crashes.error_kinds import ErrorKind, kind_of
from splitbrain.bench.runtimes.crashes.explanation import Circumstances, ignore_reason
from splitbrain.bench.runtimes.crashes.report import Report
from splitbrain.bench.runtimes.crashes.scanner import Scanner


def captured(folder: str) -> dict[str, str]:
    return {path.stem: path.read_bytes().decode() for path in sorted(Path(__file__).with_name(folder).iterdir())}


FRAMEWORKS, PEERS, RUNTIMES = map(captured, ("captured_frameworks", "captured_peers", "captured"))
QUIET, DISTURBED = Circumstances(), Circumstances(is_disturbed=True)
REASONS = {
    "bug": {None},
    "index": {None},
    "await": {"maybe-handled"},
    "down": {"connection"},
    "other": {"framework"},
    "cut": {"connection", "framework"},
}


def scan(text: str, size: int = 1 << 20) -> list[Report]:
    scanner, data = Scanner(), text.encode()
    found = [each for start in range(0, len(data), size) for each in scanner.feed(data[start : start + size], int)]
    return [each.report for each in (*found, *scanner.finish(int))]


@pytest.mark.parametrize("name", FRAMEWORKS)
def test_only_a_programming_error_in_a_framework_counts(name):
    [report] = scan(f"starting\n{FRAMEWORKS[name]}still serving\n")
    assert ignore_reason(report, QUIET) in REASONS[name.rpartition("-")[2]]


@pytest.mark.parametrize("name", [name for name in FRAMEWORKS if name.endswith("-bug")])
def test_a_frameworks_bug_names_its_function_and_counts_during_faults(name):
    [report] = scan(FRAMEWORKS[name])
    assert ignore_reason(report, DISTURBED) is None
    if name != "gorilla1.5-bug":  # It logs no stack trace by default.
        assert (report.culprit.file[:4], report.culprit.function.removeprefix("main.")) == ("app.", "quota")


@pytest.mark.parametrize("size", [13, 1000])
def test_the_size_of_reads_and_other_reports_do_not_matter(size):
    assert scan("".join(FRAMEWORKS.values()), size) == [each for text in FRAMEWORKS.values() for each in scan(text)]


@pytest.mark.parametrize("name", FRAMEWORKS)
def test_a_quoted_value_is_no_report(name):
    text = FRAMEWORKS[name]
    quoted_lines = "".join(f"SET note='{line}'\n" for line in text.split("\n"))
    assert scan(f"SET note={text!r}\n{quoted_lines}") == []


@pytest.mark.parametrize("name", PEERS)
def test_a_lost_peer_is_a_connection_error(name):
    assert [ignore_reason(report, QUIET) for report in scan(PEERS[name])] == ["connection"]


def test_another_grpc_status_counts():
    [report] = scan(PEERS["grpcio-down"].replace("StatusCode.UNAVAILABLE", "StatusCode.UNIMPLEMENTED"))
    assert ignore_reason(report, DISTURBED) is None


@pytest.mark.parametrize(("statement", "reason"), [("link.recv(1)", "connection"), ("raise TimeoutError", None)])
def test_a_timeout_needs_a_fault_only_if_the_program_raises_it(statement, reason):
    frame = f'  File "/src/app.py", line 4, in wait\n    {statement}'
    [report] = scan(f"Exception in thread a:\nTraceback (most recent call last):\n{frame}\nTimeoutError\n")
    assert ignore_reason(report, QUIET) == reason


def test_a_handled_exception_after_a_response_with_status_500_is_no_report():
    assert scan(FRAMEWORKS["django5.2-bug"].replace("Traceback", "no quota, using the default\nTraceback")) == []


def test_the_stack_trace_of_an_exiting_node_process_is_left_to_its_exit():
    assert scan(f"{FRAMEWORKS['express5.3-bug']}\nNode.js v20.20.2\n") == []


@pytest.mark.parametrize(
    ("error", "code", "kind"),
    [
        ("redis.exceptions.ConnectionError: Error while reading from socket", "", ErrorKind.CONNECTION),
        ("psycopg.OperationalError: consuming input failed: server closed the connection", "", ErrorKind.CONNECTION),
        ("asyncio.exceptions.IncompleteReadError: 0 bytes read on a total of 4", "", ErrorKind.CONNECTION),
        ("OSError: [Errno 28] No space left on device", "", ErrorKind.DISK),
        ("RuntimeError: cannot schedule new futures after shutdown", "", ErrorKind.SHUTDOWN),
        ("TimeoutError: timed out", "", ErrorKind.SOCKET_TIMEOUT),
        ("asyncio.exceptions.CancelledError", 'File "/lib/asyncio/streams.py"', ErrorKind.SOCKET_TIMEOUT),
        ("asyncio.exceptions.CancelledError", "await queue.get()", ErrorKind.CANCELLATION),
        ("KeyboardInterrupt", "", ErrorKind.SHUTDOWN),
        ("OSError: [Errno 9] Bad file descriptor", "listener.accept()", ErrorKind.CONNECTION),
        ("OSError: [Errno 9] Bad file descriptor", "reporter.send_report()", ErrorKind.STALLED_CALL),
        ("OSError: [Errno 9] Bad file descriptor", "os.fsync(journal)", ErrorKind.OTHER),
        ("EOFError: Ran out of input", "pickle.load(stream)", ErrorKind.END_OF_INPUT),
        ("EOFError: Ran out of input", "pickle.load(open('snapshot', 'rb'))", ErrorKind.OTHER),
        ("JSONDecodeError: Unterminated string (char 5)", "json.load(file)", ErrorKind.TORN_JSON_FILE),
        ("JSONDecodeError: Unterminated string (char 5)", "json.load(self.rfile)", ErrorKind.TRUNCATED_INPUT),
        ("FileNotFoundError: [Errno 2] No such file or directory: 'log'", "", ErrorKind.OTHER),
        ("tarfile.ReadError: bad checksum", "", ErrorKind.OTHER),
        ("KeyError: 'connection reset'", "", ErrorKind.PROGRAMMING),
        ("reading the request: EOF", "", ErrorKind.END_OF_INPUT),
        ("reading the request: unexpected EOF", "", ErrorKind.TRUNCATED_INPUT),
        ("wal corrupt: EOF before the commit index", "", ErrorKind.OTHER),
        ("AttributeError: 'ConnectionError' object has no attribute 'peer'", "", ErrorKind.PROGRAMMING),
        ('java.lang.NullPointerException: Cannot invoke "java.net.Socket.close()"', "", ErrorKind.PROGRAMMING),
        ('java.lang.NullPointerException: "java.io.BufferedReader.readLine()" is null', "", ErrorKind.CONNECTION),
    ],
)
def test_kinds_of_errors(error, code, kind):
    assert kind_of(error, error_class=error.partition(":")[0], code=code) is kind


@pytest.mark.parametrize(
    ("kind", "circumstances", "is_ignored"),
    [
        (ErrorKind.END_OF_INPUT, QUIET, True),
        (ErrorKind.END_OF_INPUT, DISTURBED._replace(connection_loss=ConnectionLoss.EARLIER), False),
        (ErrorKind.END_OF_INPUT, Circumstances(connection_loss=ConnectionLoss.CURRENT), True),
        (ErrorKind.TRUNCATED_INPUT, Circumstances(connection_loss=ConnectionLoss.CURRENT), False),
        (ErrorKind.TRUNCATED_INPUT, DISTURBED, True),
        (ErrorKind.TRUNCATED_INPUT, DISTURBED._replace(connection_loss=ConnectionLoss.NONE), False),
        (ErrorKind.STALLED_CALL, QUIET, False),
        (ErrorKind.STALLED_CALL, DISTURBED._replace(connection_loss=ConnectionLoss.NONE), True),
        (ErrorKind.TORN_JSON_FILE, DISTURBED, False),
        (ErrorKind.OTHER, DISTURBED, False),
    ],
)
def test_an_ambiguous_error_needs_a_connection_that_can_have_broken(kind, circumstances, is_ignored):
    report = Report("uncaught exception", "error", error_kind=kind)
    assert ignore_reason(report, circumstances) == ("ambiguous" if is_ignored else None)


@pytest.mark.parametrize(
    ("kind", "cause", "reason"),
    [
        (ErrorKind.CONNECTION, {"connection_loss": ConnectionLoss.EARLIER}, "connection"),
        (ErrorKind.CONNECTION, {"is_disturbed": True}, "connection"),
        (ErrorKind.DISK, {"has_any_disk_errors": True}, "disk"),
        (ErrorKind.SHUTDOWN, {"may_exit": True}, "shutdown"),
    ],
)
def test_in_the_simulator_the_cause_that_an_error_names_must_have_occurred(kind, cause, reason):
    report = Report("uncaught exception", "error", error_kind=kind)
    simulated = Circumstances(connection_loss=ConnectionLoss.NONE)
    reasons = [ignore_reason(report, each) for each in (simulated, simulated._replace(**cause), QUIET)]
    assert reasons == [None, reason, reason]


@pytest.mark.parametrize(
    ("text", "reason"),
    [("free(): double free detected in tcache 2\n", "disk"), (RUNTIMES["python3.11-thread"], None)],
    ids=["abort", "exception"],
)
def test_disk_errors_explain_only_an_abort(text, reason):
    assert [ignore_reason(report, Circumstances(has_disk_errors=True)) for report in scan(text)] == [reason]
