"""When logged reports become events, and with which time and explanation."""

from dataclasses import dataclass
from pathlib import Path
from types import SimpleNamespace

import pytest

from splitbrain import Adapter, Http, UsageError, external, store
from splitbrain.bench.runtimes.actions import Crashed
from splitbrain.bench.runtimes.adapters.watched_logs import _patterns_of
from splitbrain.bench.runtimes.crashes.connection_loss import ConnectionLoss
from splitbrain.bench.runtimes.crashes.ignored_errors import MAX_REPORTS
from splitbrain.bench.runtimes.crashes.watcher import SETTLE_NS, LogWatcher
from splitbrain.bench.runtimes.runtime import RuntimeRecord
from splitbrain.nemesis.fault import Effect
from splitbrain.systems.framework import Framework
from splitbrain.systems.log_patterns import log_patterns, patterns_in_options

CAPTURED = Path(__file__).with_name("captured")
THREAD, RESET, MAIN, PANIC = (
    (CAPTURED / f"{name}.txt").read_text()
    for name in ("python3.11-thread", "python3.11-reset", "java17-main", "go1.19-panic")
)


@dataclass
class Server:
    """A server and its watcher, in virtual time."""

    log: Path
    name: str = "n1"
    log_start_offset: int = 0
    now: int = 0
    ignore_reason: str = ""
    may_exit: bool = False

    def watch(self, fail_on_log=(), ignore_in_log=(), framework=None, effects=()) -> LogWatcher:
        self.watcher = LogWatcher(
            lambda: self.now, lambda _: self.ignore_reason, lambda: effects, is_simulated=True, framework=framework
        )
        patterns = log_patterns(fail_on_log, ignore_in_log)
        self.watcher.watch(self, patterns, self.log.parent, lambda: self.may_exit, lambda: ConnectionLoss.CURRENT)
        return self.watcher

    def write(self, text: str, file: str = "n1.log", mode: str = "a") -> None:
        with self.log.with_name(file).open(mode) as output:
            output.write(text)
        self.watcher.read(self.name)

    def settle(self) -> list[Crashed]:
        self.now += SETTLE_NS
        return self.watcher.settled([])


@pytest.fixture
def server(tmp_path) -> Server:
    server = Server(tmp_path / "n1.log")
    server.watch()
    return server


def test_a_report_has_the_time_and_ignore_reason_of_its_first_line(server):
    server.write(THREAD[:100])
    assert server.settle() == []  # Its writer may be paused.
    server.ignore_reason = "corruption"
    server.write(THREAD[100:])
    [event] = server.settle()
    assert (event.age, event.ignore_reason) == (2 * SETTLE_NS, "")
    assert event.traceback == ("app.py:4 in quota",)


def test_a_repeated_report_counts_again_only_with_another_ignore_reason(server):
    for server.ignore_reason in ("files.errors", "files.errors", "", ""):
        server.write(THREAD)
    assert [event.ignore_reason for event in server.settle()] == ["files.errors", ""]


def test_a_report_at_the_end_is_not_lost(server):
    server.write(THREAD)
    assert server.watcher.settled([]) == []
    assert len(server.watcher.remaining()) == 1


def test_output_after_a_restart_does_not_complete_a_report(server):
    server.write(THREAD + RESET.partition("ConnectionResetError")[0])
    server.log_start_offset = server.log.stat().st_size
    server.write("Listening: 7000\n")
    assert [event.origin.function for event in server.watcher.remaining()] == ["quota"]


@pytest.mark.parametrize(("delay", "ignore_reason", "count"), [(0, "", 0), (SETTLE_NS, "", 1), (0, "disk stall", 1)])
def test_an_exit_replaces_only_the_report_that_it_quotes(server, delay, ignore_reason, count):
    server.write(THREAD)
    server.now += delay
    assert (
        len(server.watcher.settled([Crashed("n1", "n1 exited", ignore_reason)]) + server.watcher.remaining()) == count
    )


@pytest.mark.parametrize(("text", "may_exit", "count"), [(MAIN, False, 1), (MAIN, True, 0), (THREAD, True, 1)])
def test_a_server_that_may_exit_may_end_its_main_thread(server, text, may_exit, count):
    server.may_exit = may_exit
    server.write(text)
    assert len(server.settle()) == count


@pytest.mark.parametrize(("delay", "warnings"), [(0, 0), (SETTLE_NS, 1)])
def test_an_ignored_abort_is_a_warning_unless_its_exit_is_reported(server, delay, warnings):
    server.may_exit = True
    server.write("free(): invalid pointer\n")
    server.now += delay
    assert server.watcher.settled([Crashed("n1", "n1 crashed while shutting down")]) == []
    assert len([*server.watcher.warnings()]) == warnings


@pytest.mark.parametrize(
    ("family", "target", "count"), [("files.full", "n1", 0), ("files.full", "n2", 1), ("pause", "n1", 1)]
)
def test_only_a_servers_own_disk_errors_explain_its_abort(server, family, target, count):
    server.watch(effects=[Effect(unit=0, family=family, targets=(target,))])
    server.watcher.record_abort("n1", 0)
    assert [event.origin.reason for event in server.settle()] == ["SIGABRT"] * count


@pytest.mark.parametrize(("message", "count"), [("read: Connection reset by peer", 0), ("map::at", 1)])
def test_an_abort_is_classified_by_its_last_output(server, message, count):
    server.log.write_text(f"terminate called after throwing an instance of 'std::exception'\n  what():  {message}\n")
    server.watcher.record_abort("n1", 0)
    assert [message in event.details for event in server.settle()] == [True] * count


@pytest.mark.parametrize(("name", "is_option"), [("etcd", True), ("mine.py", False)])
def test_the_advice_for_a_bundled_adapter_is_an_option(name, is_option):
    adapter = Adapter()
    server = SimpleNamespace(database=adapter, adapter=adapter, site=None)
    config = SimpleNamespace(test=SimpleNamespace(system=name, options=()), system=SimpleNamespace(lab=None))
    assert _patterns_of(server, config).setting_to_ignore("x").startswith("pass -o") == is_option


def test_ignored_reports_do_not_crowd_out_a_failure(server):
    server.watch(ignore_in_log=["KeyError"])
    server.write("".join(THREAD.replace("line 4,", f"line {line},") for line in range(100, 150)) + PANIC)
    assert [event.ignore_reason for event in server.settle()] == ["ignore_in_log"] * MAX_REPORTS + [""]


@pytest.mark.parametrize("pattern", ["^KeyError", "^Exception in thread", "/src/app.py:4", "harmless"])
def test_ignore_in_log_sees_the_report_but_not_the_output_after_it(server, pattern):
    server.watch(ignore_in_log=[pattern])
    server.write(f"{THREAD}harmless\n")
    assert [event.ignore_reason for event in server.settle()] == ["" if pattern == "harmless" else "ignore_in_log"]


def test_ignore_in_log_excuses_single_lines_of_a_pattern(server):
    server.watch(["ERROR"], ["no leader"])
    server.write("ERROR no leader\nERROR lost entry\n")
    assert [event.ignore_reason for event in server.settle()] == ["ignore_in_log", ""]


def test_a_log_file_is_followed_through_rotation_and_truncation(server):
    server.watch([("db.log", "first"), ("db.log", "second"), ("typo.log", "third")])
    server.ignore_reason = "power"
    server.write("first\n")  # Not in the named file.
    server.write("first\nunsynced\n", "db.log")
    server.ignore_reason = ""
    server.write("first\n", "db.log", "w")
    server.write("the second file\n" + THREAD, "db.log", "w")
    events = server.settle()
    assert [(event.origin.reason, event.ignore_reason) for event in events] == [
        ("first", "power"),
        ("second", ""),
        ("KeyError: …", ""),
    ]
    record = server.watcher.added_to(RuntimeRecord(effects=()))
    assert [(caveat.subject, caveat.chances) for caveat in record.caveats] == [("the log typo.log", 1)]


def test_a_labs_framework_is_not_blamed(server):
    server.watch(framework=Framework(("labrpc/*",)))
    server.write(PANIC.replace("/src/app.go:17", "/src/labrpc/labrpc.go:17"))
    assert [event.origin.line for event in server.settle()] == [41]


@pytest.mark.parametrize("name", ["python3.11-json", "python3.11-unpack", "go1.19-eof", "java17-eof", "rust1.95-eof"])
@pytest.mark.parametrize(("ignore_in_log", "warnings"), [((), 1), (["EOF|Eof|JSON|unpack"], 0)])
def test_truncated_input_is_a_warning_once_a_client_has_given_up(name, ignore_in_log, warnings, server):
    watcher = server.watch(ignore_in_log=ignore_in_log)
    server.settle()
    watcher.record_client_timeout()
    server.write((CAPTURED / f"{name}.txt").read_text() * 2)
    assert watcher.remaining() == []
    assert ["a closed connection can cause it" in text for text in watcher.warnings()] == [True] * warnings
    assert [(error.reason, error.count) for error in watcher.ignored_errors] == [("ambiguous", 2)]


@pytest.mark.parametrize(
    ("has_peer", "has_started", "has_given_up", "count"),
    [(False, False, False, 1), (True, False, False, 0), (True, True, False, 1), (False, True, True, 0)],
)
def test_truncated_input_counts_unless_a_connection_can_have_broken(has_peer, has_started, has_given_up, count, server):
    if has_peer:
        server.watcher.watch(Server(server.log.with_name("n2.log"), "n2"), log_patterns((), ()), server.log.parent)
    if has_started:
        server.settle()
    if has_given_up:
        server.watcher.record_client_timeout()
    server.write(THREAD.replace("KeyError: 'quota'", "_pickle.UnpicklingError: pickle data was truncated"))
    assert len(server.watcher.remaining()) == count


def test_ignored_errors_are_all_counted_in_bounded_memory(server):
    server.write("".join(THREAD.replace("line 4,", f"line {line},") for line in range(100, 150)).replace("Key", "SSL"))
    assert server.watcher.remaining() == []
    assert [error.count for error in server.watcher.ignored_errors] == [1] * MAX_REPORTS + [50 - MAX_REPORTS]


def test_a_frame_of_the_runtime_ignores_nothing(server):
    assert "threading.py" in THREAD
    server.watch(ignore_in_log=["threading.py"])
    server.write(THREAD)
    assert [event.ignore_reason for event in server.settle()] == [""]


def test_an_option_may_be_repeated():
    patterns = patterns_in_options([("fail_on_log", "a"), ("fail_on_log", "b"), ("ignore_in_log", "c")])
    assert [each.pattern for each in patterns.failing] == ["a", "b"]
    assert patterns.setting_to_ignore("d e") == "pass -o 'ignore_in_log=d e'"


@pytest.mark.parametrize(
    ("setting", "value", "problem"),
    [
        ("fail_on_log", ["("], "not a valid regular expression"),
        ("fail_on_log", [("db.log", "[")], "not a valid regular expression"),
        ("fail_on_log", [("/var/log/db.log", "x")], "outside the server's directory"),
        ("fail_on_log", "ERROR", "pass a list"),
        ("fail_on_log", ("logs/db.log", "PANIC"), "into a list"),
        ("ignore_in_log", [3], "as a string"),
        ("ignore_in_log", ["known|"], "matches every line"),
    ],
)
def test_a_malformed_setting_is_a_usage_error(setting, value, problem):
    with pytest.raises(UsageError, match=rf"^store\(\): {setting}.*{problem}.*$"):
        store("kvd", port=1, client=Http(write="PUT /{key} {value}", read="GET /{key}"), **{setting: value})
    with pytest.raises(UsageError, match=f"^Mine.{setting}.*{problem}.*$"):
        external("mine", "", type("Mine", (Adapter,), {setting: value})(), workloads=["register"])


LOST_FUTURE = """\
Future exception was never retrieved
future: <Future finished exception=KeyError('quota')>
Traceback (most recent call last):
  File "/app/kv.py", line 4, in expire
    del quotas[key]
KeyError: 'quota'
"""


def test_the_exception_of_a_future_is_recorded(server):
    server.write(LOST_FUTURE)
    assert not server.settle()
    assert [error.reason for error in server.watcher.ignored_errors] == ["maybe-handled"]


def test_an_error_that_fail_on_log_matches_is_not_called_ignored(server):
    server.watch(fail_on_log=["^KeyError"])
    server.write(LOST_FUTURE)
    assert len(server.settle()) == 1
    assert not server.watcher.ignored_errors
