"""Systems, workloads and models in packages can be named by their paths, from any working directory."""

import re
import shlex
import subprocess
import sys
from pathlib import Path

import pytest

from splitbrain import Test, UsageError
from splitbrain.bench.checking.files.checker_choice import model_named
from splitbrain.bench.definition import catalogue
from splitbrain.bench.definition.paths import rebase_name
from splitbrain.bench.definition.python_files import locate
from splitbrain.bench.definition.user_files import hashes

PARTS = """
from splitbrain.bench.workloads.kv import WORKLOAD
from splitbrain.checkers.models.catalogue import MODELS
from splitbrain.systems.exactly_once import system

MODEL = MODELS["kv"].make()
"""
PACKAGE = {
    "__init__.py": "from .parts import *",
    "parts.py": PARTS,
    "relative.py": "from .parts import *",
    "absolute.py": "from shop.parts import *",
    "types.py": "",  # It must not replace the standard module in workers.
    "inner/__init__.py": "",
    "inner/system.py": "from ..parts import *",
}


def write(folder: str, files: dict[str, str]) -> None:
    for name, text in files.items():
        path = Path(folder, name)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)


@pytest.fixture(autouse=True)
def package(monkeypatch, in_tmp_path):
    monkeypatch.setattr(sys, "path", [*sys.path])
    write(".", {"pyproject.toml": "", "other/empty": ""})
    write("src/shop", PACKAGE)
    yield
    for name in [name for name in sys.modules if name.partition(".")[0] == "shop"]:
        del sys.modules[name]


@pytest.mark.parametrize(
    ("folder", "path"),
    [
        (".", "src/shop"),
        (".", "src/shop/relative.py"),
        (".", "src/shop/absolute.py"),
        ("src", "shop"),
        ("src", "./shop/"),
        ("other", "../src/shop/inner/system.py"),
        ("src/shop/inner", "system.py"),
        ("src/shop/inner", ".."),
    ],
)
def test_a_path_names_the_same_objects_as_an_import(monkeypatch, folder, path):
    monkeypatch.chdir(folder)
    test = Test(path, workload=f"{path}:WORKLOAD", seed=0)
    parts = sys.modules["shop.parts"]
    assert catalogue.system(test.system) is catalogue.system(f"{path}:system") is parts.system
    assert catalogue.workload(test.workload) is parts.WORKLOAD
    assert model_named(f"{path}:MODEL") is parts.MODEL
    assert {"shop/__init__.py", "shop/parts.py"} <= hashes(test).keys()


def test_a_package_need_not_export_its_system():
    assert catalogue.canonical("src/shop/inner") == "src/shop/inner/system.py:system"


def test_a_bundled_name_takes_precedence_over_a_folder():
    write("raft", PACKAGE)
    assert catalogue.canonical("raft") == "raft"


def test_a_shadowed_package_is_refused():
    write("src/json", PACKAGE)
    with pytest.raises(UsageError, match="another module is already called json: rename the package"):
        catalogue.system("src/json/relative.py")


@pytest.mark.parametrize(
    ("folder", "source", "module"),
    [
        ("checks", "import helper", "store"),
        ("checks", "import checks.helper", "checks.store"),
        ("checks", "import helper, checks.helper", "store"),
        ("checks", "import checks.helper\nclass Ping(Message): ...", "store"),
        ("checks", "try: from . import helper\nexcept ImportError: import helper", "store"),
        ("adapters/click", "import click", "store"),
        ("plain/checks", "from .. import helper", "plain.checks.store"),
    ],
)
def test_a_file_that_relies_on_being_a_script_remains_one(folder, source, module):
    write(folder, {"__init__.py": "", "helper.py": "", "store.py": source})
    assert locate(f"{folder}/store.py").name == module


def test_a_configured_workload_is_found_from_another_folder():
    assert rebase_name("src", "shop.relative:WORKLOAD") == "src/shop/relative.py:WORKLOAD"
    assert rebase_name("src", "shop:WORKLOAD") == "src/shop/__init__.py:WORKLOAD"


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.parametrize("system", ["src/shop", "src/shop/inner/system.py"])
def test_a_failure_is_reproduced_by_new_processes(system):
    def failing(line: str, folder: str = ".") -> str:
        done = subprocess.run([sys.executable, "-m", *shlex.split(line)], cwd=folder, capture_output=True, text=True)
        assert done.returncode == 1, done.stdout + done.stderr
        return done.stdout

    test = f"{system} --workload src/shop/absolute.py:WORKLOAD --bug no-table --faults network --operations 30"
    output = failing(f"splitbrain campaign {test} --max-failures 1 -j1 --keep 1 --no-shrink --keep-bundle -v")
    assert "INVALID" in failing(re.search(r"splitbrain run .*", output)[0] + " --no-shrink --runs-dir again")
    assert "Same as recorded" in failing("splitbrain replay ../runs/latest", "other")
    failing("splitbrain shrink runs/latest -j1 --emit-test other/test_shop.py")
    assert "AssertionError" in failing("pytest test_shop.py", "other")
    Path("src").rename("moved")
    assert "Same as recorded" in failing("splitbrain replay runs/latest --bundle")
