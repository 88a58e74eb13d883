"""A project's modules cannot replace the modules that Splitbrain needs, in any of its processes."""

import os
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from dask_cluster import dask_cluster
from traced import needs_tracer

import splitbrain
from splitbrain.bench.runner.replay_command import _remote_options
from splitbrain.support.module_path import STANDARD_MODULES

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("in_tmp_path")]

TEMPLATES = Path(splitbrain.__file__).parent / "bench" / "templates"
STANDARD = ("types", "queue", "mmap", "logging", "random", "json", "socket", "select", "secrets", "statistics")
LIBRARIES = ("click", "msgspec", "jinja2", "cloudpickle")
NEEDED_BY_RUNPY = ("types",)
SYSTEM = """
from dataclasses import replace
import mailbox, redis
from splitbrain.systems.ping_pong import system as bundled

assert mailbox.IS_OWN and redis.IS_OWN

def deploy(*arguments):
    return bundled.deploy(*arguments)

system = replace(bundled, deploy=deploy)
"""
SHORT = "--faults none --operations 20 --seed 1 --no-shrink"


def add_clashing_modules(folder: str, without: tuple[str, ...] = ()) -> None:
    for name in {*STANDARD, *LIBRARIES}.difference(without):
        Path(folder, f"{name}.py").write_text(f"raise SystemExit('the project has replaced {name}')")


@pytest.fixture(autouse=True)
def project(in_tmp_path: None) -> None:
    Path("kv").mkdir()
    add_clashing_modules("kv")
    Path("kv/nodes.py").write_text(SYSTEM)
    for name in ("mailbox", "redis"):
        Path(f"kv/{name}.py").write_text("IS_OWN = True")


def python(arguments: str, code: int = 0, folder: str = ".", **variables: str) -> str:
    command = [sys.executable, *shlex.split(arguments)]
    done = subprocess.run(command, cwd=folder, env=os.environ | variables, capture_output=True, text=True)
    output = done.stdout + done.stderr
    assert done.returncode == code, output
    assert "the project has replaced" not in output
    return output


@pytest.mark.real_time
@pytest.mark.long_except("campaign --seeds 1")
@pytest.mark.parametrize("command", ["run", "campaign --seeds 1", "run --mode real"])
def test_a_system_passes(command: str) -> None:
    add_clashing_modules(".", without=NEEDED_BY_RUNPY)
    Path("mailbox.py").write_text("IS_OWN = False")  # The system's own folder comes first, in workers too.
    assert "warning" not in python(f"-m splitbrain {command} kv/nodes.py {SHORT}")


@pytest.mark.long
@pytest.mark.parametrize(("folder", "file"), [(".", "kv/nodes.py"), ("kv", "nodes.py")])
def test_a_failure_is_shrunk_to_a_test(folder: str, file: str) -> None:
    assert "INVALID" in python(f"-Pm splitbrain run {file} {SHORT} --bug previous-ping", 1, folder)
    python("-Pm splitbrain shrink runs/latest -j2 --emit-test test_kv.py", 1, folder)
    assert "INVALID" in python("-Pm pytest test_kv.py -p splitbrain", 1, folder, PYTEST_DISABLE_PLUGIN_AUTOLOAD="1")


@pytest.mark.long
def test_a_stored_python_path_and_a_bundle_are_replayed(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("PYTHONPATH", raising=False)
    Path("kv/types.py").unlink()  # On PYTHONPATH, it breaks Python itself.
    options = f"{SHORT} --bug previous-ping --seeds 1 --keep-bundle --include kv"
    python(f"-m splitbrain campaign nodes:system {options}", 1, PYTHONPATH="kv")
    assert "Same as recorded" in python("-m splitbrain replay runs/latest", 1)
    shutil.rmtree("kv")
    assert "Same as recorded" in python("-m splitbrain replay runs/latest --bundle", 1)


@pytest.mark.long
@pytest.mark.real_time
@pytest.mark.parametrize("mode", [pytest.param("simulated", marks=needs_tracer), "real"])
def test_an_external_server_keeps_its_own_modules(mode: str) -> None:
    Path("kv/server").mkdir()
    Path("kv/server/statistics.py").write_text("IS_OWN = True")
    server = (TEMPLATES / "store/kvserver.py").read_text()
    Path("kv/server/main.py").write_text(f"from statistics import IS_OWN\n{server}")
    Path("kv/store.py").write_text((TEMPLATES / "store/kvstore.py").read_text().replace("kvserver", "server/main"))
    assert "warning: `import" not in python(f"-m splitbrain run kv/store.py {SHORT} --mode {mode}")


@pytest.mark.long
@pytest.mark.real_time
def test_dask_workers_run_the_project(tmp_path_factory: pytest.TempPathFactory) -> None:
    pytest.importorskip("distributed")
    with dask_cluster(tmp_path_factory.mktemp("dask"), hidden=Path.cwd()) as cluster:
        cluster.add_worker("worker")
        options = f"{SHORT} --seeds 2 --include . --runs-dir ../runs --cluster {cluster.address}"
        assert "2 passed" in python(f"-Pm splitbrain campaign nodes.py {options}", folder="kv")


@pytest.mark.long
@pytest.mark.real_time
def test_ssh_agents_run_the_project(tmp_path_factory: pytest.TempPathFactory) -> None:
    sshd = pytest.importorskip("sshd")
    if reason := sshd.missing_requirement():
        pytest.skip(reason)
    with sshd.hosts(tmp_path_factory.mktemp("hosts"), 1) as hosts:
        options = f"{SHORT} --include . --runs-dir ../runs {shlex.join(_remote_options(sshd.remote_for(hosts)))}"
        python(f"-Pm splitbrain run nodes.py --mode remote {options}", folder="kv")


def test_lab_workers_start_in_the_project() -> None:
    program = (
        "import os; from splitbrain.bench.labs.workers import Workers\n"
        "with Workers(2) as workers: print(workers.submit([os.getppid])[0]() == os.getpid())"
    )
    assert python(f"-c '{program}'", folder="kv") == "True\n"


def test_importing_a_hidden_module_gives_one_warning() -> None:
    Path("kv/mailbox.py").write_text("from queue import Inbox")
    warning, error = python("-m splitbrain run kv/nodes.py", 254).splitlines()
    assert warning.startswith(f"warning: `import queue` skips {Path('kv/queue.py')},")
    assert "cannot import name 'Inbox'" in error


def test_an_application_that_imports_splitbrain_keeps_its_modules() -> None:
    Path("secrets.py").write_text("IS_OWN = True")
    python("-c 'import splitbrain; from secrets import IS_OWN'")


def test_a_server_that_imports_splitbrain_gets_no_needless_hook() -> None:
    python("-c 'import sys; before = [*sys.meta_path]; import splitbrain; assert sys.meta_path == before'")


def test_a_dependency_may_be_installed_in_any_folder() -> None:
    Path("target/click-9.0.dist-info").mkdir(parents=True)
    Path("target/click.py").write_text("raise SystemExit(9)")
    python("-c 'import sys; sys.path.insert(0, \"target\"); import splitbrain.bench.cli.main'", 9)


@pytest.mark.long
def test_all_standard_modules_that_splitbrain_loads_are_reserved() -> None:
    Path("load.py").write_text(
        "import contextlib, pkgutil, sys, splitbrain\n"
        "for module in pkgutil.walk_packages(splitbrain.__path__, 'splitbrain.'):\n"
        "    if not module.name.endswith(('.program', '.python_hook', '.pytest_plugin')):\n"
        "        with contextlib.suppress(ImportError): __import__(module.name)\n"
        "print(*sys.modules)"
    )
    loaded = sys.stdlib_module_names.intersection(python("load.py").split())
    assert {"asyncio", "mmap"} <= loaded <= STANDARD_MODULES
