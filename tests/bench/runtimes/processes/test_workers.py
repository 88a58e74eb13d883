"""The clients of a database are processes inside the network of the test."""

import json
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import adapters
import pytest
from traced import needs_tracer

from splitbrain import Adapter, ContractError, Group, Test, UsageError, external, load, run
from splitbrain.bench.definition.network_names import FAULTS_BY_NETWORK
from splitbrain.bench.runtimes.processes.networks.network import missing

pytestmark = pytest.mark.real_time

SECOND = 1_000_000_000
HELPERS = Path(adapters.__file__).parent
PACKAGES = [entry for entry in sys.path if not entry.startswith(sys.base_prefix) or "-packages" in entry]
PYTHONS = (sys.executable, os.path.realpath(sys.executable))
"""The first may be a link through the home folder of root."""
ORDINARY = ("setpriv", "--reuid=65534", "--regid=65534", "--clear-groups", "env")


def adapter_test(adapter, **more):
    usual = {"seed": 1, "faults": "none", "operations": 20, "network": "loopback", "clients": 2}
    return Test(system=f"adapters:of_{adapter}", **usual | more)


@pytest.fixture(scope="module")
def c_driver():
    if shutil.which("cc") is None:
        pytest.skip("there is no C compiler")
    with tempfile.TemporaryDirectory() as folder:
        Path(folder).chmod(0o777)
        library = Path(folder, "driver.so")
        subprocess.run(["cc", "-shared", "-fPIC", "-pthread", HELPERS / "c_driver.c", "-o", library], check=True)
        yield library


@pytest.mark.slow
@pytest.mark.long_except("proxies-ordinary")
@pytest.mark.parametrize("user", ["root", "ordinary"])
@pytest.mark.parametrize("network", [name for name, families in FAULTS_BY_NETWORK.items() if "partition" in families])
def test_no_operation_of_a_driver_in_c_succeeds_during_a_full_partition(c_driver, network, user):
    """The driver also hangs in the partition, with the interpreter's lock, until its worker is ended."""
    if reason := missing(network):
        pytest.skip(reason)
    if user == "root" and os.geteuid():
        pytest.skip("this is not root")
    prefix = ORDINARY if user == "ordinary" and not os.geteuid() else ()
    folder = c_driver.parent / f"{network}-{user}"
    folder.mkdir()
    folder.chmod(0o777)
    environment = {**os.environ, "C_DRIVER": str(c_driver), "PYTHONPATH": os.pathsep.join(PACKAGES)}
    environment |= dict.fromkeys(("TMPDIR", "HOME"), str(folder))
    for python in PYTHONS:
        if not subprocess.run([*prefix, python, "-c", "import adapters"], env=environment).returncode:
            break
    else:
        pytest.skip("an ordinary user cannot run this installation")
    cut = {"family": "partition", "shape": "isolate-fully", "on": "n1", "at": SECOND // 2, "lasts": 2 * SECOND}
    (folder / "plan.json").write_text(json.dumps([cut]))
    command = f"run adapters:of_InC --network {network} --faults plan.json --time 3s --timeout 0.5s --clients 2"
    done = subprocess.run(
        [*prefix, python, "-m", "splitbrain", *command.split(), "--rate", "100", "--runs-dir", "runs"],
        cwd=folder,
        env=environment,
        capture_output=True,
        text=True,
    )
    histories = {path.resolve() for path in folder.glob("runs/**/history.jsonl")}
    assert len(histories) == 1, done.stderr
    history = load(histories.pop())
    start, stop = (next(each.time for each in history.nemesis if each.what == what) for what in ("start", "stop"))
    # A fault is recorded just after it has begun or ended. An operation that ends at its timeout shows the cut.
    during = [each for each in history.operations if start < each.invoked < stop - SECOND * 3 // 4]
    assert len(during) >= 2
    assert {each.outcome for each in during} == {"info"}
    assert any(each.outcome == "ok" and each.invoked > stop for each in history.operations)


@pytest.mark.slow
def test_an_exception_of_a_client_before_any_fault_is_an_error_that_names_its_line():
    with pytest.raises(ContractError, match=r"before any fault, client c0: KeyError: 'x' \(adapters.py:"):
        run(adapter_test("Broken", clients=1))


@pytest.mark.slow
def test_a_later_exception_of_a_client_is_a_crash_that_names_its_line():
    result = run(adapter_test("BreaksLater", clients=1))
    assert (result.record.grade, result.exit_code, result.found_by) == ("crashed", 1, ("crash",))
    assert result.record.sentence.startswith("client c0: KeyError: 'x' (adapters.py:")


@pytest.mark.slow
def test_a_driver_that_ends_its_process_costs_only_the_outcome_of_its_operation():
    result = run(adapter_test("Crashing", clients=1))
    assert result, result.record.sentence
    assert [each.outcome for each in result.history.operations].count("info") == 1
    assert "the process of client c0 exited (1 time): its driver may have crashed" in result.record.warnings[0]


@pytest.mark.slow
@pytest.mark.parametrize("network", ["loopback", "proxies", "namespaces"])
def test_a_worker_spends_none_of_its_first_timeout_on_imports(network):
    if reason := missing(network):
        pytest.skip(reason)
    assert run(adapter_test("ForbidsImports", network=network))


@pytest.mark.slow
def test_an_adapter_that_cannot_be_pickled_is_loaded_by_its_name():
    assert run(adapter_test("Locked"))


@pytest.mark.slow
def test_clients_of_an_adapter_that_shares_memory_are_threads():
    assert Test(system="adapters:of_Shared", seed=1).network == "proxies"
    assert run(adapter_test("Shared", network="proxies"))
    assert adapters.Shared.seen == {os.getpid()}
    with pytest.raises(UsageError, match=r"shares memory with Splitbrain.*use --network proxies or loopback"):
        run(adapter_test("Shared", network="namespaces"))


@pytest.mark.slow
def test_the_run_begins_when_the_cluster_takes_a_write():
    """Declared errors of `set_up` mean "not yet", and the first writes do not count as operations of the test."""
    result = run(adapter_test("Late"))
    outcomes = [each.outcome for each in result.history.operations]
    assert result, result.record.sentence
    assert outcomes[-20:] == ["ok"] * 20
    written_keys = {each.key for each in result.history if each.f != "read"}
    # The warm-up, the test, the probes, a read before each write probe, the final reads, and the unprobed keys' writes.
    assert len(outcomes) - outcomes.count("fail") == 3 + 20 + 2 * 2 + 2 + 5 + (len(written_keys) - 2)


@pytest.mark.slow
def test_the_first_writes_do_not_make_a_run_without_writes_valid():
    assert run(adapter_test("Tiring")).record.grade == "vacuous"


@pytest.mark.slow
def test_groups_start_in_order_and_only_a_server_that_a_client_names_is_recorded(tmp_path):
    result = run(adapter_test("Tiers", servers=2), tmp_path / "run", keep_data=True)
    assert result, result.record.sentence
    before = {path.parent.name: path.read_text() for path in (tmp_path / "run" / "data").glob("*/before")}
    assert before == {"store1": "", "gateway1": "store1", "gateway2": "store1 gateway1"}
    asked = json.loads((tmp_path / "run" / "servers.json").read_text())["asked"]
    assert asked == {str(each.index): "gateway2" for each in result.history.operations if each.node == "c1"}
    assert load(tmp_path / "run" / "history.jsonl").operations == result.history.operations


@pytest.mark.parametrize(
    ("declared", "error"),
    [
        ({"refused": KeyError}, "use a tuple of exception classes"),
        ({"groups": (Group(),)}, "use a dictionary of groups"),
        ({"groups": {"c": Group()}}, "not a valid group name"),
        ({"groups": {"store": Group(0)}}, "use 1 or more"),
        ({"groups": {"store": Group(clients=False)}}, "clients have no server to connect to"),
    ],
)
def test_invalid_declarations_are_rejected(declared, error):
    with pytest.raises(UsageError, match=error):
        external("mine", "", type("Mine", (Adapter,), declared)(), workloads=("register",))


def test_members_change_only_where_the_adapter_has_the_methods():
    for more in ({}, {"beyond_tolerance": True}):
        with pytest.raises(UsageError, match="faults: members "):
            run(adapter_test("Plain", faults="members", **more))


@pytest.mark.slow
@pytest.mark.long
@needs_tracer
def test_a_server_at_another_port_is_refused_and_one_that_opens_its_port_late_is_not():
    options = {"seed": 1, "faults": "none", "operations": 20, "clients": 2, "mode": "simulated"}
    with pytest.raises(ContractError, match="n1 listens at 9001, not at 7000"):
        run("adapters:of_Lazy", **options)
    assert run("adapters:of_LazyAndSlow", **options)
    assert run("adapters:of_LazyWithReady", **options)
