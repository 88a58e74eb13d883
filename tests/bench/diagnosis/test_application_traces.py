"""The key events of an application are the requests and statements that bear on its failed check."""

import pytest
from samples.handmade import MS
from samples.made_runs import RunBuilder

from splitbrain.reports.model.record import Finding
from splitbrain.reports.traffic.accesses import accesses_of
from splitbrain.reports.traffic.observations import FileCall
from splitbrain.reports.traffic.protocols.messages import Request


class Shop(RunBuilder):
    def __init__(self) -> None:
        super().__init__("api", "db")

    def serve(self, client: str, request: str, at: float, *commands: str, status: int | None = 200) -> None:
        """The api sends each command, such as `GET n => 1`, when the one before has its reply."""
        front, back = len(self.transfers) + 1, len(self.transfers) + 2
        self.send(client, "api", at, f"{request} HTTP/1.0\r\n\r\n".encode(), connection=front)
        for command in ("AUTH secret => OK", *commands):
            *words, _, reply = (f"${len(word)}\r\n{word}\r\n" for word in command.split())
            self.send("api", "db", at + 0.101, f"*{len(words)}\r\n{''.join(words)}".encode(), connection=back)
            self.send("db", "api", at := at + 0.202, reply.encode(), connection=back)
        if status:
            self.send("api", client, at + 0.101, b"HTTP/1.0 %d .\r\n\r\n" % status, connection=front)

    def order(self, number: int, at: float, *commands: str, status: int | None = 200) -> None:
        self.operation(f"c{number}", "api", "order", 700_000 + number, int(at), int(at) + 90)
        self.serve(f"c{number}", f"POST /orders/{700_000 + number}", at, *commands, status=status)

    def check(self, output: str, *commands: str) -> list[str]:
        """The requests and the faults among the key events, after three attempts of the check."""
        for at in (7000, 8000, 9000):
            self.serve("c0", "GET /report", at, *commands)
        failed = Finding(monitor="report", sentence=output, node="db", time=9100 * MS, is_check=True)
        self.rows(findings=(failed,))
        events = (each for each in self.trace.key_events[:-1] if "response to" not in each.details)
        return [each.message.data if each.message else each.text for each in events]


def test_the_id_is_followed_through_a_fault() -> None:
    shop = Shop()
    shop.fault("pause", "db", 10, 20)
    shop.order(1, 100, "RPUSH charges 700001 => 1")
    shop.order(2, 200, "RPUSH charges 700002 => 2", status=None)
    shop.fault("kill", "api", 201, 250)
    shop.serve("c2", "POST /orders/700002", 260, "RPUSH charges 700002 => 3")
    shop.calls.append(FileCall("db", 261 * MS, "sync", "appendonly.aof"))
    attempt = ["POST /orders/700002", "RPUSH charges 700002"]
    steps = shop.check("charged twice: [700002]", "LINDEX charges 2 => 700002")
    assert steps == ["pause db", "resume db", *attempt, "kill api", "restart api", *attempt, "LINDEX charges 2"]
    events = "\n".join(each.text for each in shop.story.events)
    assert [events.count(word) for word in (attempt[1], "GET /report", "AUTH", "secret", ".aof")] == [2, 1, 0, 0, 0]
    assert "secret" not in repr(shop.trace)
    assert [each.sends[0].message.data for each in shop.trace.key_events if each.sends] == ["2", "3", "700002"]


def test_commands_that_are_sent_together_keep_their_order() -> None:
    shop = Shop()
    shop.order(1, 100)
    commands = b"*1 $5 MULTI *2 $4 INCR $6 700001 *1 $4 EXEC ".replace(b" ", b"\r\n")
    shop.send("api", "db", 150, commands, connection=99)
    shop.send("db", "api", 151, b"+OK\r\n+QUEUED\r\n*1\r\n:1\r\n", connection=99)
    assert shop.check("700001 is lost")[1] == "MULTI; INCR 700001; EXEC"


def test_a_wrong_total_leads_to_the_writes_that_overlap() -> None:
    shop = Shop()
    for number, (at, sold) in enumerate([(100, 0), (200, 1), (200.05, 1), (300, 2)], 1):
        shop.order(number, at, f"GET sold => {sold}", f"SET sold {sold + 1} => OK")
    assert shop.check("sold is 3, but there are 4 orders", "GET sold => 3") == [
        *("POST /orders/700002", "POST /orders/700003"),
        *("GET sold", "GET sold", "SET sold 2", "SET sold 2", "GET sold"),
    ]


def test_a_wrong_total_leads_to_the_partially_applied_operation() -> None:
    shop = Shop()
    for number in (1, 2, 4):
        shop.order(number, 100 * number, "DECR stock => 0", "INCR sold => 0")
    shop.order(3, 300, "DECR stock => 0", status=None)
    shop.fault("kill", "api", 301, 350)
    steps = shop.check("the sum is 99", "GET stock => 96", "GET sold => 3")
    assert steps[:3] == ["POST /orders/700003", "DECR stock", "kill api"]


@pytest.mark.parametrize(
    ("one", "other", "conflicts"),
    [
        ('SELECT "t"."n" FROM "t" WHERE ("t"."id" = 7 AND n > 0)', "UPDATE t SET n = 1 WHERE id = $1", True),
        ("SELECT n FROM `t` WHERE id = 8", "UPDATE `t` SET n = 1 WHERE id = ?", False),
        ("SELECT n FROM t WHERE id = 8 OR id = 7", "DELETE FROM t WHERE id = $1::int", True),
        ("SELECT n FROM t WHERE id IN (6, 8)", "DELETE FROM t WHERE id = $1", False),
        ("SELECT count(*) FROM t", "INSERT INTO t (id) VALUES ($1)", True),
        ("SELECT n FROM t WHERE id = 8", "INSERT INTO t VALUES ($1, 'a?')", False),
        ("TABLE t", "WITH gone AS (DELETE FROM t RETURNING id) SELECT id FROM gone", True),
        ("SELECT n FROM t", "INSERT INTO u SELECT n FROM t", False),
        ("SELECT n FROM t", "UPDATE (((", False),
    ],
)
def test_statements_conflict_if_they_access_the_same_rows(one: str, other: str, conflicts: bool) -> None:
    first, second = (accesses_of(Request("sql", sql, ("7",))) for sql in (one, other))
    assert any(a.conflicts_with(b) for a in first for b in second) == conflicts
