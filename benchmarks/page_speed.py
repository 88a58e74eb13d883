"""Measures the report of a run of 100,000 operations: its size, and the time that a browser needs to show it.

python benchmarks/page_speed.py
"""

import os
import sys
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory

from playwright.sync_api import sync_playwright

from splitbrain import Test, run
from splitbrain.support.units import SECOND

PAINTED = "new Promise(done => requestAnimationFrame(() => setTimeout(() => done(performance.now()))))"
FLAGS = ["--no-sandbox", "--disable-gpu", "--disable-background-networking", "--disable-component-update"]


def main() -> None:
    """Make the run, and open its page five times."""
    test = Test(system="exactly_once", seed=1, operations=100_000, rate=2_000, time=3600 * SECOND)
    with TemporaryDirectory() as runs:
        result, path = run(test, Path(runs) / "run"), Path(runs) / "run" / "report.html"
        with sync_playwright() as driver:
            chromium = os.environ.get("SPLITBRAIN_CHROMIUM", "/usr/bin/chromium")
            page = driver.chromium.launch(executable_path=chromium, args=FLAGS).new_page(offline=True)
            session = page.context.new_cdp_session(page)
            session.send("Performance.enable")
            times = []
            for _ in range(5):
                page.goto(path.as_uri())
                times.append(page.evaluate(PAINTED))
            metrics = {each["name"]: each["value"] for each in session.send("Performance.getMetrics")["metrics"]}
        size = f"{len(result.history):,} operations: {path.stat().st_size / 1000:.0f} kB"
        sys.stdout.write(f"{size}, shown after {median(times):.0f} ms (median), {max(times):.0f} ms at most\n")
        sys.stdout.write(f"processor time of the renderer, for all five: {metrics['ProcessTime']:.2f} s\n")


if __name__ == "__main__":
    main()
