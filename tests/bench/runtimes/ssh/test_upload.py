"""The upload contains every package that a host imports, except for the databases' drivers."""

import ast
import io
import json
import subprocess
import sys
import zipfile
from collections.abc import Iterator
from pathlib import Path

import pytest
from installations import python_with

from splitbrain import Test
from splitbrain.bench.definition import catalogue
from splitbrain.bench.runtimes.ssh.agent import LIBRARY_FOLDER
from splitbrain.bench.runtimes.ssh.upload import LIBRARIES, upload_for
from splitbrain.support.installation import install_command
from splitbrain.support.module_path import LIBRARIES_VARIABLE
from splitbrain.systems.external.catalogue import DRIVER_MODULES

NEVER_ON_A_HOST = {
    "standard_output.py": {"_typeshed"},
    "preload.py": {"elftools"},
    "history.py": {"matplotlib", "pandas"},
}
"""Imports for type checkers, for the shims, and for the analysis of a history."""
HOST = """
import json, sys
import splitbrain.bench.runtimes.adapters.host, splitbrain.bench.runtimes.node_processes.host
from splitbrain import Adapter, Command, Group, Http, Knob, Lines, Node, Process, Redis, Tls, external, store
from splitbrain.bench.definition import catalogue
from splitbrain.bench.runtimes.adapters.driver_stubs import system_without_drivers

for name in catalogue.SYSTEMS:
    catalogue.system(name)
for name in catalogue.DATABASES:
    system_without_drivers(name)
print(json.dumps([module.__file__ for name, module in sys.modules.items() if name.startswith("splitbrain")]))

from splitbrain.systems.external.redis.link import Redis
Redis()
"""


@pytest.fixture(scope="module")
def host(tmp_path_factory: pytest.TempPathFactory) -> subprocess.CompletedProcess[str]:
    """A Python with only an outdated driver, which loads all bundled systems from the upload, and calls a driver."""
    code = tmp_path_factory.mktemp("code")
    with zipfile.ZipFile(io.BytesIO(upload_for(Test("raft"), catalogue.system("raft")).installed)) as archive:
        archive.extractall(code)
    (code / "redis.py").write_text("raise TypeError('too old')")
    (code / "redis-4.3.4.dist-info").mkdir()
    (code / "redis-4.3.4.dist-info" / "METADATA").write_text("Name: redis\nVersion: 4.3.4\n")
    variables = {LIBRARIES_VARIABLE: str(code / LIBRARY_FOLDER)}
    command = [python_with(tmp_path_factory.mktemp("python")), "-B", "-c", HOST]
    return subprocess.run(command, cwd=code, env=variables, capture_output=True, text=True)


def imported_packages(file: str) -> Iterator[str]:
    for node in ast.walk(ast.parse(Path(file).read_bytes())):
        if isinstance(node, ast.Import):
            yield from (alias.name.partition(".")[0] for alias in node.names)
        elif isinstance(node, ast.ImportFrom) and not node.level:
            yield str(node.module).partition(".")[0]


@pytest.mark.slow
def test_the_modules_on_a_host_import_only_uploaded_packages(host: subprocess.CompletedProcess[str]) -> None:
    """It reads their source, because a function may import a package later, and a stub may hide a missing one."""
    assert host.stdout, host.stderr
    available = {"splitbrain", *sys.stdlib_module_names, *LIBRARIES, *DRIVER_MODULES}
    others = {file: set(imported_packages(file)) - available for file in json.loads(host.stdout)}
    assert {Path(file).name: names for file, names in others.items() if names} == NEVER_ON_A_HOST


@pytest.mark.slow
def test_a_call_of_a_driver_says_what_is_missing(host: subprocess.CompletedProcess[str]) -> None:
    assert host.stderr.endswith("the adapter calls redis.Redis on this host: install it there\n"), host.stderr


def test_installation_advice_on_a_host_names_a_virtual_environment(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv(LIBRARIES_VARIABLE, "uploaded")
    assert install_command("pysyncobj").startswith("pip install msgspec pysyncobj in a virtual environment")
