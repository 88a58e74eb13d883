"""A directory with a failing and a valid run, and a server of its own on the loopback address."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from threading import Thread

import msgspec

from splitbrain import Test, run
from splitbrain.bench.campaign.execution.row import ResultRow
from splitbrain.bench.web.server import RunServer

ROW = ResultRow(number=0, system="raft", workload="kv", faults="swarm", seed=7, grade="invalid", cause="two leaders")
LINE = msgspec.json.encode(ROW) + b"\n"


@contextmanager
def served(runs: Path) -> Iterator[RunServer]:
    for name, bug in (("bad", "previous-ping"), ("good", None)):
        run(Test(system="ping_pong", bug=bug, seed=0, operations=3, faults="none"), runs / "default" / name)
    (runs / "night").mkdir()
    (runs / "night" / "campaign.json").write_text("{}")
    with RunServer(runs, "127.0.0.1", 0) as server:
        Thread(target=server.serve_forever, args=(0.01,)).start()
        try:
            yield server
        finally:
            server.shutdown()
