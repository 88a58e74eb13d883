"""A report names the directory change that a power failure undid, if the failure is tied to it."""

from pathlib import Path

import pytest
from msgspec.structs import replace
from samples.handmade import MS
from samples.made_runs import RunBuilder
from traced import needs_tracer
from traces import trace_of, traced_run

from splitbrain import Fault, Request, Test
from splitbrain.bench.setup.setup import setup_of
from splitbrain.bench.shrinking.passes import simpler_values
from splitbrain.nemesis.loss import DirectoryChange, Loss
from splitbrain.reports.events.rows import row_of
from splitbrain.reports.model.record import Crash
from splitbrain.reports.trace.index import Index
from splitbrain.reports.trace.starting_event import starting_event
from splitbrain.reports.traffic.observations import FileCall

LABEL = "Directory not synced"
RENAME = DirectoryChange("rename", "new", "data")
REMOVAL = DirectoryChange("remove", "old")
CREATION = DirectoryChange("create", "new")
CRASH = {"crashes": (Crash(sentence="n1 crashed", node="n1", time=6000 * MS),)}


def power_failure(calls, *changes, lost_data=()):
    """n1 acknowledges 246 at 199 ms, loses power at 1 s, and misses the value. A call is a time and its arguments."""
    made = RunBuilder("n1")
    made.operation("c0", "n1", "write", 246, 100, 200)
    made.operation("c1", "n1", "read", None, 5000, 5010)
    for time, call, *paths in calls:
        data = b"x 246" if call == "write" else b""
        is_cut_short = call == "sync" and time > 900
        made.calls.append(FileCall("n1", time * MS, call, *paths, data=data, size=len(data), is_cut_short=is_cut_short))
    losses = [Loss("n1", change.new_path or change.path, str(change), undone=change) for change in changes]
    losses += (Loss("n1", path, "1 sector") for path in lost_data)
    made.fault("power", "n1", 1000, 2000, stall=1, losses=tuple(losses))
    return made


def test_the_rename_that_stored_the_value_has_a_row_and_corrects_the_claim_of_a_sync():
    rename = "rename", "new", "data"
    calls = [(50, *rename), (150, "write", "new"), (151, "sync", "new"), (152, *rename), (300, *rename)]
    made = power_failure(calls, RENAME)
    made.rows()
    assert made.fields == {
        LABEL: "the power failure undid `rename new → data` on n1",
        "Value 246 at the acknowledgement": "file synced by n1, but not its directory",
    }
    assert [row.time // MS for row in made.story.main_rows if row.cells.label == str(RENAME)] == [152]
    assert starting_event(Index(made.trace)).event.time == 152 * MS


@pytest.mark.parametrize(
    ("calls", "change", "options", "is_named"),
    [
        ([(150, "remove", "old")], REMOVAL, {"minimal": True}, True),
        ([(150, "remove", "old")], REMOVAL, CRASH, True),
        ([(150, "remove", "old")], REMOVAL, {}, False),  # The failure may not need this fault.
        ([(900, "remove", "old")], REMOVAL, {"minimal": True}, False),  # The server had no chance to sync.
        ([(900, "remove", "old"), (901, "sync", ".")], REMOVAL, {"minimal": True}, False),
        ([(900, "remove", "old"), (901, "remove", "older"), (902, "sync", ".")], REMOVAL, CRASH, False),
        ([(900, "remove", "old"), (901, "sync", "")], REMOVAL, CRASH, False),
        ([(900, "remove", "old"), (901, "sync", "log")], REMOVAL, {"minimal": True}, True),
        ([(140, "create", "new"), (150, "write", "new")], CREATION, {}, True),
        ([(900, "create", "new"), (901, "write", "new")], CREATION, {"minimal": True}, False),  # An unfinished copy.
        ([(900, "write", "new"), (901, "rename", "new", "data"), (902, "truncate", "log")], RENAME, {}, True),
    ],
)
def test_only_a_change_that_the_server_relied_on_is_named(calls, change, options, is_named):
    made = power_failure(calls, change)
    rows = made.rows("file", **options)
    assert (LABEL in made.fields) == is_named
    assert str(change) in rows or not is_named


@pytest.mark.parametrize(
    ("removed_at", "lost_data", "is_named"),
    [(152, (), True), (50, (), False), (152, ("other",), False)],
    ids=["during the write", "before the write", "other data was lost too"],
)
def test_a_lost_removal_is_named_if_the_synced_value_survived(removed_at, lost_data, is_named):
    calls = sorted([(150, "write", "new"), (151, "sync", "new"), (removed_at, "remove", "old")])
    made = power_failure(calls, REMOVAL, lost_data=lost_data)
    rows = made.rows("file")
    assert made.fields.get(LABEL) == ("the power failure undid `remove old` on n1" if is_named else None)
    assert ("remove old" in rows) == is_named


def test_a_later_rename_is_not_blamed_for_a_value_whose_directory_was_synced():
    steps = [("write", "new"), ("sync", "new"), ("rename", "new", "data"), ("sync", ".")]
    made = power_failure([(start + turn, *step) for start in (150, 990) for turn, step in enumerate(steps)], RENAME)
    made.rows(minimal=True)
    assert made.fields.keys() == {"Required faults", "Value 246 at the acknowledgement"}
    assert made.fields["Value 246 at the acknowledgement"] == "synced by n1"


@pytest.mark.parametrize(
    ("last_sync", "claim"),
    [
        ("other", "file synced by n1, n2, but not its directory"),
        (".", "synced by n2; file synced by n1, but not its directory"),
    ],
)
def test_a_rename_that_survived_by_chance_does_not_count_as_synced(last_sync, claim):
    made = power_failure([(150, "write", "new"), (151, "sync", "new"), (152, "rename", "new", "data")], RENAME)
    made.servers = replace(made.servers, names=("n1", "n2"))
    made.calls += [*(replace(call, server="n2") for call in made.calls), FileCall("n2", 153 * MS, "sync", last_sync)]
    made.rows()
    assert made.fields["Value 246 at the acknowledgement"].endswith(f"; {claim}")


def test_a_crash_after_lost_data_is_not_blamed_on_a_removal():
    made = power_failure([(140, "remove", "old"), (990, "write", "log")], REMOVAL, lost_data=["log"])
    made.rows(**CRASH)
    assert LABEL not in made.fields


def test_lost_data_takes_precedence_over_an_unrelated_change():
    made = power_failure([(140, "remove", "old"), (150, "write", "log")], REMOVAL, lost_data=["log"])
    made.rows(minimal=True)
    assert "Lost in n1/log" in made.fields
    assert LABEL not in made.fields


@needs_tracer
@pytest.mark.slow
@pytest.mark.sample
@pytest.mark.parametrize(("flaw", "writes", "call"), [("rename", 1, "rename new → "), ("remove", 2, "remove first")])
def test_simplified_values_keep_the_file_rows_of_a_real_server(flaw, writes, call, tmp_path):
    server = Path(__file__).with_name("renaming_server.py")
    declaration = tmp_path / f"unsynced_{flaw}.py"
    declaration.write_text(
        "from splitbrain import Http, store\n"
        f"system = store(command='python3 {server} {{address}} {{port}} {flaw}', port=8080, servers=1,\n"
        "    client=Http(write='PUT /{key} {value}', read='GET /{key}', missing=404))\n"
    )
    requests = [Request("write", "x", value, at=f"{value}00ms") for value in range(1, writes + 1)]
    requests.append(Request("read", "x"))
    power = Fault(family="power", at="300ms", delay="10ms", lasts="100ms")
    tests = (Test(str(declaration), seed=seed, clients=1, requests=requests, schedule=[power]) for seed in range(12))
    results = (traced_run(next(simpler_values(setup_of(test), test)), tmp_path / str(test.seed)) for test in tests)
    failed = next(result for result in results if result.found_by)  # A power failure may keep the change.
    trace = trace_of(failed)
    assert any(row_of(event).text.startswith("write new") for event in trace.key_events)
    assert call in failed.record.effects[0].detail
    assert call in dict(failed.record.story.conclusions)[LABEL]
