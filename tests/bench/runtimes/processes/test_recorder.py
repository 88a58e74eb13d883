"""Log lines get their place on the run's clock from the time stamps of common servers."""

from datetime import UTC, datetime

import pytest

from splitbrain.bench.runtimes.processes.recorder import lines_of
from splitbrain.support.units import MILLISECOND, SECOND

BEGAN = datetime(2026, 3, 4, 5, 6, 7, tzinfo=UTC).timestamp()


@pytest.mark.parametrize(
    ("line", "milliseconds"),
    [
        ('{"level":"info","ts":"2026-03-04T05:06:08.250Z","msg":"elected"}', 1250),
        ("etcd1-1  | 2026-03-04T05:06:08.250000000Z elected", 1250),
        ("2026-03-04T07:06:08.250000+0200 host etcd[7]: elected", 1250),
        ("12:M 04 Mar 2026 05:06:08.250 * Ready", 1250),
        ("[7] 2026/03/04 05:06:08.250000 [INF] leader", 1250),
        ("2026-03-04 05:06:08,250 [myid:1] - LEADING", 1250),
        ("2026-03-04  5:06:08 0 [Note] WSREP: Synced", 1000),
    ],
)
def test_log_timestamps_are_parsed(line: str, milliseconds: int) -> None:
    assert [each.time for each in lines_of("n1", [line], BEGAN, 9 * SECOND)] == [milliseconds * MILLISECOND]


def test_only_lines_of_the_run_are_kept_with_their_continuations() -> None:
    log = ["banner", "2026-03-03 05:06:08 old", "2026-03-04 05:06:08 panic", " at 99:99:99", "2026-03-04 05:07:00 late"]
    assert [each.text for each in lines_of("n1", log, BEGAN, 9 * SECOND)] == log[2:4]
