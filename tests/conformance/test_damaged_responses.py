"""A response with one damaged part is a violation, unless the reference implementation allows it."""

import dataclasses
from fnmatch import fnmatch

import pytest
from msgspec.structs import replace

from splitbrain.checkers.models import Model
from splitbrain.errors import HistoryError

from .damaged_responses import damages
from .routes import through_history, through_records, through_saved_file
from .targets import TARGETS

pytestmark = [pytest.mark.slow, pytest.mark.sample]

DAMAGES_PER_HISTORY = 40
SEEDS = 10

MAY_BE_UNKNOWN = {
    "consistency:*": "a false result of a cas names no write",
    "*/*kafka": "a poll may lack its result, and then writes are unread",
    "*/log": "a poll may lag, and then writes are unread",
    "*/change-stream": "a stream may lag, and then writes are unread",
    "*/replicated": "a final read may lack its result",
}


def sample(targets, share, limit=DAMAGES_PER_HISTORY):
    """`share` reduces both the number of histories and the damages to each."""
    for target in targets:
        for seed in range(round(SEEDS * share)):
            yield from damages(target, seed, max(2, round(limit * share)))


def verdict_of(damage, route=through_history, **options):
    try:
        verdict, _ = route(damage.damaged_calls, replace(damage.target.options, **options))
    except HistoryError:
        return "rejected"
    return verdict


def may_stand_for_a_boolean(damage, peers):
    """Whether the other responses are all true or all false, and the opposite would be allowed here."""
    booleans = {peer.output for peer in peers if type(peer.output) is bool}
    if len(booleans) != 1 or type(damage.call.output) is bool:
        return False
    opposite = dataclasses.replace(damage, call=damage.call._replace(output=not booleans.pop()))
    return damage.target.options.level is not None or opposite.is_allowed


def acceptable_verdicts(damage):
    call, name = damage.call, damage.target.name
    peers = [other for other in damage.calls if other.f == call.f and other.id != call.id and other.output is not None]
    # The only response of its kind may be in the recorder's own notation.
    if not peers or may_stand_for_a_boolean(damage, peers):
        return {"invalid", "unknown", "rejected"}
    lacks_results = call.f == "txn" and call.output is None and not name.startswith("workload:")
    may_be_partial_read = name.endswith("/bank") and len(peers) == 1
    has_no_model = damage.target.subject == "inferred" and all(
        each.f == call.f for each in damage.calls if each.outcome == "ok"
    )
    if (
        lacks_results
        or has_no_model
        or may_be_partial_read
        or any(fnmatch(name, pattern) for pattern in MAY_BE_UNKNOWN)
    ):
        return {"invalid", "unknown"}
    return {"invalid"}


def assert_violations(found, route):
    forbidden = [damage for damage in found if not damage.is_allowed]
    verdicts = ((damage, verdict_of(damage, route)) for damage in forbidden)
    wrong = [f"{verdict}: {damage}" for damage, verdict in verdicts if verdict not in acceptable_verdicts(damage)]
    assert forbidden
    assert not wrong, "\n".join(wrong[:20])


def test_a_damaged_response_is_a_violation(share):
    assert_violations(sample(TARGETS, share), through_history)


def test_all_engines_agree_on_a_damaged_response(share):
    targets = [each for each in TARGETS if isinstance(each.options.chosen, Model) and each.options.level is None]
    for damage in sample(targets, share):
        assert len({verdict_of(damage, engine=engine) for engine in (None, "search", "porcupine")}) == 1, str(damage)


@pytest.mark.parametrize("route", [through_saved_file, through_records])
def test_the_readers_of_transactions_accept_no_damaged_response(route, share):
    targets = [target for target in TARGETS if target.subject == "isolation:strict-serializable"]
    assert_violations(sample(targets, share, limit=200), route)
