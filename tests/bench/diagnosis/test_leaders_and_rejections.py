"""Key events say who leads, fold the search for the leader into one row, and show every required fault."""

import pytest
from msgspec.structs import replace
from samples.handmade import MS
from samples.made_runs import RunBuilder, exchange

from splitbrain.reports.counterexample.responses import without_routine_rejections
from splitbrain.reports.events.rows import row_of
from splitbrain.reports.events.schema import CONTEXT
from splitbrain.reports.html.viewer.intervals import server_statuses
from splitbrain.reports.model.server_record import RoleSpan
from splitbrain.reports.terminal.verbose import raw_response_lines
from splitbrain.reports.trace.external.rejections import rejection_note


def failover():
    """n1 acknowledges 246, and n3 misses it after n1 and n2 have rejected the read."""
    made = RunBuilder("n1", "n2", "n3")
    made.operation("c0", "n1", "write", 246, 100, 200)
    made.operation("c1", "n3", "read", None, 5000, 5010)
    made.exchanges += exchange(1, "n1", "not_leader"), exchange(1, "n2", "not_leader"), exchange(1, "n3", "missing")
    made.servers = replace(made.servers, roles=(RoleSpan("n3", "leader", 5010 * MS, 9000 * MS, is_inferred=True),))
    return made


def test_an_inferred_leader_precedes_the_response_that_showed_it():
    made = failover()
    assert made.rows()[-2:] == ["role leader (inferred)", "read x: null (after n1 and n2 rejected it)"]
    lanes = server_statuses(made.failed().checked, made.trace, 0, 9000 * MS)
    assert [status.text for status in lanes if status.name == "leader"] == ["leader (inferred)"]


def test_a_deposed_leader_that_responds_has_its_election_shown():
    made = failover()
    leaders = [("n1", 10), ("n2", 1000), ("n3", 2000), ("n1", 3000)]
    roles = [RoleSpan(server, "leader", time * MS, (time + 500) * MS, is_inferred=True) for server, time in leaders]
    made.servers = replace(made.servers, roles=(*roles, RoleSpan("n1", "follower", 900 * MS, 3000 * MS)))
    made.rows()
    assert [event.node for event in made.trace.key_events if event.kind == "role"] == ["n3", "n1"]


@pytest.mark.parametrize("vote", ["vote 2", "Promise 2"])
def test_an_election_shows_its_first_vote_and_the_request_that_it_responds_to(vote):
    made = failover()
    made.send("n3", "n2", 300, b"vote for an earlier term", connection=2)
    for peer, time in ("n1", 4000), ("n2", 4001):
        made.send("n3", peer, time, b"elect 2", connection=int(peer[1]))
        made.send("n3", peer, time + 1, b"ping", connection=int(peer[1]))
        made.send(peer, "n3", time + 2, vote.encode(), connection=int(peer[1]))
    made.rows()
    important = [event for event in made.trace.key_events if event.kind == "deliver" and event.key.rank < CONTEXT]
    assert [row_of(event).line for event in important] == ["n3 → n1: elect 2", f"n1 → n3: {vote}"]


def test_rejections_are_not_routine_if_no_server_accepted_the_operation():
    rejected = [exchange(1, "n1", "not_leader"), exchange(1, "n2", "not_leader")]
    accepted = [exchange(0, "n1", "not_leader"), exchange(0, "n2", "ok")]
    assert without_routine_rejections([*rejected, *accepted]) == [*rejected, accepted[1]]
    assert not rejection_note(rejected)


def test_the_raw_responses_of_a_long_string_are_limited_to_the_key_events():
    made = RunBuilder("n1")
    for number in range(100):
        made.operation("c0", "n1", "append", f"{number} ", 10 * number + 10, 10 * number + 15)
    made.operation("c1", "n1", "read", "".join(f"{number} " for number in range(100) if number != 40), 5000, 5010)
    made.rows()
    responses = [replace(exchange(index, "n1", "ok"), request=f"request {index}") for index in (*range(101), 100)]
    record = replace(made.failed().record, story=made.story, responses=tuple(responses))
    _, *rows = (line.text for line in raw_response_lines(record, is_brief=True))
    assert len(rows) <= 6
    assert rows[-1].endswith("'request 100' → '' (ok) ×2")


@pytest.mark.parametrize("count", [1, 7, 20])
def test_every_required_fault_has_a_row(count):
    made = failover()
    for number in range(count):
        made.fault("partition", "{n1} / {n2, n3}", 300 + 100 * number, 350 + 100 * number)
    made.rows(minimal=True)
    assert len(made.story.needs) == sum(row.kind == "fault" for row in made.story.main_rows) == count


def test_the_faults_of_a_walk_have_rows():
    made = failover()
    made.fault("partition", "{n1, n2} / {n3}", 10, 300)
    made.fault("power", "n2", 30, 40, stall=1)
    made.fault("partition", "{n1} / {n2, n3}", 300, 4000)
    made.rows(repeats_walk=True, minimal=True)
    assert sum(row.kind == "fault" for row in made.story.main_rows) == 3
    assert [row.time // MS for row in made.story.main_rows if row.kind == "heal"] == [40, 4000]
