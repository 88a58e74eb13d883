"""The kinds of requests at which faults are aimed, and the words that end a transaction."""

from random import Random

import pytest

from splitbrain import Fault
from splitbrain.nemesis.cluster.request_kinds import InFlightMessage, RequestKinds
from splitbrain.reports.traffic.conflicts import has_changed
from splitbrain.reports.traffic.exchanges import Exchange
from splitbrain.reports.traffic.kinds import KindReader
from splitbrain.reports.traffic.protocols.messages import Reply, Request
from splitbrain.reports.traffic.selection import _is_control


def test_kinds_have_no_values_and_a_commit_is_named_after_its_write() -> None:
    reader, seen = KindReader(6379), []
    for command, reply in (("MULTI", "+OK"), ("SET cart:17 a", "+QUEUED"), ("EXEC", "*1\r\n+OK"), ("RPOP q", "$-1")):
        words = [f"${len(word)}\r\n{word}\r\n" for word in command.split()]
        asked = reader.read(f"*{len(words)}\r\n{''.join(words)}".encode(), from_client=True)
        answered = reader.read(f"{reply}\r\n".encode(), from_client=False)
        seen += [(each.kind, each.commits, bool(answered)) for each in asked]
    assert seen == [("SET cart:#", False, True), ("the commit of SET cart:#", True, True), ("RPOP q", True, False)]


def test_a_poll_does_not_crowd_out_a_rare_request() -> None:
    kinds, link, random = RequestKinds(), ("api1", "db1"), Random(1)
    for name in ["poll"] * 1000 + ["pay"] * 3:
        kinds.record(InFlightMessage(name), link)
    kinds.record(InFlightMessage("spared"), ("api1", "bank1"))
    chosen = [kinds.choose(Fault(family="requests.loss", at=0, lasts="1s"), [link], random) for _ in range(2000)]
    assert {*chosen} == {"poll", "pay"}
    assert 990 < chosen.count("pay") < 1010


@pytest.mark.parametrize("last", ["COMMIT;", "commit work", "ROLLBACK;", "ROLLBACK WORK", " /* api */ rollback"])
def test_a_transaction_ends_in_any_spelling(last: str) -> None:
    steps = {"BEGIN;": True, "UPDATE t SET a = 1": True, last: False}
    transaction: list[Exchange] = []
    for text, is_open in steps.items():
        reply = Reply("OK", in_transaction=is_open)
        transaction.append(Exchange(1, "api", "db", Request("sql", text), 0, reply=reply, transaction=transaction))
    assert [*map(_is_control, transaction)] == [True, False, True]
    assert has_changed(transaction[1]) == ("commit" in last.lower())
