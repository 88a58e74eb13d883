"""Prepares a blind diagnosis test: the output of `splitbrain explain` for a random sample of planted bugs.

    python benchmarks/diagnosis/diagnosis.py DIRECTORY [SEED]

Writes DIRECTORY/diagnosis/NN.txt for a reader who has not seen the sources, and the solutions to DIRECTORY/key.txt. Bug
names and references to bugs.py are removed, because they would reveal the solution.
"""

import io
import random
import sys
from contextlib import redirect_stdout
from pathlib import Path
from tempfile import TemporaryDirectory
from time import process_time

from splitbrain.bench.cli.main import run
from splitbrain.bench.definition.catalogue import SYSTEMS, system

sys.path.append(str(Path(__file__).parents[2] / "tests" / "helpers"))

from seed_search import first, seeds_and_workloads

BUGS = 20


def main(directory: Path, seed: int) -> None:
    """Write the cases and their key, and print the CPU time of each failing run, shrinking included."""
    planted = sorted(f"{name}/{bug}" for name in SYSTEMS for bug in system(name).bugs)
    (directory / "diagnosis").mkdir(parents=True, exist_ok=True)
    key = []
    for number, full_name in enumerate(random.Random(seed).sample(planted, BUGS), 1):
        name, _, bug = full_name.partition("/")
        test = first(seeds_and_workloads(name, bug, 1000), lambda result: result.found_by).test
        begun = process_time()
        text = explained(name, bug, test.workload, test.seed)
        sys.stdout.write(f"{number:02}  {process_time() - begun:4.1f} s  {len(text):6,} characters\n")
        (directory / "diagnosis" / f"{number:02}.txt").write_text(f"{system(name).summary}\n\n{text}", encoding="utf-8")
        key.append(f"{number:02} {full_name}: {system(name).bugs[bug].breaks}\n")
    (directory / "key.txt").write_text("".join(key), encoding="utf-8")


def explained(name: str, bug: str, workload: str, seed: int) -> str:
    """The masked explanation of the run that finds the bug."""
    with TemporaryDirectory() as runs:
        with redirect_stdout(io.StringIO()):
            run(["run", name, "--bug", bug, "--workload", workload, "--seed", str(seed), "--runs-dir", runs])
        with redirect_stdout(io.StringIO()) as output:
            run(["explain", "--runs-dir", runs])
    text = output.getvalue().partition("\nReproduce:")[0]
    text = "\n\n".join(part for part in text.split("\n\n") if "bugs.py" not in part.partition("\n")[0])  # its source
    lines = (line for line in text.splitlines(keepends=True) if "bugs.py" not in line)  # its functions name the bug
    return "".join(lines).replace(f"bug {bug}; ", "")


if __name__ == "__main__":
    main(Path(sys.argv[1]), int(sys.argv[2]) if len(sys.argv) > 2 else 31)
