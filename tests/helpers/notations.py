"""How often `splitbrain check` is right about histories of recorders that it has never seen.

    python tests/helpers/notations.py COUNT SEED [--held-back]

Each file has a history of few operations in a notation that is drawn for it: names of fields, words for outcomes and
for nothing, clocks, containers. What is right was decided before it was written (`object_histories.py`). A file counts
as `right`; as `asked` where the verdict is unknown or the file refused, with advice; or as `wrong`. Wrong ones are
printed by the element of the notation that they share, with the commands that show them again. With `--held-back` one
word in ten is one that nothing which reads histories is to know by heart.
"""

import io
import sys
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import redirect_stderr, redirect_stdout
from dataclasses import dataclass
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory

import click
from oracles.object_histories import OBJECTS, random_history
from recorders.notation_habits import recorded
from recorders.notation_records import Drawing, Notation
from recorders.notation_texts import CONTAINERS

from splitbrain.bench.cli.main import run
from splitbrain.bench.exit_codes import BAD_INPUT


@dataclass(frozen=True)
class Written:
    """A history in somebody's notation: what is right about it, and what the notation consists of."""

    seed: str
    text: str
    valid: bool
    elements: Sequence[str]


@dataclass(frozen=True)
class Verdicts:
    """What the command said."""

    written: Written
    code: int
    said: str

    @property
    def result(self) -> str:
        """`right`, `asked` or `wrong`."""
        if self.code in (2, BAD_INPUT):
            return "asked"
        return "right" if self.code == (0 if self.written.valid else 1) else "wrong"


def generate_file(seed: str, held_back: bool = False) -> Written:
    """The history of that seed."""
    drawing = Drawing(Random(seed), held_back)
    name = drawing.random.choice(list(OBJECTS))
    notation = Notation(drawing, name)
    calls, valid = random_history(name, drawing.random, notation.options())
    records = recorded(notation, calls)
    container = CONTAINERS[drawing.pick("container", list(CONTAINERS), rare=1)]
    return Written(seed, container(records), valid, tuple(drawing.elements))


def check_files(histories: Iterator[Written]) -> Iterator[Verdicts]:
    """What `splitbrain check` says of each of them."""
    with TemporaryDirectory() as folder:
        path = Path(folder, "history")
        for history in histories:
            path.write_text(history.text)
            said = io.StringIO()
            with redirect_stdout(said), redirect_stderr(said):
                code = run(["check", str(path)])
            yield Verdicts(history, code, said.getvalue().replace(str(path), "history"))


def group_by_shared_element(wrong: Sequence[Verdicts], all_with: Counter[str]) -> Iterator[tuple[str, list[Verdicts]]]:
    """The wrong ones by the element that explains most of them, one element after the other."""
    left = list(wrong)
    rate = len(wrong) / max(all_with.values(), default=1)
    while left:
        found = Counter(element for each in left for element in each.written.elements)

        def surprise(element: str, found: Counter[str] = found) -> tuple[float, str]:
            expected = rate * all_with[element]
            return (found[element] - expected) / (expected + 1) ** 0.5, element

        best = max(found, key=surprise)
        yield best, [each for each in left if best in each.written.elements]
        left = [each for each in left if best not in each.written.elements]


@click.command()
@click.argument("count", type=int)
@click.argument("seed")
@click.option("--held-back", is_flag=True, help="Draw one word in ten from those that no table is to know.")
@click.option("--examples", default=3, show_default=True, help="How many wrong ones of each group are named.")
def main(count: int, seed: str, held_back: bool, examples: int) -> None:
    """Judge COUNT files of SEED. A seed with a dot, as they are printed, names one file, which is shown."""
    if "." in seed:
        (one,) = check_files(iter([generate_file(seed, held_back)]))
        right = "valid" if one.written.valid else "invalid"
        click.echo(f"{one.written.text}\n{one.said}\n{one.result}: it is {right}\n" + "\n".join(one.written.elements))
        return
    results: Counter[str] = Counter()
    all_with: Counter[str] = Counter()
    wrong = []
    for each in check_files(generate_file(f"{seed}.{number}", held_back) for number in range(count)):
        results[each.result] += 1
        all_with.update(set(each.written.elements))
        if each.result == "wrong":
            wrong.append(each)
    for result in ("right", "asked", "wrong"):
        click.echo(f"{result:6}{results[result]:7}{results[result] / count:8.2%}")
    option = " --held-back" if held_back else ""
    for element, group in group_by_shared_element(wrong, all_with):
        click.echo(f"\n{element}: {len(group)} wrong; {all_with[element]} files have it")
        for each in group[:examples]:
            click.echo(f"  python tests/helpers/notations.py 1 {each.written.seed}{option}")


if __name__ == "__main__":
    sys.exit(main())
