"""What the documents say of the code is true."""

import inspect
import re
import runpy
import subprocess
import sys
from pathlib import Path
from types import ModuleType, SimpleNamespace
from typing import Any, get_args

import pytest
from samples.handmade import build

import splitbrain
from splitbrain import check
from splitbrain.bench.cli.campaign_file import read
from splitbrain.bench.definition.catalogue import PROGRAMS, SYSTEMS, system
from splitbrain.bench.pipeline.preparation import prepare
from splitbrain.nemesis.family import FAMILIES
from splitbrain.nemesis.fault import TriggerEvent
from splitbrain.nemesis.faults.links import MESSAGE_SHAPES
from splitbrain.nemesis.partitions import SHAPES
from splitbrain.nemesis.schedule_file import load_schedule
from splitbrain.nemesis.selection import PATTERNS

ROOT = Path(__file__).resolve().parents[1]
LAYERS = ("histories", "checkers", "systems", "nemesis", "reports", "bench")
PAGES = sorted((ROOT / "docs").rglob("*.md"))
READMES = (path for layer in LAYERS for path in (ROOT / layer).rglob("*.md") if "templates" not in path.parts)
DOCUMENTS = sorted(
    [*ROOT.glob("*.md"), *ROOT.glob("benchmarks/*.md"), *ROOT.glob("benchmarks/databases/*.md"), *READMES, *PAGES]
)
FINDINGS = ROOT / "benchmarks" / "findings"


def test_the_map_of_the_architecture_names_every_folder() -> None:
    """A row of the table may name the folders inside its first one without their path."""
    named = set()
    lines = (ROOT / "ARCHITECTURE.md").read_text().splitlines()
    for layer in LAYERS:
        lines += re.findall(rf"^\| `{layer}/.*", (ROOT / layer / "README.md").read_text(), re.MULTILINE)
    for line in lines:
        names = re.findall(r"`((?:[a-z_]+/)+)`", line.partition(" | ")[0] if line.startswith("| `") else line)
        named |= {name if (ROOT / name).is_dir() else f"{names[0]}{name}" for name in names}
    folders = {f"{init.parent.relative_to(ROOT)}/" for layer in LAYERS for init in (ROOT / layer).rglob("__init__.py")}
    systems = {folder for folder in folders if folder.startswith("systems/") and folder != "systems/"}
    native = {folder for folder in folders if folder.endswith("/_native/")}
    assert folders - systems - native <= named
    assert {folder for folder in named if not (ROOT / folder).is_dir()} == set()


def anchors(document: Path) -> set[str]:
    headings = re.findall(r"^#+ (.*)", document.read_text(), re.MULTILINE)
    return {re.sub(r"[^\w -]", "", heading).lower().replace(" ", "-") for heading in headings}


@pytest.mark.parametrize("document", DOCUMENTS, ids=lambda path: str(path.relative_to(ROOT)))
def test_links_resolve(document: Path) -> None:
    prose = re.sub(r"```.*?```", "", document.read_text(), flags=re.DOTALL)
    for path, anchor in re.findall(r"\]\(([^)#:]*)(?:#([^)]+))?\)", prose):
        target = document.parent / path if path else document
        assert target.exists(), path
        assert not anchor or anchor in anchors(target), f"{path}#{anchor}"


@pytest.mark.slow
def test_the_source_names_only_pages_that_exist() -> None:
    sources = (path for layer in LAYERS for path in (ROOT / layer).rglob("*.py"))
    named = {page for path in sources for page in re.findall(r"\bdocs/[\w/-]+\.md", path.read_text())}
    assert named
    assert {page for page in named if not (ROOT / page).exists()} == set()


def test_the_faults_are_all_described_and_the_schedule_loads(tmp_path: Path) -> None:
    text = (ROOT / "docs/reference/faults.md").read_text()
    for name in (*FAMILIES, *PATTERNS, *SHAPES, *filter(None, MESSAGE_SHAPES), *get_args(TriggerEvent)):
        assert f"`{name}`" in text, name
    schedules = re.findall(r"```json\n(.*?)```", text + (ROOT / "nemesis/README.md").read_text(), flags=re.DOTALL)
    for schedule, faults in zip(schedules, (1, 1, 3, 3), strict=True):
        (tmp_path / "schedule.json").write_text(schedule)
        assert len(load_schedule(tmp_path / "schedule.json")) == faults


def test_the_documented_campaign_file_loads(tmp_path: Path) -> None:
    (example,) = re.findall(r"```toml\n(.*?)```", (ROOT / "docs/reference/campaigns.md").read_text(), flags=re.DOTALL)
    (tmp_path / "campaign.toml").write_text(example)
    assert len(read(tmp_path / "campaign.toml").tests) == 9


def test_the_documented_recipe_plans_pauses_over_ssh(tmp_path: Path) -> None:
    page = (ROOT / "docs/how-to/your-cluster.md").read_text()
    (recipe,) = re.findall(r'`("ssh .*?")`', page)
    nodes = "".join(f'n{number} = "db{number}.example:2379"\n' for number in (1, 2, 3))
    (file := tmp_path / "staging.toml").write_text(
        f'client = "etcd"\nrecipe = {recipe}\ntarget = "etcd.service"\n[nodes]\n{nodes}'
    )
    prepared = prepare(splitbrain.Test(system=str(file), seed=1))  # This contacts no server.
    assert {fault.family for fault in prepared.plan.faults} == {"pause"}
    assert prepared.system.servers == 3
    assert prepared.system.cluster is not None
    assert prepared.system.cluster.commands["pause"] == "ssh {host} sudo -n systemctl kill -s STOP etcd.service"


def test_the_model_in_the_docs_allows_only_one_withdrawal() -> None:
    examples = re.findall(r"```python\n(.*?)```", (ROOT / "docs/how-to/workloads.md").read_text(), re.DOTALL)
    names: dict[str, Any] = {}
    exec(next(example for example in examples if "withdraw" in example), names)
    assert check(names["history"], names["account"]).validity == "invalid"
    assert check(names["history"][:2], names["account"]).validity == "valid"


def test_the_documented_ticket_model_checks_responses() -> None:
    examples = re.findall(r"```python\n(.*?)```", (ROOT / "docs/how-to/workloads.md").read_text(), re.DOTALL)
    names: dict[str, Any] = {}
    exec(next(example for example in examples if "beside=" in example), names)
    for answers, validity in (((3, 7, 8), "valid"), ((3, 7, 7), "invalid")):
        steps = [(0, "next", None, answer, "ok", 2 * place, 2 * place + 1) for place, answer in enumerate(answers)]
        crashed = (1, "next", None, None, "info", 0, None)
        assert check(build([*steps, crashed]), names["ticket"]).validity == validity  # type: ignore[list-item]


def test_the_examples_of_checks_in_python_run(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    text = (ROOT / "docs/how-to/check.md").read_text()
    (history,) = re.findall(r"```json\n(.*?)```", text, re.DOTALL)
    (tmp_path / "history.jsonl").write_text(history)
    monkeypatch.chdir(tmp_path)
    exec("".join(re.findall(r"```python\n(.*?)```", text, re.DOTALL)), {})
    assert "read x = 1" in capsys.readouterr().out


def test_the_index_names_every_page_of_the_manual() -> None:
    index = ROOT / "docs/index.md"
    linked = re.findall(r"\]\(([^)#:]+\.md)\)", index.read_text())
    assert {index, *(index.parent / page for page in linked)} == {*PAGES}


def test_the_table_of_findings_names_each_folder_with_a_report_and_a_script() -> None:
    named = re.findall(r"`([\w-]+)` \|$", (FINDINGS / "README.md").read_text(), re.MULTILINE)
    for file in ("README.md", "repeat.py"):
        assert sorted(path.parent.name for path in FINDINGS.glob(f"*/{file}")) == sorted(named)


def test_the_first_screen_of_the_readme_gets_a_new_user_started() -> None:
    first_screen = "\n".join((ROOT / "README.md").read_text().splitlines()[:30])
    for expected in (
        "linearizable",
        "&& splitbrain demo",
        "&& pytest",
        "$ splitbrain campaign primary_backup paxos sharded",
        "](docs/images/trace.png)",
    ):
        assert expected in first_screen


def test_the_planted_bugs_of_the_stores_are_counted_correctly() -> None:
    counts = {name: len(system(name).bugs) for name in ("primary_backup", "paxos", "sharded")}
    rows = re.findall(r"^\| `(\w+)` \|.*\| (\d+) \|", (ROOT / "docs/tutorial/stores.md").read_text(), re.MULTILINE)
    assert {name: int(count) for name, count in rows} == counts
    assert f"{sum(counts.values())} planted bugs" in (ROOT / "README.md").read_text()


def test_each_argument_in_the_api_has_a_type_a_default_and_a_meaning() -> None:
    sections = dict(re.findall(r"### (\w+)\n(.*?)(?=\n#)", (ROOT / "docs/reference/api.md").read_text(), re.DOTALL))
    assert '- **`liveness`** (`Duration` or `None`, default `"30s"`): ' in sections["external"]
    assert "- **`groups`** (`Mapping[str, Tolerance]`, required): " in sections["FaultModel"]
    assert {"System", "Deployment", "FaultModel", "Node"} <= sections.keys()
    assert "| `set_timer(name, delay, *args)` |" in sections["Context"]
    omitted = {"open_ended", "pins_operations", "holds", "traced", "sockets", "default_groups"}
    for name in sections.keys() - {"Adapter", "Node", "ClientNode", "Context", "Storage", "Message", "Monitor"}:
        items = re.findall(r"^- \*\*`([\w*]+)`\*\*(.*?): (.*)", sections[name], re.MULTILINE)
        parameters = inspect.signature(getattr(splitbrain, name)).parameters
        current = [each for each in parameters if each not in omitted and not each.startswith("_")]
        elsewhere = "".join(re.findall(r"\((?:commands.md#run|#external)\): (.*?)\.", sections[name]))
        named = [*re.findall(r"`(\w+)`", elsewhere), *(argument.lstrip("*") for argument, *_ in items)]
        assert sorted(named) == sorted(current), name
        for argument, label, meaning in items:
            assert meaning, f"describe {argument} below Args: in the docstring of {name}"
            assert re.fullmatch(r" \(`.+`, (required|optional|default .+)\)", label) or argument.startswith("**")


@pytest.mark.slow
@pytest.mark.sample
def test_the_generated_parts_are_current() -> None:
    # In a process of its own, because the generator imports the modules of a template.
    done = subprocess.run([sys.executable, ROOT / "docs/generate.py", "--check"], capture_output=True, text=True)
    assert done.returncode == 0, done.stderr


def test_the_invariant_of_the_manual_holds_for_raft_and_finds_two_leaders(monkeypatch: pytest.MonkeyPatch) -> None:
    section = (ROOT / "docs/reference/nodes.md").read_text().partition("## Invariants")[2]
    example = re.findall(r"```python\n(.*?)```", section, re.DOTALL)[0]
    module = ModuleType("watched")
    monkeypatch.setitem(sys.modules, module.__name__, module)
    exec(example, vars(module))
    assert splitbrain.run(splitbrain.Test(system="watched:system", seed=3)).record.grade == "valid"
    (monitor,) = module.system.monitors
    leader = SimpleNamespace(role=lambda: "leader", replica=SimpleNamespace(term=4))
    broken = monitor.observe(monitor.observe({}, "start", leader, "s1"), "start", leader, "s2")
    assert broken == splitbrain.Broken("s1 and s2 both lead in term 4")


def test_every_system_has_a_place_in_its_overview() -> None:
    overview, databases = (ROOT / "systems" / "README.md").read_text(), (ROOT / "docs/how-to/databases.md").read_text()
    for name, where in SYSTEMS.items():
        assert f"({where.partition(':')[0].rpartition('.')[2]}/README.md)" in overview, name
    for name, where in PROGRAMS.items():
        assert ".external." not in where or f"\n| `{name}` |" in databases, name


@pytest.mark.slow
@pytest.mark.parametrize("repository", ["", "https://example.org/somebody/splitbrain"])
def test_links_work_from_a_package_index(repository: str, monkeypatch: pytest.MonkeyPatch) -> None:
    given: dict[str, Any] = {}
    monkeypatch.setattr("setuptools.setup", lambda **keywords: given.update(keywords))
    monkeypatch.setenv("SPLITBRAIN_REPOSITORY", repository)
    monkeypatch.syspath_prepend(ROOT)  # for build_backend.py
    runpy.run_path(str(ROOT / "setup.py"))
    links = re.findall(r"\]\(([^)#]+)\)", given["long_description"])
    urls = [*links, *given["project_urls"].values()]
    assert bool(urls) == bool(repository)
    for url in urls:
        prefix, _, path = url.removeprefix(repository).partition("/HEAD/")
        assert url == repository or (prefix in ("/blob", "/raw") and (ROOT / path).exists()), url
