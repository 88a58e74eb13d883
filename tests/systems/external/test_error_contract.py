"""The contract of every adapter: if a server applies a write and returns an unlisted error, the outcome is unknown.

Each write goes through the runner's session, the adapter and its real driver. As a control, a listed error must give a
definite outcome, so that a checker would report the applied write.
"""

import re
import runpy
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack
from dataclasses import dataclass, replace
from pathlib import Path
from types import SimpleNamespace

import failing_servers as servers
import pytest
from pika.spec import Basic, Channel

from splitbrain import Invocation, Redis, Site, Value, store
from splitbrain.bench.runtimes.maelstrom.requests import READS, REQUESTS, parse_reply
from splitbrain.bench.runtimes.processes.clients.session import Result, Session
from splitbrain.support.loading import resolve
from splitbrain.systems.database import dial
from splitbrain.systems.external.catalogue import DATABASES, missing_driver
from splitbrain.systems.system import TRANSACTIONAL, System

pytestmark = pytest.mark.real_time

TEMPLATES = Path(__file__).parents[3] / "bench" / "templates"


def op(f: str, value: Value = None, key: Value = "x") -> Invocation:
    return Invocation(operation=1, process=0, f=f, key=key, input=value, time=0)


WRITE, CAS = op("write", 1), op("cas", (None, 1))
WRITES = {
    "read_write": [WRITE],
    "readers": [WRITE, CAS],
    "register": [WRITE, CAS],
    "set": [op("add", 1, None)],
    "bank": [op("transfer", (0, 1, 1), None)],
    "queue": [op("enqueue", 1, None)],
    "watch": [op("put", 1), op("delete"), op("compact", 1, None)],
    "objects": [op("put", 1), op("create", 1), op("put-if", ("tag", 1)), op("delete"), op("delete-if", "tag")],
    "ranges": [op("txn", (("w", 1, 1), ("delete", 2, None)), None)],
    **{workload: [op("txn", (("w", 1, 1), ("append", 2, 1)), None)] for workload in TRANSACTIONAL},
}


@dataclass(frozen=True)
class Case:
    """An adapter's protocol and errors.

    Attributes:
        unlisted: Errors, keyed by a part of the recorded message. It shows that the client did receive the error.
        listed: A definite error, or None if no response makes this adapter record a failed write.
        control: The operation that gets the listed error.
        unsupported: The operations that the client rejects without a request.
    """

    protocol: Callable[[servers.Peer], None]
    unlisted: Mapping[str, object]
    listed: object
    control: Invocation = CAS
    unsupported: tuple[str, ...] = ()


def pysyncobj(peer: servers.Peer) -> None:
    """The real server's request handler, on a replicated store that raises the error."""
    program = pytest.importorskip("splitbrain.systems.external.pysyncobj.program")

    def write(*arguments: object, **_: object) -> None:
        raise program.SyncObjException(peer.apply(arguments))

    program.store = SimpleNamespace(write=write, cas=write, add=write)
    program.Handler.handle(peer)


REDIS = Case(
    servers.redis,
    {
        "upstream failure": "upstream failure",
        "no reply": "TIMEOUT no reply",
        "became": "ERR the server became READONLY",
        "BUSYGROUP": "BUSYGROUP is not BUSY",
        "discarded": "EXECABORT discarded",  # redis-py has a class for this error.
    },
    listed="OOM no memory",
)
POSTGRES = Case(servers.postgres, {state: state for state in ("08P01", "40003", "57014")}, listed="40001")
CASES = {
    "etcd": Case(
        servers.web,
        {"leader changed": (503, '{"message": "etcdserver: leader changed"}'), "upstream": (502, '"upstream"')},
        listed=(429, '{"message": "etcdserver: too many requests"}'),
    ),
    "galera": Case(servers.mariadb, {str(number): number for number in (1180, 1062, 9001)}, listed=1213),
    "mongodb": Case(
        servers.mongodb,
        {
            "upstream": {"ok": 0, "code": 8, "errmsg": "upstream"},
            "replication": {"ok": 1, "n": 1, "writeConcernError": {"code": 64, "errmsg": "replication"}},
        },
        listed=None,
        unsupported=("compact",),
    ),
    "nats": Case(servers.nats, {"10077": 10077}, listed=10071),
    "ovsdb": Case(
        servers.ovsdb,
        {"canceled": {"error": "canceled"}, "I/O error": {"result": [{"error": "I/O error"}]}},
        listed=None,
    ),
    "patroni": POSTGRES,
    "postgres": POSTGRES,
    "pysyncobj": Case(pysyncobj, {"PySyncObj: 5": 5, "Timeout": "Timeout"}, listed=1),
    "rabbitmq": Case(
        servers.rabbitmq, {"not confirmed": Basic.Nack(1), "541": Channel.Close(541, "error", 0, 0)}, listed=None
    ),
    "redis": REDIS,
    "redis_cluster": REDIS,
    "s3": Case(
        servers.web,
        {"OperationAborted": (409, "<Error><Code>OperationAborted</Code></Error>"), "403": (403, "")},
        listed=(403, "<Error><Code>AccessDenied</Code></Error>"),
    ),
    "zookeeper": Case(servers.zookeeper, {"OperationTimeout": -7, "SystemZookeeper": -1}, listed=-110),
    "c/kv.py": Case(servers.lines, {"disk full": "disk full"}, listed=None),
    "server/registers.py": Case(servers.lines, {"no majority": '{"error": "no majority"}'}, listed=None),
    "store/kvstore.py": Case(servers.web, {"503": (503, ""), "400": (400, "")}, listed=(409, ""), control=WRITE),
    "store with Redis": replace(REDIS, listed="READONLY replica", control=WRITE),
}


def system_named(name: str) -> System:
    if missing := missing_driver(name):
        pytest.skip(missing)
    if name in DATABASES:
        return resolve(DATABASES[name].system)
    if name.endswith(".py"):
        return runpy.run_path(str(TEMPLATES / name))["system"]
    return store("true {port}", port=6379, client=Redis())


def results(name: str, workload: str, write: Invocation, error: object) -> Iterator[Result]:
    """Yield the result of the write with each driver setting, for a bundled and for a running cluster."""
    system = system_named(name)
    adapter = system.adapters.get(workload, system.database)
    connectors = [adapter]
    if name in DATABASES and DATABASES[name].client and workload != "watch":
        connectors.append(resolve(DATABASES[name].client))

    with servers.serving(CASES[name].protocol, error) as server, ExitStack() as sockets:

        def dial_server(address: str, port: int, timeout: float):
            return sockets.enter_context(dial("127.0.0.1", server.port, timeout))

        site = Site("n1", {"n1": "127.0.0.1"}, Path(), {}, {}, dial_server, 30.0, ports={"n1": server.port})
        for connector in connectors:
            for driver in system.options.get("driver", ["strict"]):
                session = Session(connector, adapter, lambda _: None)
                session.site = replace(site, options={"driver": driver}, may_be_pooled=connector is not adapter)
                server.applied.clear()
                result = session.execute(write)
                session.disconnect()
                assert server.applied, (write, driver, result)
                yield result


def test_every_adapter_has_a_case() -> None:
    declarations = (path for path in TEMPLATES.glob("*/*.py") if re.search(r"= (external|store)\(", path.read_text()))
    assert CASES.keys() >= {*DATABASES, *(path.relative_to(TEMPLATES).as_posix() for path in declarations)}


@pytest.mark.slow
@pytest.mark.parametrize(("name", "message"), [(name, each) for name in CASES for each in CASES[name].unlisted])
def test_an_unlisted_error_after_a_write_is_an_unknown_outcome(name: str, message: str) -> None:
    case = CASES[name]
    for workload in system_named(name).workloads:
        for write in (each for each in WRITES[workload] if each.f not in case.unsupported):
            for outcome, _, error in results(name, workload, write, case.unlisted[message]):
                assert outcome == "info", (write, error)
                assert message in error


@pytest.mark.slow
@pytest.mark.parametrize("name", [name for name in CASES if CASES[name].listed])
def test_a_listed_error_is_definite(name: str) -> None:
    for outcome, output, error in results(name, "register", CASES[name].control, CASES[name].listed):
        assert (outcome, output) in (("fail", None), ("ok", False)), error


@pytest.mark.slow
@pytest.mark.parametrize("reply", ["TRYAGAIN upstream lost", "ERR upstream timeout", "BUSY script"])
def test_a_redis_error_is_recorded_with_its_code(reply: str) -> None:
    assert {error for *_, error in results("redis", "register", CAS, reply)} == {reply}


@pytest.mark.slow
def test_redis_6_wraps_the_listed_errors_of_a_script() -> None:
    wrapper = "ERR Error running script (call to f_1a): @user_script:4: @user_script: 4: "
    assert {outcome for outcome, *_ in results("redis", "register", CAS, wrapper + "-READONLY replica")} == {"fail"}
    assert {outcome for outcome, *_ in results("redis", "register", CAS, wrapper + "-TIMEOUT no reply")} == {"info"}


@pytest.mark.parametrize("workload", REQUESTS)
def test_only_listed_maelstrom_errors_are_definite(workload: str) -> None:
    def outcome(f: str, code: object) -> str:
        return parse_reply(workload, op(f), {"type": "error", "code": code}).completed.outcome

    for f in REQUESTS[workload].keys() - READS:
        assert {outcome(f, code) for code in (0, 13, 15, 1000, True, "11", None)} == {"info"}
        assert outcome(f, 11) == "fail"
