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

import pytest
from compose_project import until
from lab_references import write_solution

from splitbrain import run
from splitbrain.bench.cli import main
from splitbrain.bench.labs import handouts
from splitbrain.bench.labs.grading import Exam, Mark, failure, mark
from splitbrain.bench.labs.lab import LABS, cases_of
from splitbrain.bench.worlds.machine import workspace
from splitbrain.bench.worlds.machine.workspace import cpu_of, start_of

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="the sandbox needs Linux")


@pytest.fixture(autouse=True)
def _elsewhere(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def pinging(code: str, folder: str = "mine") -> Path:
    """A solution of ping_pong whose server runs this code before it replies."""
    handler = f"def on_Ping(self, ctx, src, msg: Ping):\n{indent(code, ' ')}\n super().on_Ping(ctx, src, msg)"
    more = f"from .ping_pong.nodes import Ping\nSEEN = set()\nclass Server(Server):\n{indent(handler, ' ')}"
    return write_solution("ping_pong", Path(folder), more)


def marked(folder: Path, number: int = 1) -> Mark:
    lab = handouts.lab_of(folder)
    return mark(Exam(lab, cases_of(lab), [1]), number, folder, Path("runs"))


def test_a_node_reaches_no_file_no_listener_and_no_reference(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("LAB_TEST_VARIABLE", "1")
    Path("secret.py").write_text("SEEDS = [1]")
    with socket.create_server(("127.0.0.1", 0)) as listener:
        folder = pinging(f"""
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
        assert "a solution cannot import splitbrain.systems" in marked(folder).reason
        listener.setblocking(False)
        with pytest.raises(BlockingIOError):
            listener.accept()
    assert not Path("written").exists()


def test_nodes_share_no_memory_and_a_kill_takes_all_of_it() -> None:
    assert marked(pinging("SEEN.add((ctx.id, ctx.epoch))\nassert len(SEEN) == 1"), 5).reason == ""


def test_a_link_in_a_solution_is_not_followed() -> None:
    Path("secret.py").write_text("SEEDS = [1]")
    (pinging("pass") / "seeds.py").symlink_to(Path("secret.py").resolve())
    assert "not an ordinary file" in marked(Path("mine")).reason


@pytest.mark.slow
@pytest.mark.parametrize(
    ("code", "words"),
    [
        ("1 / 0", "ZeroDivisionError: division by zero (in Server.on_Ping, solution.py:6)"),
        ("while True: pass", "without returning (in Server.on_Ping, solution.py:6)"),
        ("self.large = b'x' * 2**30", "more than 256 MB"),
        ("for _ in range(200): ctx.send(ctx.id, msg)\nreturn", "a storm of more than 20,000"),
        ("import os; os._exit(0)", "its process ended"),
        ("import time; time.time()", "use ctx.now"),
        ("ctx.send(src, Ping([1], 2))", "a field of Ping is a list"),
        ("ctx.send(src, msg); return", "Client has no method on_Ping"),
        ("print('PASS 20 of 20 points'); return", "was not answered within 10 s"),
        ("import sys; sys._getframe(2).f_locals['channel'].send(b'\\0\\0\\0\\1x')", "cannot read"),
        ("def (", "SyntaxError"),
    ],
)
def test_a_broken_solution_loses_the_case_with_a_reason(code: str, words: str) -> None:
    failed = marked(pinging(code))
    assert words in failed.reason
    assert failed.points == 0


@pytest.mark.slow
def test_a_failure_costs_one_case_and_its_command_shows_it_again(capsys: pytest.CaptureFixture[str]) -> None:
    pinging("print('hello', src)\nassert src != 'c7'")
    assert main.run(["lab", "check", "mine", "--case", "2", "--case", "no_network", "--seed", "8"]) == 1
    head, reason, command, page, passed, total = capsys.readouterr().out.splitlines()
    assert (head[:4], head[-6:], passed[:4], total) == ("FAIL", "seed 8", "PASS", "4 of 6 points")
    assert "hello c7" in "".join(log.read_text() for log in Path(page.split()[-1]).parent.glob("nodes/*"))
    assert Path(page.split()[-1]).exists()
    assert main.run(shlex.split(command)[1:]) == 1
    assert reason in capsys.readouterr().out


@pytest.mark.slow
@pytest.mark.parametrize("lab", LABS)
def test_the_skeleton_starts_and_the_reference_passes_in_the_sandbox(lab: str) -> None:
    assert main.run(["lab", "start", lab, "skeleton"]) == 0
    assert main.run(["lab", "start", lab, "skeleton"]) == 254
    assert marked(Path("skeleton")).page
    folder = write_solution(lab, Path("reference"))
    for number, case in enumerate(cases_of(lab), 1):
        if number == 1 or case.name in ("restarts_before_replies", "quick_restarts"):
            assert marked(folder, number).reason == ""


@pytest.mark.slow
def test_grades() -> None:
    pinging("pass", "all/ada")
    pinging("assert msg.number >= 0", "all/=bob")
    Path("all/empty").mkdir()
    Path("secret.py").write_text("""
from splitbrain.bench.labs.cases.ping_pong import PING_PONG
from splitbrain.bench.labs.lab import case
LAB, SEEDS = "ping_pong", [5839201746]
@case(PING_PONG, 5)
def negative(run):
    run.expect(-1, "ping", None, -1)
""")
    assert main.run(["lab", "grade", "all", "--secret", "secret.py", "--workers", "1"]) == 0
    rows = [row[:3] for row in csv.reader(Path("grades/grades.csv").read_text().splitlines())]
    assert rows[1:] == [["'=bob", "20", "25"], ["ada", "25", "25"], ["empty", "0", "25"]]
    failed = json.loads(Path("grades/grades.json").read_text())["submissions"][0]["cases"][-1]
    assert (failed["case"], failed["seed"], Path(failed["page"]).exists()) == ("negative", 5839201746, True)
    assert main.run(shlex.split(failed["command"])[1:]) == 1
    shutil.copy("secret.py", "all/ada")
    assert main.run(["lab", "grade", "all", "--secret", "all/ada/secret.py"]) == 254


@pytest.mark.slow
def test_each_entry_gets_a_row_or_a_warning(capsys: pytest.CaptureFixture[str]) -> None:
    latin = os.fsdecode(b"m\xfcller")
    pinging("pass", f"all/{latin}")
    for name in ("_late", ".hidden", "\x1b[31mred", os.fsdecode(b"j\xf6rg")):
        Path("all", name).mkdir()
        Path("all", name, "solution.py").write_text("x =")
    for name in ("__MACOSX", os.fsdecode(b"\xe9mpty")):
        Path("all", name).mkdir()
    Path("all/zoe.zip").touch()
    Path("secret.py").write_text('LAB, SEEDS = "ping_pong", [5839201746]')
    assert main.run(["lab", "grade", "all", "--secret", "secret.py", "--workers", "1"]) == 0
    points = {row[0]: row[1] for row in csv.reader(Path("grades/grades.csv").read_text().splitlines()[1:])}
    failing = (r"\x1b[31mred", ".hidden", "_late", r"j\xf6rg", r"\xe9mpty")
    assert points == {r"m\xfcller": "20", **dict.fromkeys(failing, "0")}
    assert re.findall(r"warning: (\S+) is not graded", capsys.readouterr().out) == ["__MACOSX", "zoe.zip"]
    command = json.loads(Path("grades/grades.json").read_text())["submissions"][3]["cases"][0]["command"]
    again = subprocess.run(["bash", "-c", f"{sys.executable} -m {command}"], capture_output=True, text=True)
    assert (again.returncode, "SyntaxError" in again.stdout) == (1, True)


@pytest.mark.slow
def test_no_process_outlives_a_grading_that_is_killed() -> None:
    pinging("while True: pass", "all/ada")
    Path("secret.py").write_text('LAB, SEEDS = "ping_pong", [5839201746]')
    command = [sys.executable, "-m", "splitbrain", "lab", "grade", "all", "--secret", "secret.py"]
    with subprocess.Popen(command, stderr=subprocess.DEVNULL) as grading:

        def family() -> list[int]:
            return list(workspace.marked("nothing", {grading.pid}))

        until(lambda: len(members := family()) >= 6 and any(cpu_of(pid) > 0.2 for pid in members[4:]))
        started = {pid: start_of(pid) for pid in family()}
        grading.kill()
    until(lambda: all(start is None or start_of(pid) != start for pid, start in started.items()))


def test_search_shows_the_shortest_trace(capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sys, "meta_path", sys.meta_path[:])
    write_solution(
        "ping_pong",
        Path("mine"),
        "Request = 1\nfrom splitbrain import *\nassert Request == 1\nClient.answers = lambda *_: True",
    )
    assert main.run(["lab", "search", "mine", "--operations", "2", "--emit-test", "found.py"]) == 1
    assert "a trace of 7 steps" in capsys.readouterr().out
    assert 'system="unconfined:ping_pong@mine"' in Path("found.py").read_text()


def test_search_refuses_the_reference_as_check_does(
    capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(sys, "meta_path", sys.meta_path[:])
    write_solution("ping_pong", Path("mine"), "import splitbrain.systems.ping_pong")
    assert main.run(["lab", "search", "mine", "--operations", "1"]) == 254
    assert "a solution cannot import splitbrain.systems" in capsys.readouterr().err


def test_a_server_that_never_syncs_gets_no_points_for_kills_during_syncs() -> None:
    case = next(each for each in cases_of("exactly_once") if each.name == "kills_during_syncs")
    assert failure(run(case.test("lab_references:exactly_once", 1, "answers-unlogged")))


def test_the_page_of_an_unanswered_operation_shows_the_lost_message() -> None:
    folder = write_solution("ping_pong", Path("mine"), "Client.on_timer_retry = lambda *_: None")
    failed = next(each for number in range(1, 7) if (each := marked(folder, number)).reason)
    page = Path(failed.page).read_text()
    assert re.search(r"P[io]ng from \w+ to \w+ is lost\.</p>", page)
    assert "Failed lab case." in page
    assert "invariant breaks" not in page


def test_the_handouts_state_the_limits_of_the_sandbox() -> None:
    from splitbrain.bench.labs.sandbox import confinement, launcher, proxies

    text = " ".join(handouts.handout("raft").split())
    modules = ", ".join(name for name in launcher.LIBRARY.split() if name.isalnum())
    for words in (
        modules,
        f"{confinement.MEMORY >> 20} MB of",
        f"{confinement.SECONDS} s in all",
        f"{proxies.STORM:,}",
    ):
        assert words in text
