"""A search names each option that costs it a strategy."""

import pytest

from splitbrain import Fault, Test, UsageError
from splitbrain.bench.runtimes.arch.decoder import decoder
from splitbrain.bench.search.disabled_strategies import disabled_strategy_notes
from splitbrain.bench.search.scheduler import kinds_of
from splitbrain.bench.setup.setup import setup_of

STORE = "routing_stores:system"
ALL = "walks, crash-point injection and thread suspension"


@pytest.mark.parametrize(
    ("system", "options", "notes"),
    [
        ("paxos", {}, []),
        ("ping_pong", {"time": "1s"}, []),
        ("paxos", {"time": "1s"}, ["--time disables walks"]),
        ("paxos", {"operations": 100}, ["--operations disables walks"]),
        (STORE, {"time": "1s", "upgrade": "/bin/sh:/bin/sh"}, []),
        (STORE, {"servers": 2, "rate": 5}, []),
        (STORE, {"faults": "none"}, [f"--faults disables {ALL}"]),
        (
            STORE,
            {"faults": "kill.json", "schedule": [Fault(family="kill", at=0, lasts="1s")]},
            [f"--faults disables {ALL}"],
        ),
        (STORE, {"beyond_tolerance": True}, [f"--beyond-tolerance disables {ALL}"]),
        (STORE, {"mode": "real", "network": "loopback"}, [f"real mode disables {ALL}"]),
    ],
)
def test_notes(system, options, notes):
    assert disabled_strategy_notes(Test(system, **options)) == notes


def test_without_a_decoder_the_search_omits_thread_suspension(monkeypatch):
    def refuse(feature):
        raise UsageError(f"{feature} need a decoder")

    monkeypatch.setattr(decoder, "require_installed", refuse)
    assert "stall" not in kinds_of(setup_of(Test(STORE)))
    assert disabled_strategy_notes(Test(STORE)) == ["thread suspensions need a decoder"]


@pytest.mark.slow
@pytest.mark.parametrize(("command", "has_note"), [("run --until-failure", True), ("campaign", True), ("run", False)])
def test_only_searches_print_them(command, has_note, cli, in_tmp_path):
    result = cli(f"{command} paxos --faults none --seeds 2 -j1")
    assert ("note: --faults disables" in result.output) == has_note
