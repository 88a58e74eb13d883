"""A worker reads its line in large pieces, and its process loads little."""

import subprocess
import sys
from multiprocessing import Pipe
from pathlib import Path
from threading import Thread

import pytest

from splitbrain import Adapter, Site
from splitbrain.bench.runtimes.processes.clients.pipe import LineReader
from splitbrain.bench.runtimes.processes.clients.worker import Cancel, WorkerCode, dial, serve


def test_messages_of_any_size_come_whole_and_in_order() -> None:
    messages = [bytes([size % 251]) * size for size in (1, 0, 4091, 4092, 4093, 3_000_000, 2)]
    sender, receiver = Pipe()

    def send() -> None:
        with sender:
            for message in messages:
                sender.send_bytes(message)

    Thread(target=send).start()
    with receiver:
        reader = LineReader(receiver.fileno())
        assert [reader.next() for _ in messages] == messages
        with pytest.raises(EOFError):
            reader.next()


def test_an_immediately_cancelled_request_is_not_sent() -> None:
    sent = []

    class Store(Adapter):
        def commands(self, site):
            return []

        def connect(self, site):
            return self

        def invoke(self, op):
            sent.append(op)

        def close(self):
            pass

    bench, line = Pipe()
    with line:
        with bench:
            bench.send(((0, 0, "write", "x", 1, 0, "c0"), Site("n1", {}, Path(), {}, {}, dial, 1.0), False, False))
            bench.send(Cancel())
            (worker := Thread(target=serve, args=(WorkerCode(Store(), Store()), line))).start()
            answer = bench.recv()
        worker.join()
    assert not sent
    assert isinstance(answer.error, EOFError)


def test_the_process_of_an_adapter_loads_no_checker_nemesis_or_report() -> None:
    """Each run and each trial starts that process, and under the tracer a module costs a dozen stops."""
    program = "import sys, splitbrain.bench.runtimes.adapters.adapter_calls; print(*sys.modules)"
    loaded = subprocess.check_output([sys.executable, "-c", program], text=True).split()
    assert "splitbrain.bench.runtimes.processes.clients.worker" in loaded
    assert {"splitbrain.checkers", "splitbrain.nemesis", "splitbrain.reports"}.isdisjoint(loaded)
