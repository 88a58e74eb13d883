"""The contract of all modes: each family of faults has an effect there, or is refused with exit code 254."""

import os
import shlex
import signal
import socket
import subprocess
import sys
import tomllib
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

import msgspec
import pytest
from compose_project import until

from splitbrain.bench.cli.main import run as command
from splitbrain.bench.definition.network_names import FAULTS_BY_NETWORK
from splitbrain.bench.definition.test import Test
from splitbrain.bench.exit_codes import BAD_INPUT
from splitbrain.bench.pipeline.preparation import plan_of
from splitbrain.bench.runtimes.processes.networks import network
from splitbrain.bench.runtimes.processes.shims import library
from splitbrain.bench.runtimes.registry import KINDS, runtime_kind_for
from splitbrain.bench.runtimes.tracer.self_test import tracer_unavailable_reason
from splitbrain.bench.setup.setup import setup_of
from splitbrain.bench.storage.run_directory import read_record
from splitbrain.nemesis.family import CLOCKS, FAMILIES, FILE_ERRORS, STORAGE
from splitbrain.nemesis.fault import Fault, Trigger
from splitbrain.support.loading import resolve
from splitbrain.support.units import MILLISECOND, SECOND

pytestmark = pytest.mark.real_time

SERVER = Path(__file__).resolve().parents[2] / "helpers" / "single_server"
NODE = shlex.join([sys.executable, str(Path(__file__).parent / "maelstrom" / "maelstrom_nodes" / "broadcast.py")])

EVERYWHERE = {"kill", "pause", "crash", "clients.timeout"}
OF_MESSAGES = {"partition", "links.hold", *(family for family in FAMILIES if family.startswith("messages."))}
OF_PROCESSES = {"cpu.slow", "files.limit"}
OF_NODES = {*EVERYWHERE, *OF_MESSAGES, *STORAGE, *CLOCKS, "admin"}
OF_DATABASES = {*EVERYWHERE, *OF_PROCESSES, *CLOCKS, *FILE_ERRORS, "power", "corruption", "admin", "deploy"}
NOT_OF_MODES = {"admin", "patient-clients"}
"""The system and the runner carry these out, so a plan may have them in any mode."""

AMOUNTS = {
    "idle": {"delay": SECOND},
    "partition": {"shape": "isolate-fully"},
    "messages.delay": {"rate": 1.0, "delay": 5 * MILLISECOND},
    "old-messages": {"rate": 1.0},
    "clock.drift": {"rate": 0.1},
    "clock.jump": {"delay": 100 * MILLISECOND},
    "cpu.slow": {"rate": 0.5},
    "packets.delay": {"delay": 5 * MILLISECOND},
    "packets.reorder": {"rate": 1.0, "delay": 5 * MILLISECOND},
    "packets.bandwidth": {"bandwidth": 1000},
    "clients.timeout": {"delay": 1},
    "power": {"delay": 50 * MILLISECOND},
    "admin": {"type": "leave"},
}


@dataclass(frozen=True)
class Case:
    """A mode with a system, and the families that have an effect there."""

    kind: str
    arguments: str
    able: set[str]
    network: str = "loopback"
    lasts: int = 400 * MILLISECOND


CASES = {
    "simulated": Case("simulated", "raft_membership", OF_NODES | {"old-messages"}),
    "real": Case("real", "raft_membership --mode real", OF_NODES | OF_PROCESSES),
    "databases": Case("databases", "contract_store:system", OF_DATABASES),
    **{
        f"databases-{name}": Case("databases", "contract_store:system", OF_DATABASES | FAULTS_BY_NETWORK[name], name)
        for name in ("proxies", "namespaces")
    },
    "traced-databases": Case(
        "traced databases",
        "contract_store:system --mode simulated",
        OF_DATABASES - OF_PROCESSES | FAULTS_BY_NETWORK["proxies"] | {"disk.reorder", "disk.torn", "idle"},
    ),
    "maelstrom": Case(
        "maelstrom",
        f"maelstrom --mode real --workload broadcast --servers 3 -o settle=0s --bin {shlex.quote(NODE)}",
        EVERYWHERE | OF_MESSAGES | OF_PROCESSES,
    ),
    "traced": Case(
        "traced",
        f"maelstrom --workload broadcast --servers 3 -o settle=0s --bin {shlex.quote(NODE)}",
        EVERYWHERE | OF_MESSAGES | {*CLOCKS, "disk.loss", "disk.reorder", "disk.torn", "idle"},
    ),
    # Faults are half of `lasts` apart. Within `RECOVERED_AFTER_NS`, the kill's silence would count as the pause's.
    "running": Case("running", "cluster.toml", {"kill", "pause"}, lasts=4 * SECOND),
}

STORE = """
import os
import runpy
import sys
from dataclasses import replace

if __name__ == "__main__":  # The single server, which here also syncs its file.
    rename = os.replace

    def synced(new, old):
        with open(new) as file:
            os.fsync(file.fileno())
        rename(new, old)

    os.replace = synced
    del sys.argv[0]
    runpy.run_path(sys.argv[0], run_name="__main__")

import registers


class Syncing(registers.Registerd):
    admin = {"leave": lambda site: registers.Client(site)}

    def commands(self, site):
        return [[python, __file__, *rest] for python, *rest in super().commands(site)]


system = replace(registers.system, database=Syncing())


class Client(registers.Client):
    def __init__(self, site):
        self.socket = site.connect()
        self.file = self.socket.makefile("rw")


class Store:
    def connect(self, site):
        return Client(site)
"""


@pytest.fixture(params=CASES)
def case(request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Case:
    chosen = CASES[request.param]
    if chosen.kind != "simulated" and sys.platform != "linux":
        pytest.skip("processes are started on Linux only")
    if chosen.kind.startswith("traced") and tracer_unavailable_reason():
        pytest.skip(tracer_unavailable_reason())
    monkeypatch.chdir(tmp_path)
    (tmp_path / "contract_store.py").write_text(STORE)
    monkeypatch.delitem(sys.modules, "contract_store", raising=False)
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.syspath_prepend(SERVER)
    monkeypatch.setenv("PYTHONPATH", str(SERVER), prepend=os.pathsep)
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    return chosen


@pytest.fixture
def start(case: Case, tmp_path: Path) -> Iterator[str]:
    """Writes the file of a cluster of one server on loopback. Gives the command that starts the server."""
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    pid = tmp_path / "a.pid"
    server = shlex.join(map(str, (sys.executable, SERVER / "registerd.py", "127.0.0.1", port, tmp_path / "a.json")))
    line = f"setsid {server} >/dev/null 2>&1 </dev/null & echo $! >{shlex.quote(str(pid))}"
    (tmp_path / "cluster.toml").write_text(
        f'client = "contract_store:Store"\nrecipe = "pid files"\ntarget = "{{node}}.pid"\n'
        f"[nodes]\na = \"127.0.0.1:{port}\"\n[commands]\nstart = '''{line} '''\n"
    )
    yield line
    if pid.exists():
        with suppress(ProcessLookupError):
            os.kill(int(pid.read_text()), signal.SIGKILL)


def fault(family: str, unit: int, lasts: int) -> Fault:
    """A fault that begins after the one before it, and is strong enough to have an effect in a short time.

    Faults of links hit those of all servers, since one server may have left the cluster and get no messages.
    """
    if family == "stall":
        point = Trigger(moment="point", type="stall: before write")
        return Fault(unit=unit, family=family, at=point, lasts=lasts, on="trigger")
    on_links = family.startswith(("partition", "messages.", "packets.", "links.", "clients.", "old-"))
    at = Trigger(moment="stop", follows=unit - 1, wait=lasts // 4) if unit else lasts
    if family == "admin":  # It needs a leader, and counts only once it is answered.
        at, lasts = Trigger(moment="complete", n=10), 3 * lasts
    amounts = AMOUNTS.get(family, {"rate": 1.0} if FAMILIES[family].rate_range else {})
    return Fault(unit=unit, family=family, at=at, lasts=lasts, on="all" if on_links else "one", **amounts)


def plan_with_all(case: Case) -> list[Fault]:
    """One fault of each family, one after the other.

    A system need not survive a damaged disk: Raft may crash when it reads a torn write, and that ends the run. So the
    faults that damage a disk come last, and their servers stay down until the heal.
    The only server of the database may end when it finds its damaged file, so its crash follows its start at once.
    """
    is_database = "corruption" in case.able
    damaging = () if is_database else ("disk.loss", "disk.torn")
    final = ("corruption", "crash", *damaging)
    order = sorted(case.able, key=lambda family: (family in final, FAMILIES[family].kills, family))
    plan = [fault(family, unit, case.lasts) for unit, family in enumerate(order)]
    for unit, family in enumerate(order):
        if family in damaging:
            after_previous = Trigger(moment="start", follows=unit - 1, wait=case.lasts)
            plan[unit] = msgspec.structs.replace(plan[unit], at=after_previous, lasts=3600 * SECOND)
        elif family == "crash" and is_database:
            plan[unit] = msgspec.structs.replace(plan[unit], at=Trigger(moment="stop", follows=unit - 1))
    return plan


def run_case(case: Case, faults: str | list[Fault], *more: str) -> int:
    if not isinstance(faults, str):
        Path("plan.json").write_bytes(msgspec.json.encode(faults))
        faults = "plan.json"
    given = ("--network", case.network, "--faults", faults, "--beyond-tolerance", "--seed", "1", "--no-shrink", *more)
    return command(["run", *shlex.split(case.arguments), *given])


def listens() -> bool:
    host, _, port = tomllib.loads(Path("cluster.toml").read_text())["nodes"]["a"].partition(":")
    with socket.socket() as end:
        return end.connect_ex((host, int(port))) == 0


def test_every_mode_has_a_case() -> None:
    assert {case.kind for case in CASES.values()} == set(KINDS)


@pytest.mark.slow
@pytest.mark.usefixtures("start")
def test_the_other_families_are_refused_by_name_and_in_a_plan(case: Case, capsys: pytest.CaptureFixture[str]) -> None:
    with_threads = {"stall"} if case.kind.startswith("traced") else set()  # search/test_suspension.py shows its effect
    for family in (family for family in FAMILIES if family not in case.able | with_threads):
        plans = [] if family in NOT_OF_MODES else [[fault(family, 0, case.lasts)]]
        for faults in (family, *plans):
            assert run_case(case, faults) == BAD_INPUT, faults
            lines = capsys.readouterr().err.splitlines()
            (line,) = (line for line in lines if not line.startswith(("running ", "note: ")))
            assert line.startswith("splitbrain: faults: ")
            assert family.rpartition(".")[2] in line


@pytest.mark.slow
@pytest.mark.sample
def test_each_family_that_is_not_refused_has_an_effect(case: Case, start: str) -> None:
    if case.kind == "databases" and (reason := network.missing(case.network) or library.missing()):
        pytest.skip(reason)
    if case.kind == "running":
        subprocess.run(start, shell=True, check=True)
        until(listens)
    plan = plan_with_all(case)
    time = (len(plan) + 2) * case.lasts * 3 // 2 + 2 * SECOND
    run_case(case, plan, *f"--time {time}ns --operations 100000 --rate 50 --timeout 200ms --check-time 1s".split())
    record = read_record(Path("runs/latest"))
    assert record is not None
    assert [effect.family for effect in record.effects if effect.count] == [each.family for each in plan], (
        record.sentence
    )


@pytest.mark.parametrize("name", ["loopback", "namespaces"])
def test_the_swarm_beyond_tolerance_draws_only_what_a_database_can_have(name: str) -> None:
    tests = (Test(system="etcd", seed=seed, mode="real", network=name, beyond_tolerance=True) for seed in range(30))
    drawn = {fault.family for test in tests for fault in plan_of(setup_of(test)).faults}
    assert {"kill", "pause"} <= drawn <= (OF_DATABASES | FAULTS_BY_NETWORK[name]) - set(CLOCKS)


@pytest.mark.parametrize(
    ("given", "kind"),
    [
        ({"system": "raft"}, "simulated"),
        ({"system": "raft", "mode": "real"}, "real"),
        ({"system": "raft", "remote": ["127.0.0.1"]}, "real"),
        ({"system": "raft", "network": "proxies"}, "real"),
        ({"system": "etcd"}, "traced databases"),
        ({"system": "etcd", "network": "proxies"}, "databases"),
        ({"system": "maelstrom"}, "traced"),
        ({"system": "maelstrom", "mode": "real"}, "maelstrom"),
        ({"system": "gone:system", "workload": "register"}, "simulated"),
        ({"system": "gone.toml", "workload": "register", "mode": "running"}, "running"),
    ],
)
def test_the_kind_of_a_test_is_known_even_without_its_system(given: dict[str, object], kind: str) -> None:
    assert runtime_kind_for(Test(seed=1, **given)) is resolve(KINDS[kind])
