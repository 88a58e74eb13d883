"""Servers on real sockets under the tracer: three members of etcd and a client, each a node with its own clock."""

import sys
from contextlib import closing
from pathlib import Path

import pytest
from traced import PROGRAMS, needs_tracer, require

from splitbrain.bench.worlds.tracer.tracer import Tracer
from splitbrain.support.units import SECOND

pytestmark = [needs_tracer, pytest.mark.slow]

WALL = 2_000_000_000 * SECOND
MEMBERS, CLIENT = range(3), 3
PORTS = [2379 + 10 * member for member in MEMBERS]


def member_command(member: int) -> list[str]:
    peers, own = [f"http://127.0.0.1:{port + 1}" for port in PORTS], f"http://127.0.0.1:{PORTS[member]}"
    return [
        *("etcd", f"--name=m{member}", f"--data-dir=m{member}", "--logger=zap"),
        *(f"--listen-peer-urls={peers[member]}", f"--initial-advertise-peer-urls={peers[member]}"),
        *(f"--listen-client-urls={own}", f"--advertise-client-urls={own}"),
        "--initial-cluster=" + ",".join(f"m{number}={peer}" for number, peer in enumerate(peers)),
    ]


class Cluster:
    """Runs the node whose time is the earliest, and then those whose sockets it has made ready."""

    def __init__(self, tracer: Tracer, folder: Path, seed: int) -> None:
        self.tracer, self.folder, self.seed = tracer, folder, seed
        self.now = 0
        self.wakes: dict[int, int] = {}
        self.output = b""

    def start(self, node: int, command: list[str]) -> None:
        self.tracer.start(node, command, ".", self.folder / f"{node}.log", self.seed + node + self.now, WALL)
        self.wakes[node] = self.now

    def kill(self, node: int) -> None:
        self.tracer.kill(node)
        self.wakes.pop(node, None)

    def run(self, seconds: int) -> None:
        end = self.now + seconds * SECOND
        while (first := min((time, node) for node, time in self.wakes.items()))[0] < end:
            self.now, node = first
            done = self.tracer.advance(node, self.now, WALL)
            assert not done.remarks
            assert not done.closed
            self.output += done.output
            self.wakes[node] = done.next or end
            for woken in self.tracer.woken():
                self.wakes[woken] = min(self.wakes[woken], done.time)
        self.now = end


def history_and_logs(folder: Path, seed: int) -> tuple[str, list[str]]:
    """Each member is killed once, and started again."""
    folder.mkdir()
    with closing(Tracer(folder)) as tracer:
        cluster = Cluster(tracer, folder, seed)
        for member in MEMBERS:
            cluster.start(member, member_command(member))
        cluster.start(CLIENT, [sys.executable, str(PROGRAMS / "etcd_client.py"), *map(str, PORTS)])
        for member in MEMBERS:
            cluster.run(3)
            cluster.kill(member)
            cluster.run(1)
            cluster.start(member, member_command(member))
        cluster.run(4)
    return cluster.output.decode(), [(folder / f"{member}.log").read_text() for member in MEMBERS]


def test_etcd_survives_kills_equally_in_each_run(tmp_path: Path) -> None:
    require("etcd")
    history, logs = history_and_logs(tmp_path / "first", seed=1)
    assert history_and_logs(tmp_path / "second", seed=1) == (history, logs)
    answers = [tuple(map(int, line.split()[1:])) for line in history.splitlines()]
    revisions = [revision for _, revision in answers if revision]
    assert revisions == sorted(set(revisions))
    assert len(revisions) < len(answers)
    assert {port for port, revision in answers if revision} == set(PORTS)
    assert all(log.count('"starting etcd server"') == 2 for log in logs)
