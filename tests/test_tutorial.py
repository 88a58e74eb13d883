"""The tutorial and the other transcripts, followed as a reader does: their commands, their files and their fixes."""

import re
import runpy
import shutil
from pathlib import Path

import pytest

from splitbrain.bench.cli.main import run
from splitbrain.bench.cli.new import TEMPLATES
from splitbrain.bench.runtimes.tracer.self_test import tracer_unavailable_reason

DOCS = Path(__file__).parents[1] / "docs"
TRANSCRIPTS = runpy.run_path(str(DOCS / "transcripts.py"))
# The session "stores" ends with a sweep over 200 seeds.
SESSIONS = [
    pytest.param(name, marks=pytest.mark.long) if name == "stores" else name for name in TRANSCRIPTS["SESSIONS"]
]


@pytest.mark.parametrize(
    ("page", "adapter"),
    [
        ("tutorial/server.md", "c/kv.py"),
        ("how-to/own-service.md", "service/tested.py"),
        ("how-to/own-store.md", "store/kvstore.py"),
    ],
)
def test_a_page_shows_the_adapter_that_new_writes(page: str, adapter: str) -> None:
    assert f"```python\n{(TEMPLATES / adapter).read_text()}```" in (DOCS / page).read_text()


def test_the_nodes_tutorial_builds_the_template(tmp_path: Path) -> None:
    reader = TRANSCRIPTS["Reader"](tmp_path, hides_times=False)
    for step in TRANSCRIPTS["STEP"].finditer((DOCS / "tutorial/nodes.md").read_text()):
        if not step["transcript"]:
            reader.follow(step)
    assert (tmp_path / "nodes.py").read_text() == (TEMPLATES / "nodes/nodes.py").read_text()


@pytest.mark.slow
@pytest.mark.long_except("readme", "explore", "json", "workloads", "inference")
@pytest.mark.sample
@pytest.mark.timeout(900)
@pytest.mark.parametrize("name", SESSIONS)
def test_the_commands_print_what_the_pages_show(name: str, tmp_path: Path) -> None:
    session = TRANSCRIPTS["SESSIONS"][name]
    if session.has_servers and (tracer_unavailable_reason() or not shutil.which("cc")):
        pytest.skip(tracer_unavailable_reason() or "there is no C compiler")
    page = DOCS.parent / session.page
    text = TRANSCRIPTS["current"](session, tmp_path)
    assert page.read_text() == text, f"if the new output is right, run python docs/transcripts.py {name}"


def test_tutorial_transcripts_match_the_text() -> None:
    """Writing them anew must not hide that the bug is no longer found, or no longer fixed."""
    page = (DOCS / "tutorial/server.md").read_text()
    shown = "".join(re.findall(r"```console\n(.*?)```", page, re.DOTALL))
    steps = (
        "VALID",
        ".* truncate data +kvd.c:46 save",
        "INVALID  lost write",
        "  Crash point: .* truncated",
        "Same as",
        "1 failed",
        "1 passed",
        "2 passed",
    )
    assert re.search("".join(rf"^{step}(?s:.*)" for step in steps), shown, re.MULTILINE)


@pytest.mark.parametrize(
    ("page", "lines"),
    [
        ("../README.md", ("30 passed", ".* s1 → s2 +dropped Forward", ".*y: 2 → unset", "INVALID  lost write")),
        (
            "tutorial/stores.md",
            (
                "30 passed",
                "VALID",
                r".*lost write \(seed 5\)",
                "3 new failure groups: 7 passed, 3 failed",
                " +80.0 .*partition {c0, s1} / {s2, vs}",
                " +80.8 .*dropped Forward",
                " +183.8 .*write x value=3 +sends Reply",
                " +204.4 .*backup → primary",
                " +367.4 .*x: 2 → 4",
                "INVALID  lost write",
                r" +\* +106 +elif msg.operation == newest:",
                "1 failed",
                "1 passed",
                "The recorded failure is gone",
                "3 failure groups resolved",
            ),
        ),
        ("tutorial/nodes.md", ("VALID", "INVALID  stale read", r"  > c\d +read", "20 passed", ".*monotonic-versions")),
        ("how-to/campaigns.md", (".*paxos: stale read", "3 new", "sharded +lost write")),
        ("reference/json.md", ("invalid, duplicate append",)),
        ("reference/workloads.md", ("cas x", "write x", "read x")),
        ("reference/histories.md", ("VALID .*1 unknown outcome", "  Read as .*504=info", "INCONCLUSIVE .*truncated")),
        ("reference/nodes.md", ("INVALID  not linearizable",)),
        ("how-to/failures.md", (".*PutOk ×20 +no change", ".*acks={}", "INVALID  liveness")),
        (
            "how-to/failures.md",
            (".*partition {s1} / {s2}", ".*dropped Forward", ".*partition {s1} / {vs}"),
        ),
    ],
)
def test_transcripts_support_the_text_around_them(page: str, lines: tuple[str, ...]) -> None:
    """After the output changes, a filter may select nothing, or the example may no longer be the one described."""
    shown = "".join(re.findall(r"```console\n(.*?)```", (DOCS / page).read_text(), re.DOTALL))
    assert re.search("(?s:.*)".join(f"^{line}" for line in lines), shown, re.MULTILINE)


@pytest.mark.slow
@pytest.mark.long
def test_the_bug_of_the_service_is_the_one_that_its_page_names(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    (search,) = re.findall(r"^splitbrain (run .*--until-failure)", (DOCS / "how-to/own-service.md").read_text(), re.M)
    assert run(["new", str(tmp_path), "--kind", "service"]) == 0
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("COLUMNS", "120")  # A narrower table wraps the effect.
    assert run([*search.split(), "--seed", "1", "-j", "1"]) == 1
    assert "raises TimeoutError at store.py:47" in capsys.readouterr().out
