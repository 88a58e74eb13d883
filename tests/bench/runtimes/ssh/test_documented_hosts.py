"""Remote mode on hosts that have only what the manual asks for. `bash .ci/run servers` runs this."""

import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import msgspec
import pytest
from installations import python_with, python_with_splitbrain
from kv_project import TEMPLATE
from proxied_hosts import ProxiedHosts, proxied_hosts
from sshd import SYSTEM_PATH

from splitbrain.bench.exit_codes import BAD_INPUT

pytestmark = pytest.mark.servers

SHORT = "--seed 1 --operations 30 --no-shrink"
VENV_PYTHON = "~/splitbrain-venv/bin/python"
ONE_SERVER = f"--host db1 --servers 1 --network loopback --faults none {SHORT}"


@pytest.fixture(scope="module")
def python(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return python_with_splitbrain(tmp_path_factory.mktemp("python"), "remote")


@pytest.fixture
def hosts(tmp_path: Path) -> Iterator[ProxiedHosts]:
    with proxied_hosts(tmp_path) as started:
        yield started


@pytest.fixture
def project(tmp_path: Path) -> Path:
    """The project of `splitbrain new --kind store`."""
    return shutil.copytree(TEMPLATE.with_name("store"), tmp_path / "project")


@pytest.fixture
def run(python: Path, hosts: ProxiedHosts, project: Path):
    """A function that runs `splitbrain run`, asserts its exit code, and returns its output or its one-line error."""

    def run(arguments: str, code: int = 0) -> str:
        variables = {"HOME": str(hosts.client_home), "PATH": SYSTEM_PATH}
        command = [python, "-m", "splitbrain", "run", *arguments.split()]
        done = subprocess.run(command, cwd=project, env=variables, capture_output=True, text=True)
        assert done.returncode == code, done.stdout + done.stderr
        if code != BAD_INPUT:
            return done.stdout
        _, error = done.stderr.splitlines()
        return error

    return run


def install_msgspec(hosts: ProxiedHosts) -> None:
    """Create the virtual environment that the errors advise."""
    (packages,) = python_with(hosts.home / "splitbrain-venv").parents[1].glob("lib/*/site-packages")
    shutil.copytree(msgspec.__path__[0], packages / "msgspec")


def test_a_database_and_a_declared_store_run_through_a_proxy_command(run, hosts: ProxiedHosts) -> None:
    options = f"--host db1 --host db2 --host db3 --network proxies --faults none {SHORT}"
    assert run(f"etcd {options}").startswith("VALID")
    assert run(f"kvstore.py {options}").startswith("VALID")
    assert [name for name in hosts.administer("ls /tmp").split() if not name.startswith("splitbrain-bundles")] == []


@pytest.mark.long
def test_a_proxy_command_may_run_sshd_without_a_network(run) -> None:
    assert run(f"kvstore.py {ONE_SERVER.replace('db1', 'bastion')}").startswith("VALID")


@pytest.mark.long
def test_a_host_that_cannot_load_the_uploaded_msgspec_uses_the_advised_venv(run, hosts, project: Path) -> None:
    foreign = shutil.copytree(msgspec.__path__[0], project / "foreign" / "msgspec")
    for compiled in foreign.glob("*.so"):
        compiled.rename(foreign / "_core.cpython-399-other.so")
    with (project / "kvstore.py").open("a") as declaration:  # This makes the upload differ from the host's platform.
        declaration.write(f"import msgspec, os\nif os.path.isdir('{foreign}'): msgspec.__path__ = ['{foreign}']")

    error = run(f"kvstore.py {ONE_SERVER}", BAD_INPUT)
    assert "cannot load the uploaded msgspec" in error
    assert "-m venv ~/splitbrain-venv && ~/splitbrain-venv/bin/pip install msgspec" in error
    assert error.endswith(f"--remote-python '{VENV_PYTHON}'")
    install_msgspec(hosts)
    assert run(f"kvstore.py {ONE_SERVER} --remote-python {VENV_PYTHON}").startswith("VALID")


@pytest.mark.long
def test_a_noexec_folder_is_reported_only_if_it_is_in_the_way(run, hosts: ProxiedHosts, project: Path) -> None:
    # Without `bind`, mount repeats the owner's uid, which does not exist in the namespace of a user other than root.
    hosts.administer("mount -o remount,bind,noexec /tmp")
    assert "db1: /tmp is mounted noexec, so the uploaded msgspec" in run(f"kvstore.py {ONE_SERVER}", BAD_INPUT)

    install_msgspec(hosts)
    options = f"{ONE_SERVER} --remote-python {VENV_PYTHON}"
    assert run(f"kvstore.py {options}").startswith("VALID")
    shutil.copy(TEMPLATE / "kv.py", project)
    shutil.copy("/bin/true", project / "kvd")
    for system in ("kv.py", "etcd --binary ./kvd"):
        assert "db1: kvd cannot be executed, because /tmp is mounted noexec: " in run(f"{system} {options}", BAD_INPUT)


def test_output_of_bashrc_is_reported(run, hosts: ProxiedHosts) -> None:
    (hosts.home / ".bashrc").write_text("echo Welcome!")
    assert "db1: its shell prints text at login" in run(f"kvstore.py {ONE_SERVER}", BAD_INPUT)


def test_the_traceback_of_a_remote_process_is_quoted(run, project: Path) -> None:
    with (project / "kvstore.py").open("a") as declaration:
        declaration.write("import os\nif 'SSH_CONNECTION' in os.environ: raise BaseException('only on a host')")
    error = run(f"kvstore.py {ONE_SERVER}", BAD_INPUT)
    assert "db1: the remote process that runs the server exited with code 1: " in error
    assert error.endswith("BaseException: only on a host")


@pytest.mark.long
def test_a_python_server_does_not_get_the_uploaded_packages(run, project: Path) -> None:
    server = project / "kvserver.py"
    server.write_text(f"import importlib.util\nassert not importlib.util.find_spec('h11')\n{server.read_text()}")
    assert run(f"kvstore.py {ONE_SERVER}").startswith("VALID")
