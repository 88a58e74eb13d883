"""`splitbrain campaign` as its user meets it."""

import json
from collections.abc import Sequence
from functools import partial
from pathlib import Path
from shutil import rmtree
from xml.etree import ElementTree

import pytest
from cli_runner import Command

from splitbrain.bench.campaign.execution.pool import Pool
from splitbrain.bench.campaign.execution.store import read_metadata
from splitbrain.bench.cli.campaign_file import read
from splitbrain.bench.exit_codes import BAD_INPUT
from splitbrain.errors import UsageError

pytestmark = pytest.mark.usefixtures("in_tmp_path")

HUNTS = Path(__file__).parents[3] / "benchmarks" / "databases" / "hunts"


@pytest.fixture
def campaign(cli: Command) -> Command:
    return partial(cli, "campaign --jobs 1")


def rows(name: str) -> list[dict[str, object]]:
    return [json.loads(line) for line in Path("runs", name, "results.jsonl").read_text().splitlines()]


@pytest.mark.slow
@pytest.mark.usefixtures("verbose")
def test_failures_are_grouped_and_new_groups_are_announced(campaign: Command) -> None:
    Path("mine.toml").write_text('system = "ping_pong"\nfaults = "none"\nbug = "previous-ping"\nseeds = 4\n')
    result = campaign("mine.toml")
    assert result.exit_code == 1
    out = result.stdout
    assert out.count("× ping_pong: echo") == 1
    assert "4 × ping_pong: echo" in out
    assert "splitbrain run ping_pong --bug previous-ping " in out
    assert ", new" not in out

    Path("mine.toml").write_text(
        'system = "ping_pong"\nfaults = "none"\nbug = ["previous-ping", "any-pong"]\nseeds = 2\n'
    )
    campaign("mine.toml")
    assert sorted(str(row["bug"]) for row in rows("mine-2")) == ["any-pong"] * 2 + ["previous-ping"] * 2


@pytest.mark.slow
def test_failed_runs_are_saved_and_reported(campaign: Command) -> None:
    bug = ("--bug", "previous-ping", "--faults", "none")
    written = ("--junit", "junit.xml", "--markdown", "summary.md")
    assert campaign("ping_pong", "--seeds", 3, "--keep", 2, "--no-shrink", *bug, *written).exit_code == 1
    kept = [path.parent.name for path in Path("runs/ping_pong").glob("*/report.html")]
    assert len(kept) == 2
    page = Path("runs/ping_pong/index.html").read_text()
    assert all(f'href="{name}/report.html"' in page for name in kept)
    cases = ElementTree.parse("junit.xml").getroot().findall("testsuite/testcase")
    assert [len(case.findall("failure")) for case in cases] == [1]
    assert all("Report: runs/ping_pong/" in case.findtext("failure") for case in cases)
    assert "Not shrunk, because shrinking was turned off" in page
    assert "| ping\\_pong | ping | none | bug previous-ping | - | 3 |" in Path("summary.md").read_text()


@pytest.mark.slow
def test_all_runs_that_are_kept_can_be_checked(campaign: Command, cli: Command) -> None:
    assert campaign("ping_pong", "--seeds", 2).exit_code == 0
    assert cli("run", "ping_pong", "--seed", "1").exit_code == 0
    result = cli("check", "runs")
    assert result.exit_code == 0
    assert result.stderr == ""


@pytest.mark.slow
def test_runs_are_listed_failures_first(cli: Command) -> None:
    cli("run", "ping_pong", "--seed", "1", "--bug", "previous-ping", "--faults", "none")
    cli("run", "ping_pong", "--seed", "2", "--faults", "none")
    cli("run", "ping_pong", "--seed", "3", "--faults", "none")
    result = cli("list", "runs")
    assert result.exit_code == 0
    told = [entry.split() for entry in result.stdout.split("runs/default/")[1:]]
    assert [(words[3], words[6]) for words in told] == [("invalid", "1:"), ("valid", "3:"), ("valid", "2:")]


@pytest.mark.slow
def test_a_campaign_resumes_where_it_stopped(campaign: Command) -> None:
    assert campaign("ping_pong", "--seeds", 3).exit_code == 0
    path = Path("runs/ping_pong/results.jsonl")
    whole = path.read_text().splitlines(keepends=True)
    path.write_text(whole[0] + whole[2][:40])  # the second is missing, the last one torn
    result = campaign("ping_pong", "--seeds", 5, "--resume")
    assert result.exit_code == 0
    assert sorted(str(row["number"]) for row in rows("ping_pong")) == ["0", "1", "2", "3", "4"]
    assert path.read_text().startswith(whole[0])
    assert "5 runs, 1 already done" in result.stderr


@pytest.mark.slow
@pytest.mark.long
def test_old_campaigns_may_be_removed(campaign: Command) -> None:
    for _ in range(2):
        assert campaign("ping_pong", "--seeds", 1).exit_code == 0
    rmtree("runs/ping_pong")
    assert campaign("ping_pong", "--seeds", 1).exit_code == 0
    assert sorted(path.name for path in Path("runs").glob("[!.]*")) == [
        "latest.campaign",
        "ping_pong-2",
        "ping_pong-3",
        "ping_pong.html",
    ]
    assert 'url=ping_pong-3/index.html"' in Path("runs/ping_pong.html").read_text()


@pytest.mark.slow
@pytest.mark.long
def test_a_campaign_of_a_given_length_continues_with_new_seeds(campaign: Command) -> None:
    def first_seed(name: str, *arguments: object) -> int:
        campaign("ping_pong", "--faults", "none", *arguments)
        return read_metadata(Path("runs", name)).plan.tests[0].test.seed

    assert first_seed("ping_pong", "--seeds", 2, "--seed", 40) == 40
    assert first_seed("ping_pong-2", "--for", "1ns") == 42
    assert first_seed("ping_pong-2", "--seeds", 1, "--resume") == 42
    assert [row["seed"] for row in rows("ping_pong-2")] == [42]
    assert first_seed("ping_pong-3", "--for", "1ns", "--seed", 0) == 0
    assert first_seed("ping_pong-4", "--seeds", 1) == 0


@pytest.mark.slow
def test_duplicate_tests_run_once(campaign: Command) -> None:
    result = campaign("ping_pong", "ping_pong", "--seeds", 1)
    assert result.exit_code == 0
    assert len(rows("ping_pong")) == 1
    assert "campaign ping_pong: 1 run, one at a time" in result.stderr


@pytest.mark.slow
@pytest.mark.long
def test_resume_saves_an_incomplete_example_again(campaign: Command) -> None:
    some = ("ping_pong", "--seeds", 1, "--bug", "previous-ping", "--faults", "none")
    assert campaign(*some).exit_code == 1
    (report,) = Path("runs/ping_pong").glob("*/report.html")
    report.unlink()
    (report.parent / "results.json").unlink()
    assert campaign(*some, "--resume").exit_code == 1
    assert [*Path("runs/ping_pong").glob("*/report.html")] == [report]


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["ping_pong", "--resume"], "no campaign named ping_pong in runs: omit --resume"),
        (["pingpong"], "no system named 'pingpong': did you mean ping_pong?"),
        (["ping_pong", "--seeds", 1, "--for", "1s"], "--seeds and --for are mutually exclusive"),
        (["mine.toml"], "mine.toml: cannot be read: No such file or directory"),
        (["mine.toml", "raft"], "mine.toml already lists the systems to test"),
        (["ping_pong", "--junit", "no/junit.xml"], "no/junit.xml: there is no directory no"),
    ],
)
def test_invalid_arguments_get_a_one_line_error(arguments: Sequence[object], message: str, campaign: Command) -> None:
    result = campaign(*arguments)
    assert result.exit_code == BAD_INPUT
    assert message in result.stderr.splitlines()[-1]
    assert not Path("runs").exists()


@pytest.mark.slow
def test_resume_does_not_mix_different_tests(campaign: Command) -> None:
    assert campaign("ping_pong", "--seeds", 1).exit_code == 0
    result = campaign("ping_pong", "--seeds", 1, "--resume", "--faults", "none")
    assert result.exit_code == BAD_INPUT
    assert "has different configurations: omit --resume" in result.stderr


def test_every_combination_is_tested() -> None:
    Path("mine.toml").write_text(
        """
        seeds = 7
        known = ["raft: one-vote: *"]
        clients = 4

        [[tests]]
        system = ["raft", "paxos"]
        faults = ["kill", "kill,pause"]
        seed = 5

        [[tests]]
        system = "primary_backup"
        workload = "kv"
        beyond-tolerance = true
        time = "5s"
        """
    )
    contents = read(Path("mine.toml"))
    tests = [job.test for job in contents.tests]
    assert [(test.system, test.faults, test.seed) for test in tests] == [
        *(("raft", "kill", 5), ("raft", "kill,pause", 5), ("paxos", "kill", 5), ("paxos", "kill,pause", 5)),
        ("primary_backup", "swarm", 0),
    ]
    assert {test.clients for test in tests} == {4}
    assert (tests[-1].workload, tests[-1].beyond_tolerance, tests[-1].time) == ("kv", True, 5 * 10**9)
    assert (contents.seeds, contents.known) == (7, ("raft: one-vote: *",))


@pytest.mark.slow
def test_the_command_line_overrides_the_file(campaign: Command) -> None:
    Path("mine.toml").write_text(
        """
        seeds = 9
        seed = 3
        faults = ["kill", "pause"]
        option = [["isolation=snapshot"]]

        [[tests]]
        system = "mvcc"
        clients = 2
        operations = 500
        """
    )
    overrides = ("--faults", "none", "--operations", 20, "--seed", 7, "--seeds", 1, "-o", "isolation=serializable")
    assert campaign("mine.toml", *overrides).exit_code == 0
    (job,) = read_metadata(Path("runs/mine")).plan.tests
    assert (job.test.faults, job.test.operations, job.test.clients) == ("none", 20, 2)
    assert [(row["seed"], row["options"]) for row in rows("mine")] == [(7, [["isolation", "serializable"]])]


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("system = ", "invalid TOML: "),
        ('[[test]]\nsystem = "raft"', "did you mean tests?"),
        ("seeds = 3", "missing key system"),
        ('system = "raft"\nworkloads = "kv"', "unknown key 'workloads': did you mean workload?"),
        ('system = "raft"\nzzz = 1', "unknown key 'zzz': the keys are the options of `splitbrain run`"),
        ('system = "raft"\nclients = "many"', "'many' is not a valid integer"),
        ('system = "raft"\nfaults = []', "faults is an empty list: add a value, or remove the key"),
        ('system = "raft"\nworkload = "bank"', "raft does not support the workload bank"),
        (
            'system = ["etcd", "pysyncobj"]\nfaults = "power"',
            "in a configuration of pysyncobj: faults: power is beyond",
        ),
        ('system = "raft"\nseeds = 0', "seeds is 0: expected an integer of at least 1"),
        ('system = "raft"\nseeds = 1\nfor = "1s"', "seeds and for are mutually exclusive"),
        ('system = "raft"\nfor = "soon"', "'soon' is not a duration"),
        ('system = "raft"\nknown = "a"', "known must be a list"),
        (
            '[[tests]]\nsystem = "raft"\nseeds = 1',
            "seeds applies to the whole campaign: move it above the first [[tests]]",
        ),
    ],
)
def test_campaign_file_errors_are_explained(text: str, message: str) -> None:
    Path("mine.toml").write_text(text)
    with pytest.raises(UsageError, match=r"^mine\.toml: ") as raised:
        read(Path("mine.toml"))
    assert message in str(raised.value)


@pytest.mark.slow
@pytest.mark.parametrize("path", sorted(HUNTS.glob("*.toml")), ids=lambda path: path.stem)
def test_bug_hunt_campaign_files_load(path: Path) -> None:
    assert {job.test.system for job in read(path).tests} == {path.stem}


@pytest.mark.slow
def test_a_reported_failure_counts_when_the_cluster_is_lost(monkeypatch: pytest.MonkeyPatch, campaign: Command) -> None:
    wait = Pool.wait

    def lose_final_row(pool: Pool, seconds: float) -> list[object]:
        if wait(pool, seconds):
            raise ConnectionError("the scheduler is gone")
        return []

    monkeypatch.setattr(Pool, "wait", lose_final_row)
    assert campaign("ping_pong", "--seeds", 1, "--bug", "previous-ping", "--faults", "none").exit_code == 1
    assert [row["grade"] for row in rows("ping_pong")] == ["invalid"]
