"""Measures whether failure groups follow bugs through their fixes. It also runs on release 0.12.

\b
    python failure_groups.py nights [NUMBER...] [--keep FOLDER]
    python failure_groups.py edits [BUG...]

`nights` runs nightly campaigns of a store with several bugs, and fixes one bug after each night: that of the first
failure shown, as a user would. An example belongs to a bug if it still fails with only that bug. Runs that are not
examples are not attributed.

`edits` finds each bug of `fix_confirmation.toml` in a campaign, and runs another one after each of its edits.
"""

import json
import re
import shlex
import shutil
import subprocess
import sys
from collections import Counter
from collections.abc import Sequence
from contextlib import chdir
from dataclasses import dataclass
from importlib import invalidate_caches
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import click
from fix_confirmation import load_bugs
from msgspec.structs import replace

from splitbrain import run
from splitbrain.bench.storage.run_directory import read_recorded
from splitbrain.reports.model.failure import Failure, underlying_failure

HERE = Path(__file__).resolve().parent
SERVERS = HERE.parent / "detection" / "public_bugs"
KINDS = {
    **dict.fromkeys(("lazy-log", "lazy-disk", "vote-in-memory", "term-in-memory", "promise-in-memory"), "kill"),
    **dict.fromkeys(("restart-unnoticed", "read-before-replay", "unsaved-snapshot"), "kill"),
    "transfer-keeps-lease": "admin",
    "write-error-continues": "disk error",
    "failed-append-leaves-gap": "disk error",
    "torn-record-is-fatal": "power",
}
"""The kind of fault that a bug needs by its description, if more than the network. These labels are model-labelled."""

Document = dict[str, Any]


@dataclass(frozen=True)
class Campaign:
    store: str
    bugs: Sequence[str]
    arguments: str

    @property
    def is_external(self) -> bool:
        return self.store.startswith("go/")

    def prepare(self, project: Path) -> None:
        """Copy what the declarations need."""
        if self.is_external:
            shutil.copytree(SERVERS / self.store.removeprefix("go/"), project)
            subprocess.run(["go", "build", "-buildvcs=false", "-o", "server", "."], cwd=project, check=True)
        else:
            project.mkdir()
            shutil.copy(HERE / "combined_bugs.py", project)

    def declare(self, path: Path, bugs: Sequence[str]) -> None:
        if self.is_external:
            source = next(path.parent.glob("*_store.py")).read_text()
            path.write_text(source.replace('("none", *BUGS)', f'("{",".join(bugs) or "none"}", "other")'))
        else:
            path.write_text(f"from combined_bugs import with_bugs\n\nsystem = with_bugs({self.store!r}, {[*bugs]})\n")

    def declared_as(self, bugs: Sequence[str]) -> str:
        """Declare the store in the current folder, in a module that is named after its bugs."""
        module = re.sub(r"\W", "_", "_".join((self.store, Path.cwd().name, *bugs)))
        self.declare(Path(f"{module}.py"), bugs)
        invalidate_caches()
        return f"{module}:system"


NODES = "--seeds 24 --keep 2 --shrink-time 3s"
VIOLATIONS = f"{NODES} --fail-on linearizable"
"""Without invariants, the bugs have the same symptoms, as in an external store."""
EXTERNAL = "--seeds 10 --keep 2 --shrink-time 20s"
CAMPAIGNS = (
    Campaign("raft", ("lazy-log", "reads-locally", "no-dedup"), VIOLATIONS),
    Campaign("raft", ("votes-for-anyone", "vote-in-memory", "reads-locally", "no-dedup"), NODES),
    Campaign("raft", ("applies-early", "lazy-log", "reads-too-soon"), NODES),
    Campaign("paxos", ("lazy-disk", "reads-locally", "no-dedup"), VIOLATIONS),
    Campaign("paxos", ("promise-in-memory", "ignores-votes", "reads-locally", "no-dedup"), NODES),
    Campaign("paxos", ("lazy-disk", "accepts-anything", "no-dedup"), NODES),
    Campaign("primary_backup", ("restart-unnoticed", "reads-alone", "no-dedup"), VIOLATIONS),
    Campaign("primary_backup", ("uninitialised-promoted", "any-order", "reads-alone", "no-dedup"), NODES),
    Campaign("go/viewstamped", ("transfer-keeps-lease", "write-error-continues", "unsaved-snapshot"), EXTERNAL),
    Campaign(
        "go/raft", ("commit-beyond-matched-entries", "failed-append-leaves-gap", "torn-record-is-fatal"), EXTERNAL
    ),
)


def run_night(project: Path, arguments: Sequence[str], log: str) -> Document:
    command = [
        sys.executable,
        "-B",
        "-m",
        "splitbrain",
        "campaign",
        *arguments,
        "--name",
        "night",
        "--jobs=1",
        "--json",
    ]
    result = subprocess.run(command, cwd=project, capture_output=True, text=True)
    (project / f"{log}.log").write_text(result.stderr + result.stdout)
    document = json.loads(result.stdout or "{}")  # After an error, release 0.12 prints nothing.
    if not document or document["kind"] == "error":
        raise click.ClickException(result.stderr)
    return document


def bugs_of(example: Document, campaign: Campaign, bugs: Sequence[str]) -> set[str]:
    """Return the bugs with which alone the example fails the same check.

    Disabling a bug can change the timing, so a shrunk example may also fail with another seed. A long run would then
    hit other bugs, so it must fail at the same time as before.
    """
    directory = Path(example["run"] or "missing")
    is_shrunk = (directory / "smallest" / "test.json").exists()
    if not (directory / "test.json").exists():
        return set()
    test = read_recorded(directory / "smallest" if is_shrunk else directory).test

    def failure_with(enabled: Sequence[str], seed: int) -> Failure | None:
        return underlying_failure(run(replace(test, system=campaign.declared_as(enabled), seed=seed)))

    def is_same(failure: Failure | None) -> bool:
        if failure is None or recorded is None:
            return False
        return failure.finder == recorded.finder and (is_shrunk or failure.time == recorded.time)

    recorded = failure_with(bugs, test.seed)
    seed_count = (4 if campaign.is_external else 40) if is_shrunk else 1
    for seed in range(test.seed, test.seed + seed_count):
        if found := {bug for bug in bugs if is_same(failure_with([bug], seed))}:
            return found
    return set()


def follow(campaign: Campaign, project: Path) -> Counter[str]:
    """Run the nights of one campaign, print a line for each, and return the counts."""
    campaign.prepare(project)
    sys.path.insert(0, str(project))
    counts = Counter[str]()
    bugs = [*campaign.bugs]
    fixed_groups = 0  # the groups whose first example belonged to the bug that was fixed last
    for night in range(len(campaign.bugs) + 1):
        campaign.declare(project / "nightly.py", bugs)
        arguments = ["nightly.py", *campaign.arguments.split(), "--seed", str(1000 * night)]
        document = run_night(project, arguments, f"night-{night}")
        groups = [group for group in document["causes"] if group["verdict"] in ("invalid", "crashed")]
        with chdir(project):
            owners = [[bugs_of(example, campaign, bugs) for example in group["examples"]] for group in groups]

        # An example that fails with several single bugs proves no mixing.
        members = [{bug for found in examples if len(found) == 1 for bug in found} for examples in owners]
        mixed = sum(len({KINDS.get(bug, "network") for bug in each}) > 1 for each in members)
        resolved = sum(group["gone"] for group in document["not_seen"])
        found_bugs = {bug for examples in owners for found in examples for bug in found}
        counts.update(groups=len(groups), bugs=len(found_bugs), mixed=mixed)
        counts.update(fixes=int(fixed_groups > 0), reported=int(0 < fixed_groups <= resolved))
        click.echo(
            f"  night {night}: exit code {document['exit_code']}, {resolved} resolved of {fixed_groups} fixed; "
            + "; ".join(f"{group['name']} {sorted(each)}" for group, each in zip(groups, members, strict=True))
        )
        if not bugs:
            counts.update(campaigns=1, passed=int(document["exit_code"] == 0))
            break
        fixed = next((min(examples[0]) for examples in owners if examples[0]), bugs[0])
        fixed_groups = sum(examples[0] == {fixed} for examples in owners)
        bugs.remove(fixed)
    return counts


@click.group(help=__doc__)
def main() -> None:
    pass


@main.command()
@click.argument("numbers", nargs=-1, type=click.IntRange(1, len(CAMPAIGNS)))
@click.option("--keep", type=Path, help="An empty folder for the campaigns.")
def nights(numbers: Sequence[int], keep: Path | None) -> None:
    """Follow the campaigns with these numbers, or all."""
    counts = Counter[str]()
    with TemporaryDirectory() as temporary:
        for number in numbers or range(1, len(CAMPAIGNS) + 1):
            campaign = CAMPAIGNS[number - 1]
            click.echo(f"{number}. {campaign.store}: {', '.join(campaign.bugs)}")
            counts += follow(campaign, (keep or Path(temporary)).resolve() / str(number))
    click.echo(f"groups that mix bugs of different fault kinds: {counts['mixed']} of {counts['groups']}")
    click.echo(f"groups per bug and night: {counts['groups'] / max(1, counts['bugs']):.2f}")
    click.echo(f"fixes reported in the next night: {counts['reported']} of {counts['fixes']}")
    click.echo(f"campaigns that pass after the last fix: {counts['passed']} of {counts['campaigns']}")


@main.command()
@click.argument("names", nargs=-1, metavar="[BUG...]")
def edits(names: Sequence[str]) -> None:
    """Count the edits after which a campaign with one new seed resolves a group."""
    counts = Counter[str]()
    for bug in (bug for bug in load_bugs().values() if bug.name in names or not names):
        with TemporaryDirectory() as temporary:
            project, found = Path(temporary, "project"), Path(temporary, "found")
            system = shlex.split(bug.system)
            bug.write_project(project)
            search = ["--seed=1", "--seeds=300", "--max-failures=1", "--keep=1", "--shrink-time=20s"]
            if run_night(project, [*system, *search], "first")["exit_code"] != 1:
                click.echo(f"{bug.name}: not found")
                continue
            shutil.move(project / "runs", found)
            for edit in (*bug.harmless, bug.fix):
                bug.write_project(project, edit)
                shutil.copytree(found, project / "runs", symlinks=True)
                document = run_night(project, [*system, "--seed=1000", "--seeds=1", "--no-shrink"], "second")
                is_resolved = any(group["gone"] for group in document["not_seen"])
                label = "fixes" if edit == bug.fix else "harmless edits"
                counts.update({label: 1, f"resolving {label}": int(is_resolved)})
                click.echo(f"{bug.name}: {edit.name}: {document['counts']}")
    for label in ("harmless edits", "fixes"):
        click.echo(f"{label} that resolve a group: {counts[f'resolving {label}']} of {counts[label]}")


if __name__ == "__main__":
    main()
