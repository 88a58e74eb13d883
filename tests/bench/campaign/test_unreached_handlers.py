"""A passing search lists the message handlers that never ran, and no others."""

from dataclasses import replace as changed
from functools import partial

import pytest
from compacting_nodes import Compact, Server, deploy, without_knobs
from msgspec import UNSET
from msgspec.structs import replace

from splitbrain import Context, Test, run
from splitbrain.bench.campaign.execution.job import Job, run_job
from splitbrain.bench.campaign.execution.row import ResultRow
from splitbrain.bench.campaign.grouping.tally import Tally


class CallingServer(Server):
    def start(self, ctx: Context) -> None:
        self.log.on_Compact(ctx.sub("log"), ctx.id, Compact())


calling = changed(
    without_knobs,
    deploy=lambda servers, bug: changed(deploy(servers, bug), servers={"s1": partial(CallingServer, bug, 1000)}),
)


def row_with(compact_after: int) -> ResultRow:
    test = Test("compacting_nodes:system", faults="none", operations=20, options={"compact_after": compact_after})
    return run_job(Job(test=test))


def unreached(*rows: ResultRow) -> list[str]:
    tally = Tally()
    for row in rows:
        tally.add(replace(row, handlers=tally.new_handlers(row)))
    return [name for handlers in tally.unreached_handlers.values() for name in handlers.unreached]


def test_one_run_suffices_to_reach_a_handler() -> None:
    high, low = row_with(1000), row_with(1)
    assert high.handlers.unreached == ("Log.on_Compact",)
    assert unreached(high, high)
    assert not unreached(high, low)
    assert not unreached(low, high)


def test_a_row_without_data_may_have_reached_any_handler() -> None:
    row = row_with(1000)
    assert not unreached(replace(row, handlers=UNSET), row)


def test_a_handler_that_is_called_directly_is_not_listed() -> None:
    assert not run(calling, faults="none", operations=20).handlers.unreached


@pytest.mark.slow
@pytest.mark.usefixtures("in_tmp_path")
@pytest.mark.parametrize(("command", "lines"), [("campaign --keep 0", 1), ("run --until-failure", 1), ("run", 0)])
def test_searches_print_one_line(cli, command: str, lines: int) -> None:
    result = cli(f"{command} compacting_nodes:without_knobs --faults none --seed 1 --seeds 2 -j1")
    assert result.exit_code == 0
    assert result.stdout.count("no message reached Log.on_Compact; ") == lines


@pytest.mark.slow
@pytest.mark.usefixtures("in_tmp_path")
@pytest.mark.parametrize(("options", "is_listed"), [("", True), ("--faults kill", False), ("--faults kill -v", True)])
def test_narrowed_faults_list_handlers_only_if_verbose(cli, options: str, is_listed: bool) -> None:
    output = cli(f"run raft --until-failure --seed 1 --seeds 1 --operations 20 -j1 {options}").stdout
    assert ("raft: no message reached" in output) == is_listed
