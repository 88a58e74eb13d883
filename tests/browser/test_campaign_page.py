"""The campaign page and the page of `splitbrain serve` in a browser."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from failing_runs import kill_loses_a_write
from served_runs import LINE, served

from splitbrain import run
from splitbrain.bench.cli import main
from splitbrain.reports.html.campaign_page import FailureGroupRow, ListedRun, Overview, TrendPoint, render_overview

pytestmark = pytest.mark.slow

MARKUP = '</script><img src=x onerror="console.log(1)">'
SCROLLS_SIDEWAYS = "document.documentElement.scrollWidth > innerWidth"


@pytest.fixture
def page(browser: Any) -> Iterator[Any]:
    """A tab that must end without console messages or errors."""
    problems: list[object] = []
    with browser.new_page(
        viewport={"width": 1440, "height": 800}, permissions=["clipboard-read", "clipboard-write"]
    ) as tab:
        tab.on("console", lambda message: problems.append(message.text))
        tab.on("pageerror", lambda error: problems.append(error.message))
        yield tab
    assert problems == []


@pytest.fixture
def ten_groups(page: Any, tmp_path: Path) -> Any:
    groups = [
        FailureGroupRow(
            status="new",
            tone="bad",
            name=f"anomaly{number}",
            summary=MARKUP * 8,
            system="raft",
            options=MARKUP,
            failures=3,
            runs=20,
            required_faults="kill, partition",
            report="report.html",
            trend=[TrendPoint(MARKUP, "new", "bad", 3)] * 30,
            commands=[("Reproduce", MARKUP)],
        )
        for number in range(10)
    ]
    runs = [
        ListedRun(
            seed=seed,
            verdict=verdict,
            failure="",
            system="raft",
            configuration=MARKUP,
            operations=operations,
            faults=0,
            seconds=0.1,
            report="",
            command=MARKUP,
        )
        for seed, verdict, operations in ((1, "invalid", 900), (2, "valid", 1200), (3, "invalid", 95))
    ]
    overview = Overview(
        name="nightly",
        verdict="FAILED",
        tone="bad",
        extent="3 runs",
        title="10 new",
        outcome="2 failed",
        grades="",
        groups=groups,
        omitted_groups=0,
        runs=runs,
        total_runs=3,
        systems=[],
        configurations=[["system"]],
        origin="",
    )
    (tmp_path / "index.html").write_text(render_overview(overview), "utf-8")
    page.goto((tmp_path / "index.html").as_uri())
    return page


def column(page: Any, table: str, number: int) -> list[str]:
    return list(page.locator(f"{table} tbody tr:visible td:nth-child({number})").all_inner_texts())


def test_ten_groups_fit_on_a_screen_and_expand_to_a_command(ten_groups: Any) -> None:
    page = ten_groups
    table = page.locator(".failures").bounding_box()
    assert table["y"] + table["height"] <= 800
    page.get_by_text("anomaly3").click()
    assert page.locator(".expanded:visible code").all_inner_texts() == [MARKUP]
    assert page.locator("img").count() == 0
    page.locator(".expanded:visible button").click()
    assert page.evaluate("navigator.clipboard.readText()") == MARKUP
    page.set_viewport_size({"width": 390, "height": 800})
    assert not page.evaluate(SCROLLS_SIDEWAYS)


def test_runs_are_sorted_by_value_and_searched_by_word(ten_groups: Any) -> None:
    page = ten_groups
    for seeds in (["3", "1", "2"], ["2", "1", "3"]):
        page.get_by_role("button", name="Operations").click()
        assert column(page, "#runs", 1) == seeds
    page.keyboard.type("/raft valid")
    assert column(page, "#runs", 1) == ["2"]
    page.fill("#search", "anomaly7")
    assert page.locator(".name b:visible").all_inner_texts() == ["anomaly7"]


def headings(page: Any, table: str) -> list[str]:
    return list(page.locator(f"{table} thead th").all_text_contents())


def test_a_passing_campaign_shows_totals_commands_and_a_plotted_run(
    page: Any, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    options = ["--faults", "partition,kill", "--seeds", "10", "-j", "1", "--runs-dir", str(tmp_path)]
    assert main.run(["campaign", "primary_backup", *options]) == 0
    terminal_row = capsys.readouterr().out.splitlines()[1].split()
    page.goto((tmp_path / "primary_backup" / "index.html").as_uri())
    assert page.locator("main table").first.locator("tbody tr > *").all_inner_texts()[:-1] == terminal_row
    assert page.locator(".unsure").count() == 0
    assert "Failure" not in headings(page, "#runs")
    assert sorted(column(page, "#runs", 8)) == [*["Copy command"] * 9, "Open"]
    page.get_by_role("button", name="Copy command").last.click()
    assert page.evaluate("navigator.clipboard.readText()").startswith("splitbrain run primary_backup ")
    page.set_viewport_size({"width": 390, "height": 800})
    assert not page.evaluate(SCROLLS_SIDEWAYS)

    page.set_viewport_size({"width": 1440, "height": 800})
    page.locator("#totals a").click()
    page.get_by_text("VALID", exact=True).first.wait_for()
    page.locator('.report.ready[data-tab="metrics"] section[data-tab="metrics"] svg').first.wait_for()


def test_a_failing_campaign_links_its_failure_and_the_system_that_passed(page: Any, tmp_path: Path) -> None:
    file = tmp_path / "mixed.toml"
    file.write_text('tests = [{ system = "ping_pong", bug = "previous-ping" }, { system = "exactly_once" }]')
    options = ["--faults", "none", "--operations", "20", "--seeds", "2", "--keep", "1", "-j", "1"]
    assert main.run(["campaign", str(file), *options, "--runs-dir", str(tmp_path)]) == 1
    for link, verdict in (("#totals a", "VALID"), (".failures .group a", "INVALID")):
        page.goto((tmp_path / "mixed" / "index.html").as_uri())
        assert column(page, "#totals", 3) == ["0", "2"]
        assert "Failovers" not in headings(page, "#totals")  # Neither system has a leader.
        assert "Failure" in headings(page, "#runs")
        page.locator(link).click()
        page.get_by_text(verdict, exact=True).first.wait_for()


def test_a_campaign_and_serve_show_the_same_table(page: Any, tmp_path: Path) -> None:
    options = ["--bug", "previous-ping", "--seeds", "3", "--operations", "5", "--runs-dir", str(tmp_path)]
    assert main.run(["campaign", "ping_pong", *options]) == 1
    page.goto((tmp_path / "ping_pong" / "index.html").as_uri())
    assert column(page, ".failures", 4) == ["3/3"]
    assert column(page, "#runs", 1) == ["0", "1", "2"]
    table = page.inner_text(".failures")
    with served(tmp_path) as server:
        page.goto(server.url)
        assert page.locator(".failures").first.inner_text() == table
        page.select_option("#cause", index=1)
        page.get_by_role("button", name="Filter").click()
        page.wait_for_url("**/?system=&cause=*")
        assert set(column(page, ".list", 3)) == {"invalid"}
        page.get_by_role("link", name="Open").first.click()
        page.get_by_role("link", name="All runs").wait_for()


@pytest.mark.sample
def test_the_served_list_keeps_its_state_when_runs_arrive_and_compares_two(page: Any, tmp_path: Path) -> None:
    with served(tmp_path) as server:
        page.set_viewport_size({"width": 390, "height": 800})
        page.goto(server.url)
        page.get_by_role("button", name="Verdict").dblclick()
        for box in page.get_by_role("checkbox").all():
            box.check()
        (tmp_path / "night" / "results.jsonl").write_bytes(LINE)
        page.get_by_text("2 of 3 runs failed").wait_for()
        assert column(page, "#runs-", 3) == ["valid", "invalid"]
        assert not page.evaluate(SCROLLS_SIDEWAYS)
        page.get_by_text("Compare two selected runs").click()
        for number, verdict in enumerate(("VALID", "INVALID")):
            page.locator("iframe").nth(number).content_frame.get_by_text(verdict, exact=True).first.wait_for()


def test_serve_shows_the_required_faults_of_single_runs(page: Any, tmp_path: Path) -> None:
    result = kill_loses_a_write(tmp_path / "default" / "analyzed")
    run(result.test, tmp_path / "default" / "newer", trials=False)
    with served(tmp_path) as server:
        page.goto(server.url)
        group = page.locator(".group", has_text="exactly_once")
        assert group.locator("[data-label='Required faults']").inner_text() == "kill"
        group.get_by_role("link", name="Open").click()
        assert page.locator(".conclusions div").first.inner_text().startswith("Required faults: kill at")


@pytest.mark.parametrize("is_served", [False, True])
def test_an_example_links_back_to_its_open_group(is_served: bool, page: Any, tmp_path: Path) -> None:
    runs, file = tmp_path / "my runs #1", tmp_path / "two.toml"
    file.write_text(
        'tests = [{ system = "ping_pong", bug = "previous-ping" }, { system = "mvcc", bug = "no-validation" }]'
    )
    options = ["--faults", "none", "--operations", "40", "--seeds", "2", "--keep", "1", "-j", "1"]
    assert main.run(["campaign", str(file), *options, "--runs-dir", str(runs)]) == 1
    page.add_init_script("delete URL.parse")  # Firefox 121 and Safari 16.4 lack it.
    with served(runs) as server:
        for go_back in (page.get_by_role("link", name="Back to the campaign").click, page.go_back):
            page.goto(f"{server.url}files/two/index.html" if is_served else (runs / "two" / "index.html").as_uri())
            name = page.locator(".name b").nth(1).inner_text()
            page.locator(".group a").nth(1).click()
            page.locator(".report.ready").wait_for()
            page.get_by_role("tab", name="Summary").click()
            go_back()
            page.locator(".expanded:visible").wait_for()
            assert page.locator(".name [open] b").all_inner_texts() == [name]
