"""Compares a declared store with a hand-written adapter for the same server, side by side, in CPU time.

    python benchmarks/store_speed.py OLD_PYTHON                                  # the tutorial's server
    python benchmarks/store_speed.py OLD_PYTHON adapter.py declared.py -o bug=1  # any server with a bug

OLD_PYTHON has the release that runs the adapter. For each seed, both sides search until they have located a failure,
and then shrink it to the end. They find different runs, so compare the sums over several seeds.
"""

import subprocess
import sys
import tempfile
from pathlib import Path
from statistics import median

import click
from turns import Command, in_turns

DECLARED = """from splitbrain import Lines, store

client = Lines(write="set {key} {value}", read="get {key}", missing="null")
defaults = {"clients": 1, "keys": 1, "operations": 20}
system = store("./kvd {address} {port}", port=7000, client=client, servers=1, defaults=defaults)
"""
FINDS_A_FAILURE = ["sh", "-c", '"$@"; test $? = 1', "sh"]


@click.command(help=__doc__)
@click.argument("old_python")
@click.argument("systems", nargs=2, required=False, type=click.Path(exists=True, resolve_path=True))
@click.option("--seeds", default="1,11,21,31,41", show_default=True)
@click.option("-o", "options", multiple=True, help="An option of both systems.")
def main(old_python: str, systems: tuple[str, str] | None, seeds: str, options: tuple[str, ...]) -> None:
    measured: dict[str, list[list[Command]]] = {"search": [], "shrink": []}
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        systems = systems or tutorial(folder, old_python)
        sides = [*zip(("old", "new"), (old_python, sys.executable), systems, strict=True)]
        for seed in seeds.split(","):
            searches, shrinks = [], []
            for side, python, system in sides:
                tool, common = [python, "-m", "splitbrain"], ["-j", "1", "--runs-dir", f"{side}-{seed}"]
                search = f"--until-failure --no-shrink --seed {seed} --date 2030-01-01".split()
                search += [f"-o{each}" for each in options]
                searches.append([*FINDS_A_FAILURE, *tool, "run", system, *search, *common])
                shrinks.append([*FINDS_A_FAILURE, *tool, "shrink", *common])
            for step, commands in (("search", searches), ("shrink", shrinks)):
                measured[step].append(in_turns(commands, folder))
                report(f"{step}, seed {seed}", measured[step][-1:])
    for step, pairs in measured.items():
        report(f"{step}, all seeds", pairs)


def tutorial(folder: Path, old_python: str) -> tuple[str, str]:
    """The old release writes the adapter, because it may not know the names in today's template."""
    subprocess.run([old_python, "-m", "splitbrain", "new", ".", "--kind", "c"], cwd=folder, check=True)
    subprocess.run(["cc", "-g", "-pthread", "-o", "kvd", "kvd.c"], cwd=folder, check=True)
    (folder / "declared.py").write_text(DECLARED)
    return "kv.py", "declared.py"


def report(label: str, pairs: list[list[Command]]) -> None:
    sides = [*zip(*pairs, strict=True)]
    old, new = (sum(each.cpu for each in side) for side in sides)
    memory = " → ".join(f"{median(each.megabytes for each in side):.0f}" for side in sides)
    click.echo(f"{label}: {old:.1f} → {new:.1f} CPU s, {old / new:.2f} times as fast; median peak memory {memory} MB")


if __name__ == "__main__":
    main()
