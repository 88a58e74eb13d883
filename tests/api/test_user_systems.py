"""Systems of others: what the manual shows, pasted as readers do it, and what `splitbrain new` writes."""

import os
import re
import shutil
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from types import ModuleType

import pytest
from seed_search import is_inconclusive

from splitbrain import ClientNode, Deployment, FaultModel, run
from splitbrain.bench.cli import main
from splitbrain.bench.cli.new import KINDS, TEMPLATES
from splitbrain.bench.exit_codes import BAD_INPUT
from splitbrain.bench.kits.catalogue import KITS
from splitbrain.bench.runtimes.node_simulator import Simulation

ROOT = Path(__file__).parents[2]
GUIDES = (ROOT / "docs/how-to" / f"{name}.md" for name in ("own-server", "workloads"))
PAGE = "\n".join(guide.read_text() for guide in GUIDES)
FILES = dict(re.findall(r"`(\w+\.py)`:\n\n```python\n(.*?)```", PAGE, re.DOTALL))
SHELL = "".join(re.findall(r"```sh\n(.*?)```", PAGE, re.DOTALL))
COMMANDS = re.findall(r"^splitbrain run (?!.*--until-failure|.*# fails)([^#\n]*)", SHELL, re.MULTILINE)
UNSHOWN = {"registerd.py", "registers.py"}
"""The files of a project that no page shows."""
SEEDS = range(40)


def command_output(where: Path, *command: str) -> str:
    """What a command says whose folder is `where`. There is nothing on the path but what is installed."""
    environment = {name: value for name, value in os.environ.items() if name != "PYTHONPATH"}
    environment |= {"COLUMNS": "120", "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    environment["PYTEST_PLUGINS"] = "splitbrain.bench.testing.pytest_plugin"
    done = subprocess.run([sys.executable, "-m", *command], capture_output=True, text=True, env=environment, cwd=where)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@pytest.fixture(scope="module")
def documented_project(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A folder with the files of the page and of the server's project, and nothing else."""
    folder = tmp_path_factory.mktemp("pasted")
    for name, code in FILES.items():
        (folder / name).write_text(code)
    for name in UNSHOWN:
        shutil.copy(TEMPLATES / "server" / name, folder)
    return folder


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.parametrize("command", [command for command in COMMANDS if not command.endswith("registers")])
def test_the_commands_of_the_page_run_in_a_folder_with_its_files(documented_project: Path, command: str) -> None:
    if "my_etcd" in command and shutil.which("etcd") is None:
        pytest.skip("there is no etcd")
    words = [word.strip('"') for word in re.findall(r'"[^"]*"|\S+', command)]
    seeds = ["--seeds", "2"] if "--seeds" in words else []
    time = [] if "my_etcd" in command else ["--time", "5s"]  # etcd needs seconds to elect a leader
    said = command_output(documented_project, "splitbrain", "run", *words, "--seed", "1", *time, *seeds)
    assert said.startswith("VALID")


@pytest.mark.servers
@pytest.mark.slow
@pytest.mark.long
@pytest.mark.timeout(900)
def test_the_weak_setting_of_the_page_fails(
    documented_project: Path,
    installed: Callable[[str], object],
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    installed("etcd")
    (plan,) = re.findall(r"`cut.json`:\n\n```json\n(.*?)```", PAGE, re.DOTALL)
    (command,) = re.findall(r"^splitbrain (run .*)# fails$", SHELL, re.MULTILINE)
    (documented_project / "cut.json").write_text(plan)
    monkeypatch.chdir(documented_project)
    assert main.run([*command.split(), "--seed", "1", "--quiet"]) == 1
    assert "INVALID  stale read" in capsys.readouterr().out


def test_documented_files_match_the_server_template() -> None:
    files = (TEMPLATES / "server").glob("*.py")
    written = {path.name: path.read_text() for path in files if not path.name.startswith("test_")}
    assert {name: written[name] for name in written.keys() - UNSHOWN}.items() <= FILES.items()


@pytest.mark.slow
@pytest.mark.long
def test_with_an_entry_point_a_system_has_a_name(documented_project: Path, tmp_path: Path) -> None:
    source = shutil.copytree(
        documented_project, tmp_path / "source", ignore=shutil.ignore_patterns("runs", "__pycache__")
    )
    (project,) = re.findall(r"```toml\n(.*?)```", (ROOT / "docs/reference/adapters.md").read_text(), re.DOTALL)
    (source / "pyproject.toml").write_text(project)
    pytest.importorskip("setuptools")
    # An editable installation with nothing around it: pip would fetch what it needs first, and take ten times as long.
    build = "from setuptools import setup; setup()"
    site = tmp_path / "site"
    done = subprocess.run(
        [sys.executable, "-c", build, "-q", "build_py", "-d", str(site), "egg_info", "-e", str(site)],
        capture_output=True,
        text=True,
        cwd=source,
    )
    assert done.returncode == 0, done.stderr
    assert "registers  " in command_output(site, "splitbrain", "list", "systems")


@pytest.mark.slow
@pytest.mark.long
def test_new_projects_pass_their_own_tests(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """The service and the server in C have bugs, which test_tutorial.py finds."""
    for kind in KINDS:
        place = tmp_path / f"a {kind}"
        assert main.run(["new", str(place), "--kind", kind]) == 0
        commands = capsys.readouterr().out.partition("Next:\n")[2].splitlines()
        assert commands[0].startswith(f"  cd '{place}' && {'cc' if kind == 'c' else 'splitbrain run'} ")
        assert len(commands) == 3
    assert " passed" in command_output(tmp_path, "pytest", "-q", "-p", "no:cacheprovider", "--ignore", "a service")


def test_missing_pytest_gets_an_install_hint(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr("splitbrain.bench.cli.new.find_spec", lambda name: None)
    assert main.run(["new", str(tmp_path)]) == 0
    assert capsys.readouterr().out.endswith("\n  pip install pytest && pytest\n")


def test_a_new_project_replaces_nothing(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    (tmp_path / "tickets.py").write_text("mine")
    assert main.run(["new", "."]) == BAD_INPUT
    assert capsys.readouterr().err == ("splitbrain: tickets.py already exists: choose a different directory\n")
    assert [path.name for path in tmp_path.iterdir()] == ["tickets.py"]
    assert main.run(["new", "tickets.py/inside"]) == BAD_INPUT
    assert main.run(["new", "other", "--kind", "sever"]) == BAD_INPUT
    assert capsys.readouterr().err == (
        "splitbrain: tickets.py/inside: cannot be written: Not a directory\n"
        f"splitbrain: --kind sever: choose from {', '.join([*KINDS, *KITS])}\n"
    )


@pytest.mark.slow
@pytest.mark.long
def test_the_nodes_are_correct_whatever_the_seed(monkeypatch: pytest.MonkeyPatch) -> None:
    """Among these seeds are messages that arrive twice, answers for a client that was replaced, and kills."""
    monkeypatch.syspath_prepend(TEMPLATES / "nodes")
    results = {seed: run("nodes:system", seed=seed) for seed in SEEDS}
    assert {seed: each for seed, each in results.items() if not (each or is_inconclusive(each))} == {}
    assert sum(map(bool, results.values())) > len(SEEDS) * 3 / 4


@pytest.mark.slow
@pytest.mark.long
def test_the_nodes_run_as_real_processes(tmp_path: Path) -> None:
    shutil.copy(TEMPLATES / "nodes/nodes.py", tmp_path)
    output = command_output(tmp_path, "splitbrain", "run", "nodes.py", "--mode", "real", "--seed", "1", "--time", "5s")
    assert re.search("^VALID", output, re.MULTILINE)


def test_the_node_of_the_reference_page_runs(monkeypatch: pytest.MonkeyPatch) -> None:
    code = re.findall(r"```python\n(.*?)```", (ROOT / "docs/reference/nodes.md").read_text(), re.DOTALL)[0]
    module = ModuleType("reference_page")
    monkeypatch.setitem(sys.modules, module.__name__, module)
    exec(code, vars(module))
    servers = {"s1": module.Watcher, "s2": module.Watcher}
    simulation = Simulation(Deployment(servers, {}, ClientNode), 0, 1, model=FaultModel({}, None, ""))
    simulation.advance(250_000_000)
    assert [line.split(" ", 1)[1] for line in simulation.logs["s1"]] == ["heard from 0 others"] * 2
