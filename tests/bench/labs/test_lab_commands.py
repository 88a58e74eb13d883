"""The commands of the labs, and the sandbox. It is tried only on files and listeners that these tests create."""

import csv
import json
import os
import re
import shlex
import shutil
import socket
import subprocess
import sys
from pathlib import Path
from textwrap import indent
from xml.etree import ElementTree

import pytest
from compose_project import until
from lab_references import write_solution
from report_data import all_text, runs_in

from splitbrain import Test, run
from splitbrain.bench.cli import main
from splitbrain.bench.exit_codes import BAD_INPUT
from splitbrain.bench.labs import grading, handouts
from splitbrain.bench.labs.catalogue import bundled
from splitbrain.bench.labs.exam import Exam
from splitbrain.bench.labs.grading import CaseResult, failure_reason, score_case_with_report
from splitbrain.bench.labs.lab import LABS, cases_of
from splitbrain.bench.runtimes.processes import workspace
from splitbrain.bench.runtimes.processes.workspace import cpu_seconds_of, start_time_of

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="the sandbox needs Linux")

TICKETS = """
from splitbrain import ClientNode, Message, Node
class Take(Message): pass
class Ticket(Message): number: int
class Server(Node):
    def on_Take(self, ctx, src, msg: Take):
        ctx.storage.put("last", ctx.storage.get("last", 0) + 1)
        ctx.storage.sync()
        ctx.send(src, Ticket(ctx.storage.get("last")))
class Client(ClientNode):
    def on_invoke(self, ctx, op):
        self.op = op
        ctx.send("s1", Take())
    def on_Ticket(self, ctx, src, msg: Ticket):
        ctx.complete(self.op, "ok", msg.number)
"""


@pytest.fixture(autouse=True)
def restore_meta_path(monkeypatch: pytest.MonkeyPatch, in_tmp_path: None) -> None:
    monkeypatch.setattr(sys, "meta_path", sys.meta_path[:])


def ping_solution(code: str, folder: str = "mine") -> Path:
    """A solution of ping_pong whose server runs this code before it replies."""
    handler = f"def on_Ping(self, ctx, src, msg: Ping):\n{indent(code, ' ')}\n super().on_Ping(ctx, src, msg)"
    more = f"from .ping_pong.nodes import Ping\nSEEN = set()\nclass Server(Server):\n{indent(handler, ' ')}"
    return write_solution("ping_pong", Path(folder), more)


def score_solution(folder: Path, number: int = 1) -> CaseResult:
    return score_case_with_report(Exam(handouts.lab_of(folder), [1]), number, folder, Path("runs"))


@pytest.mark.slow
def test_a_sandboxed_node_cannot_reach_files_sockets_or_the_reference_solution(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("LAB_TEST_VARIABLE", "1")
    Path("secret.py").write_text("SEEDS = [1]")
    with socket.create_server(("127.0.0.1", 0)) as listener:
        folder = ping_solution(f"""
import errno, gc, os, socket, sys
for attempt in (
    lambda: open({str(tmp_path / "secret.py")!r}),
    lambda: open({str(tmp_path / "written")!r}, "w"),
    lambda: os.listdir({str(tmp_path)!r}),
    lambda: socket.socket().connect({listener.getsockname()!r}),
    lambda: os.fork() or os._exit(0),
):
    try:
        attempt()
        assert False, attempt
    except PermissionError as error:
        assert error.errno == errno.EPERM  # from the filter, not from the mode of the file
assert "LAB_TEST_VARIABLE" not in os.environ
kinds = [sys.modules["splitbrain"].Node]
for kind in kinds:
    kinds += kind.__subclasses__()
assert [each.__name__ for each in kinds if each.__module__.startswith("splitbrain.")] == ["Node", "ClientNode"]
import splitbrain.systems.ping_pong""")
        assert "a solution cannot import splitbrain.systems" in score_solution(folder).reason
        listener.setblocking(False)
        with pytest.raises(BlockingIOError):
            listener.accept()
    assert not Path("written").exists()


@pytest.mark.slow
def test_nodes_share_no_memory_and_a_kill_takes_all_of_it() -> None:
    assert score_solution(ping_solution("SEEN.add((ctx.id, ctx.epoch))\nassert len(SEEN) == 1"), 5).reason == ""


def test_a_link_in_a_solution_is_not_followed() -> None:
    Path("secret.py").write_text("SEEDS = [1]")
    (ping_solution("pass") / "seeds.py").symlink_to(Path("secret.py").resolve())
    assert "not a regular file" in score_solution(Path("mine")).reason


@pytest.mark.slow
@pytest.mark.sample
@pytest.mark.parametrize(
    ("code", "words"),
    [
        ("1 / 0", "ZeroDivisionError: division by zero (in Server.on_Ping, solution.py:6)"),
        ("while True: pass", "without returning (in Server.on_Ping, solution.py:6)"),
        ("while True: print('waiting' * 1000)", "without returning (in Server.on_Ping, solution.py:6)"),
        ("self.large = b'x' * 2**30", "more than 256 MB"),
        ("for _ in range(200): ctx.send(ctx.id, msg)\nreturn", "a storm of more than 20,000"),
        ("import os; os._exit(0)", "its process ended"),
        ("import time; time.time()", "use ctx.now"),
        ("ctx.send(src, Ping([1], 2))", "a field of Ping is a list"),
        ("ctx.send(src, msg); return", "Client has no method on_Ping"),
        ("print('PASS 20 of 20 points'); return", "got no response within 10 s"),
        ("import sys; sys._getframe(2).f_locals['channel'].send(b'\\0\\0\\0\\1x')", "cannot read"),
        ("def (", "SyntaxError"),
    ],
)
def test_a_broken_solution_loses_the_case_with_a_reason(code: str, words: str) -> None:
    failed = score_solution(ping_solution(code))
    assert words in failed.reason
    assert failed.points == 0


@pytest.mark.slow
def test_a_failure_costs_one_case_and_its_command_shows_it_again(capsys: pytest.CaptureFixture[str]) -> None:
    ping_solution("print('hello', src)\nassert src != 'c7'")
    assert main.run(["lab", "check", "mine", "--case", "2", "--case", "no_network", "--seed", "8"]) == 1
    head, reason, command, passed, total, page = capsys.readouterr().out.splitlines()
    assert (head[:4], head[-6:], passed[:4], total) == ("FAIL", "seed 8", "PASS", "4 of 6 points")
    assert "hello c7" in "".join(log.read_text() for log in Path(page.split()[-1]).parent.glob("nodes/*"))
    assert Path(page.split()[-1]).exists()
    assert main.run(shlex.split(command)[1:]) == 1
    assert reason in capsys.readouterr().out


@pytest.mark.slow
@pytest.mark.parametrize("lab", LABS)
def test_the_skeleton_starts_and_the_reference_passes_in_the_sandbox(lab: str) -> None:
    assert main.run(["lab", "start", lab, "skeleton"]) == 0
    assert main.run(["lab", "start", lab, "skeleton"]) == BAD_INPUT
    assert score_solution(Path("skeleton")).page
    folder = write_solution(lab, Path("reference"))
    for number, case in enumerate(cases_of(lab), 1):
        if number == 1 or case.name in ("restarts_before_replies", "quick_restarts"):
            assert score_solution(folder, number).reason == ""


@pytest.mark.slow
def test_grade_command_scores_a_class() -> None:
    ping_solution("pass", "all/ada")
    ping_solution("assert msg.number >= 0", "all/=bob")
    Path("all/empty").mkdir()
    Path("secret.py").write_text("""
from splitbrain.bench.labs.cases.ping_pong import PING_PONG
from splitbrain.bench.labs.lab import case
LAB, SEEDS = "ping_pong", [5839201746]
@case(PING_PONG, 5)
def negative(run):
    run.expect(-1, "ping", None, -1)
""")
    assert main.run(["lab", "grade", "all", "--secret", "secret.py", "--jobs", "1"]) == 0
    rows = [row[:3] for row in csv.reader(Path("grades/grades.csv").read_text().splitlines())]
    assert rows[1:] == [["'=bob", "20", "25"], ["ada", "25", "25"], ["empty", "0", "25"]]
    failed = json.loads(Path("grades/grades.json").read_text())["submissions"][0]["cases"][-1]
    assert (failed["case"], failed["seed"], Path(failed["page"]).exists()) == ("negative", 5839201746, True)
    assert main.run(shlex.split(failed["command"])[1:]) == 1
    shutil.copy("secret.py", "all/ada")
    assert main.run(["lab", "grade", "all", "--secret", "all/ada/secret.py"]) == BAD_INPUT


@pytest.mark.slow
@pytest.mark.parametrize("encoding", ["utf-16", "utf-16-le", "utf-16-be"])
def test_a_utf_16_solution_gets_an_encoding_hint(encoding: str) -> None:
    solution = ping_solution("pass") / "solution.py"
    solution.write_text(solution.read_text(), encoding)
    assert "solution.py is saved as UTF-16: save it as UTF-8" in score_solution(solution.parent).reason


@pytest.mark.parametrize(
    ("given", "files", "lost"),
    [
        ("class", ["solution.py", "anna.py", "ben.py", "cleo/main.py"], "anna.py, ben.py, cleo/main.py"),
        ("class.zip", ["Anna/solution.py", "Ben/1/solution.py", "Cleo/lab.zip"], "Ben/1/solution.py, Cleo/lab.zip"),
        ("class", ["Lab 1/Anna/solution.py", "Lab 1/Ben/1/solution.py"], "Ben/1/solution.py"),
        ("class", ["export/ann/solution.py", "export/bob/solution.py", "list.csv"], "bob/solution.py"),
        ("class", ["Lab 1/anna.py", "Lab 1/ben.tar.gz"], "ben.tar.gz"),
    ],
)
def test_a_class_is_not_mistaken_for_one_student(
    given: str, files: list[str], lost: str, capsys: pytest.CaptureFixture[str]
) -> None:
    Path("secret.py").write_text('LAB, SEEDS = "ping_pong", [1]')
    for file in files:
        Path("class", file).parent.mkdir(parents=True, exist_ok=True)
        Path("class", file).write_text("x =")
    shutil.make_archive("class", "zip", "class")
    assert main.run(["lab", "grade", given, "--secret", "secret.py"]) == BAD_INPUT
    assert f"{lost} would not be graded" in capsys.readouterr().err
    assert not Path("grades").exists()


@pytest.mark.slow
def test_a_warning_names_each_file_that_is_not_graded(capsys: pytest.CaptureFixture[str]) -> None:
    Path("secret.py").write_text('LAB, SEEDS = "ping_pong", [1]')
    for file in ("ada/solution.py", "ada/old/solution.py", "ada/bob.py", "eve/solution.py"):
        Path("all", file).parent.mkdir(parents=True, exist_ok=True)
        Path("all", file).write_text("x =")
    assert main.run(["lab", "grade", "all", "--secret", "secret.py", "--jobs", "1"]) == 0
    assert re.findall(r"warning: (.+) is not graded", capsys.readouterr().out) == [
        "bob.py in ada",
        "old/solution.py in ada",
    ]


@pytest.mark.slow
@pytest.mark.long
def test_each_entry_gets_a_row(capsys: pytest.CaptureFixture[str]) -> None:
    ping_solution("pass", os.fsdecode(b"all/m\xfcller"))
    for name in ("_late", ".hidden", "\x1b[31mred", os.fsdecode(b"j\xf6rg")):
        Path("all", name).mkdir()
        Path("all", name, "solution.py").write_text("x =")
    for name in ("__MACOSX", os.fsdecode(b"\xe9mpty")):
        Path("all", name).mkdir()
    shutil.make_archive("all/zip", "zip", ping_solution("pass", "all/nested/lab1/mine").parent)
    Path("all/zoe.zip").touch()
    Path("all/secret.py").write_text('LAB, SEEDS = "ping_pong", [5839201746]')
    assert main.run(["lab", "grade", "all", "--secret", "all/secret.py", "--jobs", "2"]) == 0
    rows = {row["submission"]: row for row in csv.DictReader(Path("grades/grades.csv").read_text().splitlines())}
    assert [name for name, row in rows.items() if row["points"] == "20"] == [r"m\xfcller", "nested", "zip.zip"]
    broken = dict.fromkeys((r"\x1b[31mred", ".hidden", "_late", r"j\xf6rg"), "SyntaxError")
    for name, words in {**broken, r"\xe9mpty": "no solution.py", "zoe.zip": "cannot be read"}.items():
        assert (rows[name]["points"], words in rows[name]["reason"]) == ("0", True)
    assert len(rows) == len(list(Path("grades/feedback").iterdir())) == 9
    assert re.findall(r"warning: (\S+) is not graded", capsys.readouterr().out) == ["__MACOSX", "secret.py"]
    command = json.loads(Path("grades/grades.json").read_text())["submissions"][3]["cases"][0]["command"]
    again = subprocess.run(["bash", "-c", f"{sys.executable} -m {command}"], capture_output=True, text=True)
    assert (again.returncode, "SyntaxError" in again.stdout) == (1, True)


@pytest.mark.slow
def test_one_submission_gets_feedback_without_the_seed() -> None:
    ping_solution("assert src != 'c7', '<c7> & \\x1b'")
    Path("secret.py").write_text('LAB, SEEDS = "ping_pong", [5839201746]')
    assert main.run(["lab", "grade", "mine", "--secret", "secret.py", "--jobs", "1"]) == 0
    files = {file.name: file.read_text() for file in Path("grades/feedback/mine").iterdir()}
    assert "5839201746" in Path("grades/grades.json").read_text()
    assert not any("5839201746" in text or "secret" in text for text in files.values())
    assert "mine: 18 of 20 points" in files["feedback.txt"]
    results = json.loads(files["results.json"])
    assert (results["score"], [each["score"] for each in results["tests"]]) == (18, [2, 0, 4, 4, 4, 4])
    [failed] = ElementTree.fromstring(files["junit.xml"]).findall("testsuite/testcase[failure]")
    assert failed.get("name") == "ten_clients"
    assert "Ten clients ping at the same time" in "".join(failed.itertext())


@pytest.mark.slow
def test_a_grading_that_is_interrupted_leaves_the_earlier_grades() -> None:
    Path("all/ada").mkdir(parents=True)
    ping_solution("pass", "all/bob")
    Path("grades").mkdir()
    Path("grades/grades.csv").write_text("submission,points,possible,earlier")
    Path("secret.py").write_text("""
from splitbrain.bench.labs.cases.ping_pong import PING_PONG
from splitbrain.bench.labs.lab import case
LAB, SEEDS = "ping_pong", [1]
@case(PING_PONG, 1)
def pressed(run):
    raise KeyboardInterrupt
""")
    assert main.run(["lab", "grade", "all", "--secret", "secret.py", "--jobs", "1"]) == 2
    assert Path("grades/grades.csv").read_text() == "submission,points,possible,earlier"
    assert [row[0] for row in csv.reader(Path("grades/unfinished.csv").read_text().splitlines())][1:] == ["ada"]


@pytest.mark.slow
def test_the_verdicts_come_before_any_page(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> None:
    ping_solution("1 / 0")
    monkeypatch.setattr(grading, "with_report", lambda _, mark, *__: sys.stdout.write("explaining\n") and mark)
    assert main.run(["lab", "check", "mine", "--case", "1", "--case", "2", "--jobs", "1"]) == 1
    assert capsys.readouterr().out.splitlines()[-3:] == ["0 of 4 points", "explaining", "explaining"]


def test_a_failure_with_the_first_seed_is_shown_before_other_seeds_run(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    def attempt(test: Test) -> str:
        case = numbers[test.workload]
        sys.stderr.write(f"tried {case} {test.seed}\n")
        return "wrong" if (case, test.seed) in ((1, 3), (2, 1), (2, 2)) else ""

    ping_solution("pass")
    numbers = {case.place: number for number, case in enumerate(cases_of("ping_pong"), 1)}
    monkeypatch.setattr(grading, "_attempt", attempt)
    monkeypatch.setattr(grading, "with_report", lambda _, mark, *__: mark)
    assert main.run(["lab", "check", "mine", "--case", "1", "--case", "2", "--case", "3", "-j", "1"]) == 1
    out, err = capsys.readouterr()
    assert re.findall(r"tried (.*)", err.partition("FAIL")[0]) == ["1 1", "3 1", "2 1"]  # 2 has more clients
    assert re.findall(r"^(PASS|FAIL).*?(?:seed (\d))?$", out, re.MULTILINE) == [
        ("FAIL", "3"),
        ("FAIL", "1"),
        ("PASS", ""),
    ]


@pytest.mark.slow
@pytest.mark.long
def test_workers_that_share_the_seeds_report_the_first_that_fails(capsys: pytest.CaptureFixture[str]) -> None:
    ping_solution("assert msg.number % 16")
    outputs = []
    for options in (["--jobs", "1"], ["--jobs", "3"]):
        assert main.run(["lab", "check", "mine", "--case", "1", "--seeds", "30", *options]) == 1
        outputs.append(capsys.readouterr().out.splitlines()[:3])
    assert outputs[0] == outputs[1]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("lab", "name"),
    [
        ("raft", "term_and_vote_survive"),
        ("raft", "killed_while_catching_up"),
        ("paxos", "peers_are_killed_between_writes"),
        ("primary_backup", "quick_restarts"),
        ("sharded", "restarts_before_replies"),
    ],
)
def test_a_trusted_solution_has_the_same_run_as_in_the_sandbox(lab: str, name: str) -> None:
    write_solution(lab, Path("mine"))
    case = next(each for each in cases_of(lab) if each.name == name)
    confined, trusted = (run(case.test(f"{mode}{case.part.name}@mine", 2)) for mode in ("", "trusted:"))
    assert (failure_reason(trusted), trusted.record.event_log) == ("", confined.record.event_log)


def test_a_trusted_solution_prints_to_its_log_and_may_not_send_a_list(capsys: pytest.CaptureFixture[str]) -> None:
    ping_solution("print('hello', src)\nctx.send(src, Ping([1], 2))")
    assert main.run(["lab", "check", "mine", "--case", "1", "--trusted", "--jobs", "1"]) == 1
    output = capsys.readouterr().out
    assert ("a field of Ping is a list" in output, "--seed 1 --trusted" in output, "hello" in output) == (1, 1, 0)
    assert "hello c0" in "".join(log.read_text() for log in Path("runs/latest").glob("nodes/*"))


@pytest.mark.slow
@pytest.mark.parametrize("trusted", [False, True])
def test_a_field_may_hold_any_message_or_value(trusted: bool) -> None:
    more = """
from splitbrain import Message, Value
from .ping_pong.nodes import Ping
class Entry(Message):
    command: Message | None
    value: Value
    either: Message | Value
class Server(Server):
    def on_Ping(self, ctx, src, msg: Ping):
        ctx.send("s2", Entry(msg, (src, (1.5,)), msg))
    def on_Entry(self, ctx, src, msg: Entry):
        assert msg.value[1] == (1.5,) and msg.either == msg.command
        super().on_Ping(ctx, msg.value[0], msg.command)"""
    folder = write_solution("ping_pong", Path("mine"), more)
    assert grading.score_case(Exam(bundled("ping_pong"), [1], trusted=trusted), 1, folder).reason == ""


@pytest.mark.slow
@pytest.mark.sample
def test_the_lab_of_the_manual_can_be_started_checked_and_graded(capsys: pytest.CaptureFixture[str]) -> None:
    page = (Path(__file__).parents[3] / "systems/TEACHING.md").read_text().partition("## Write nodes")[0]
    Path("tickets").mkdir()
    Path("tickets/cases.py").write_text(re.findall(r"(?s)```python\n(.*?)```", page)[-1])
    Path("tickets/task.md").write_text("# Tickets")
    Path("tickets/solution.py").write_text(TICKETS)
    for name in ("all/ada", "all/bob"):
        assert main.run(["lab", "start", "tickets", name]) == 0
    assert "lab check . --lab ../../tickets" in Path("all/ada/HANDOUT.md").read_text()
    Path("all/bob/solution.py").write_text(TICKETS.replace("ctx.storage.sync()", "pass"))
    assert main.run(["lab", "check", "all/ada"]) == BAD_INPUT
    assert "pass its folder with --lab" in capsys.readouterr().err
    assert main.run(["lab", "check", "all/ada", "--lab", "tickets", "--trusted"]) == 0
    Path("secret.py").write_text('from cases import TICKETS\nLAB, SEEDS = "tickets", [7]')
    assert main.run(["lab", "grade", "all", "--lab", "tickets", "--secret", "secret.py", "--jobs", "2"]) == 0
    ada, bob = json.loads(Path("grades/grades.json").read_text())["submissions"]
    assert (ada["points"], bob["points"]) == (10, 0)
    assert main.run(shlex.split(bob["cases"][0]["command"])[1:]) == 1
    assert main.run(["replay", "latest"]) == 1


@pytest.mark.slow
def test_no_process_outlives_a_grading_that_is_killed() -> None:
    ping_solution("while True: pass", "all/ada")
    Path("secret.py").write_text('LAB, SEEDS = "ping_pong", [5839201746]')
    command = [sys.executable, "-m", "splitbrain", "lab", "grade", "all", "--secret", "secret.py", "--jobs", "2"]
    with subprocess.Popen(command, stderr=subprocess.DEVNULL) as grading:

        def family() -> list[int]:
            return list(workspace.marked_pids("nothing", {grading.pid}))

        until(lambda: len(members := family()) >= 5 and any(cpu_seconds_of(pid) > 0.2 for pid in members[3:]))
        started = {pid: start_time_of(pid) for pid in family()}
        grading.kill()
    until(lambda: all(start is None or start_time_of(pid) != start for pid, start in started.items()))


def test_search_shows_the_shortest_trace(capsys: pytest.CaptureFixture[str]) -> None:
    write_solution(
        "ping_pong",
        Path("mine"),
        "Request = 1\nfrom splitbrain import *\nassert Request == 1\nClient.answers = lambda *_: True",
    )
    assert main.run(["lab", "search", "mine", "--operations", "2", "--emit-test", "found.py"]) == 1
    assert "a trace of 7 steps" in capsys.readouterr().out
    assert 'system="unconfined:ping_pong@mine"' in Path("found.py").read_text()


def test_search_refuses_the_reference_as_check_does(capsys: pytest.CaptureFixture[str]) -> None:
    write_solution("ping_pong", Path("mine"), "import splitbrain.systems.ping_pong")
    assert main.run(["lab", "search", "mine", "--operations", "1"]) == BAD_INPUT
    assert "a solution cannot import splitbrain.systems" in capsys.readouterr().err


@pytest.mark.slow
def test_a_lazy_import_cannot_reach_the_reference() -> None:
    write_solution("ping_pong", Path("mine"), "lazy import splitbrain.systems.ping_pong as reference\nreference")
    assert "a solution cannot import splitbrain.systems" in score_solution(Path("mine")).reason


def test_a_server_that_never_syncs_gets_no_points_for_kills_during_syncs() -> None:
    case = next(each for each in cases_of("exactly_once") if each.name == "kills_during_syncs")
    assert failure_reason(run(case.test("lab_references:exactly_once", 1, "answers-unlogged")))


@pytest.mark.slow
def test_the_page_of_an_unanswered_operation_shows_the_lost_message() -> None:
    folder = write_solution("ping_pong", Path("mine"), "Client.on_timer_retry = lambda *_: None")
    failed = next(each for number in range(1, 7) if (each := score_solution(folder, number)).reason)
    page = Path(failed.page).read_text()
    (data,) = runs_in(page)
    assert any(event.kind == "drop" and event.key for event, _ in data.rows)
    assert "<h1>Failed lab case" in page
    assert page.index("A client pings 100 times while half of the messages are lost.") < page.index("</header>")
    assert data.is_redacted
    assert "on_timer_retry" not in all_text(page)


def test_the_handouts_state_the_limits_of_the_sandbox() -> None:
    from splitbrain.bench.labs.sandbox import confinement, launcher, proxies

    text = " ".join(handouts.handout(bundled("raft"), Path()).split())
    modules = ", ".join(name for name in launcher.PRELOADED_MODULES.split() if name.isalnum())
    for words in (
        modules,
        f"{confinement.MAX_MEMORY_BYTES >> 20} MB of",
        f"{confinement.MAX_CPU_SECONDS} s in total",
        f"{proxies.MAX_OUTPUTS_PER_SECOND:,}",
    ):
        assert words in text
