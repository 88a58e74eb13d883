"""A store's operations with a group, arguments and an end, and its membership changes. The servers log them."""

import pytest
from traced import needs_tracer
from walks import walk

from splitbrain import Fault, UsageError, run
from splitbrain.bench.shrinking.recordings import recordings

pytestmark = [pytest.mark.slow, needs_tracer, pytest.mark.usefixtures("in_tmp_path")]


def run_store(system, *schedule, flaw="none", **options):
    options = {"time": "3s", "diagnose": False, "directory": "run", **options}
    return run(f"quorum_store:{system}", seed=1, options={"flaw": flaw}, schedule=schedule, **options)


def admin(operation, at="1s", **fields):
    return Fault(family="admin", type=operation, at=at, lasts="10ms", **fields)


def logged(result, server):
    return (result.directory / "nodes" / f"{server}.log").read_text().splitlines()


def test_random_faults_reach_a_group_without_clients_with_a_key_and_a_second_server():
    result = run_store("coordinated", faults="admin")
    moves = [line.split() for line in logged(result, "coordinator1") if line.startswith("MOVE")]
    assert result.grade == "valid"
    assert moves
    assert {key for _, key, _ in moves} <= {op.key for op in result.history}
    assert {server for _, _, server in moves} <= {"replica1", "replica2", "replica3"}


def test_the_undo_step_and_the_next_call_wait_until_an_operation_is_done():
    result = run_store("coordinated", admin("move", on="one > replica2"), admin("move", at="1500ms"))
    _, move, undo, _ = logged(result, "coordinator1")
    key = move.split()[1]
    assert (move, undo) == (f"MOVE {key} replica2", f"BACK {key}")
    assert result.record.effects[1].downgraded


@pytest.mark.parametrize(
    ("system", "flaw", "operation", "server"),
    [("coordinated", "never-settles", "move", "coordinator1"), ("system", "hangs", "compact", "n3")],
)
def test_an_operation_that_does_not_finish_is_a_liveness_violation(system, flaw, operation, server):
    restart = Fault(family="kill", on=server, at="100ms", lasts="100ms")
    result = run_store(system, restart, admin(operation, at="2s", on=server), flaw=flaw)
    assert result.record.sentence.startswith(f"unfinished operation: admin {operation} on {server} ")
    assert f"admin {operation}" in str(result.record.story.events)


def test_a_response_that_a_fault_has_swallowed_is_no_violation():
    pause = Fault(family="pause", on="n3", at="1000001us", lasts="12s")
    result = run_store("system", admin("compact", on="n3"), pause, time="13s", rate=2)
    assert "repeated after fault injection: ok" in result.record.effects[0].detail
    assert result.grade == "valid"


def test_a_walk_writes_during_an_operation_and_does_not_restart_a_stuck_one():
    plan = walk("administer leader, follow 9", "serve")
    result = run_store("coordinated", flaw="never-settles", clients=9, plan=plan, time="30s")
    [move] = result.record.effects
    assert result.record.liveness.reason == "admin move"
    assert any(op.f == "write" and f"key {op.key}:" in move.detail for op in result.history)


def test_a_failed_assertion_is_a_violation():
    result = run_store("with_assertion", admin("verify", on="n1 > n3"))
    assert (result.grade, result.found_by) == ("invalid", ("admin verify",))
    assert "n3 lacks " in result.record.sentence


def test_a_member_leaves_and_joins_through_the_leader():
    result = run_store("with_members", Fault(family="members", on="n1", at="1s", lasts="500ms"))
    assert logged(result, "n2")[-2:] == ["REMOVE n1", "ADD n1"]
    assert logged(result, "n1") == ["started empty", "started empty --joins"]
    assert result.grade == "valid"


@pytest.mark.parametrize(("removal_at", "refused"), [("900ms", "admin"), ("1100ms", "members")])
def test_a_membership_change_never_overlaps_an_operation_with_a_second_server(removal_at, refused):
    removal = Fault(family="members", on="n1", at=removal_at, lasts="500ms")
    drop = Fault(family="admin", type="drop", on="n2 > n3", at="1s", lasts="500ms")
    effects = run_store("with_members", removal, drop).record.effects
    assert [effect.family for effect in effects if not effect.count] == [refused]


@pytest.mark.long
def test_a_walk_with_membership_changes_repeats_exactly():
    plan = walk("remove leader, serve", "heal, rest, serve")
    result = run_store("with_members", clients=9, plan=plan, time="30s")
    assert result.record.effects[0].family == "members"
    assert run(recordings(result)[-1], diagnose=False).record.event_log == result.record.event_log


def test_a_store_without_membership_requests_is_told_about_them():
    with pytest.raises(UsageError, match="members needs the requests `leave` and `join`"):
        run_store("system", faults="members")


@pytest.mark.parametrize(("flaw", "side"), [("nonvoter", ("n2", "n4")), ("none", ("n2",))])
def test_a_schedule_can_cut_off_a_leader_with_its_nonvoters(flaw, side):
    cut = Fault(family="partition", shape="isolate", on="leader,role:nonvoter", at="1s", lasts="500ms")
    assert run_store("system", cut, flaw=flaw, servers=4).timing.aimed_at[0] == side


def test_a_walk_cuts_off_a_leader_with_its_nonvoters():
    result = run_store("system", flaw="nonvoter", servers=4, clients=12, plan=walk(*["heal, isolate leader"] * 8))
    assert any(len(side) == 2 and "n4" in side for side in result.timing.aimed_at.values())
