"""Measures run reports: their size, the time to load and step through one, and the CPU time to write one.

    python benchmarks/speed/page_speed.py [PAGE...]
    python benchmarks/speed/page_speed.py --baseline PROGRAM

Without PAGEs, it shrinks a failure of each bundled store and opens those reports. `--baseline` compares CPU times with
the `splitbrain` program of another release, which may choose other faults for the same seeds.
"""

import argparse
import os
import subprocess
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory

from playwright.sync_api import Page, sync_playwright

SPLITBRAIN = (sys.executable, "-m", "splitbrain")
FAILING = (
    "primary_backup --bug no-backup-ack --seed 102",
    "paxos --bug reads-locally --seed 100",
    "sharded --bug serves-on --seed 100",
)
PASSING = ("primary_backup --seed 1", "exactly_once --seed 1 --operations 5000 --rate 500 --time 60s")
OPTIONS = ("--fail-on", "linearizable", "--jobs", "1")
REPEATS, STEPS = 3, 30
FLAGS = [
    "--no-sandbox",
    "--disable-gpu",
    "--disable-quic",
    "--no-first-run",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
]
PAINTED = """async () => {
  while (!document.querySelector(".ready")) await new Promise(requestAnimationFrame);
  await new Promise(done => requestAnimationFrame(() => setTimeout(done)));
  return performance.now();
}"""
STEP = f"""async () => {{
  const start = performance.now();
  document.dispatchEvent(new KeyboardEvent("keydown", {{key: "ArrowUp"}}));
  return await ({PAINTED})() - start;
}}"""


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("pages", nargs="*", type=Path)
    parser.add_argument("--baseline")
    arguments = parser.parse_args()
    with TemporaryDirectory() as folder:
        if arguments.baseline:
            lines = compare_cpu(arguments.baseline, Path(folder))
        else:
            lines = measure_pages(arguments.pages or [shrunk_report(test, Path(folder)) for test in FAILING])
        sys.stdout.writelines(f"{line}\n" for line in lines)


def shrunk_report(test: str, folder: Path) -> Path:
    runs = folder / test.split()[0]
    cpu_seconds(SPLITBRAIN, f"{test} --until-failure", runs)
    return runs / "latest" / "report.html"


def measure_pages(reports: Sequence[Path]) -> Iterator[str]:
    """Wall times include painting. CPU times are those of the page's main thread."""
    yield "| report | run | kB | load, ms | its CPU | step with source, ms | its CPU | step with state, ms | its CPU |"
    yield "|---" * 9 + "|"
    with sync_playwright() as driver:
        chromium = os.environ.get("SPLITBRAIN_CHROMIUM", "/usr/bin/chromium")
        browser = driver.chromium.launch(executable_path=chromium, args=FLAGS)
        page = browser.new_page(offline=True, viewport={"width": 1440, "height": 900})
        for report in reports:
            for run, path in (("shrunk", report.parent / "smallest" / report.name), ("original", report)):
                if path.exists():
                    figures = (path.stat().st_size / 1000, *browser_times(page, f"{path.resolve().as_uri()}#run={run}"))
                    yield f"| {report} | {run} | {' | '.join(f'{figure:.0f}' for figure in figures)} |"


def browser_times(page: Page, url: str) -> Iterator[float]:
    """The median wall time and CPU time, in milliseconds, of a load and of a step with each panel."""
    page.goto(url)
    session = page.context.new_cdp_session(page)
    session.send("Performance.enable", {"timeDomain": "threadTicks"})

    def cpu_since_load() -> float:
        metrics = session.send("Performance.getMetrics")["metrics"]
        return 1000 * next(float(each["value"]) for each in metrics if each["name"] == "TaskDuration")

    loads = []
    for _ in range(REPEATS):
        page.reload()
        loads.append((page.evaluate(PAINTED), cpu_since_load()))
    yield from map(median, zip(*loads, strict=True))
    for panel in ("source", "state"):
        page.goto(f"{url}&tab=trace&level=all&panel={panel}")
        page.evaluate(PAINTED)
        steps = []
        for _ in range(STEPS):
            before = cpu_since_load()
            steps.append((page.evaluate(STEP), cpu_since_load() - before))
        yield from map(median, zip(*steps, strict=True))


def compare_cpu(baseline: str, folder: Path) -> Iterator[str]:
    """Shrinking is off, because it runs for a fixed CPU time."""
    yield "| run | baseline, CPU s | this version, CPU s | ratio |"
    yield "|---" * 4 + "|"
    for test in (*(f"{failing} --until-failure" for failing in FAILING), *PASSING):
        pairs = [
            [cpu_seconds(program, f"{test} --no-shrink", folder) for program in ([baseline], SPLITBRAIN)]
            for _ in range(REPEATS)
        ]
        old, new = map(median, zip(*pairs, strict=True))
        yield f"| `{test}` | {old:.2f} | {new:.2f} | {new / old:.2f} |"


def cpu_seconds(program: Sequence[str], test: str, runs: Path) -> float:
    runs.mkdir(exist_ok=True)
    before = os.times()
    command = [*program, "run", *test.split(), *OPTIONS, "--runs-dir", str(runs)]
    done = subprocess.run(command, capture_output=True, text=True, cwd=runs)
    if done.returncode != ("--bug" in test):
        sys.exit(f"unexpected result of {test}: {done.stdout}{done.stderr}")
    after = os.times()
    return after.children_user + after.children_system - before.children_user - before.children_system


if __name__ == "__main__":
    main()
