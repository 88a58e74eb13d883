"""Each rule of the inference has a file in `rules/` that is read differently without it.

`rules/effects.txt` says how: `+` marks a part of the reading with the rule, and `-` one without it. After a change,
write it anew with `python tests/histories/test_rules.py`, and read the difference.
"""

import pkgutil
from collections.abc import Callable
from importlib import import_module
from pathlib import Path
from types import ModuleType
from typing import NamedTuple
from unittest.mock import patch

import pytest

from splitbrain import HistoryError
from splitbrain.histories.field_mapping import OWN_MODEL, command_line, parse
from splitbrain.histories.formats import inference
from splitbrain.histories.store import load_with

EXAMPLES = Path(__file__).with_name("rules")
EFFECTS = EXAMPLES / "effects.txt"

OPTIONS = {
    "sample/whole_for_own_model": {OWN_MODEL: ""},
    "responses/named_by_the_user": parse(answers="99=null"),
    "outcomes/false_is_the_response": parse(fields="swapped=ok"),
}


class Rule(NamedTuple):
    """A function in a list of rules."""

    function: Callable[..., object]
    module: ModuleType
    list_name: str

    @property
    def name(self) -> str:
        return f"{self.function.__module__.rpartition('.')[2]}/{self.function.__name__.lstrip('_')}"

    def effect(self) -> str:
        """The parts of the reading of its example that depend on the rule."""
        (example,) = EXAMPLES.glob(f"{self.name}.*")
        others = tuple(each for each in getattr(self.module, self.list_name) if each is not self.function)
        with_it = reading_of(example, self.name)
        with patch.object(self.module, self.list_name, others):
            without = reading_of(example, self.name)
        gained = [f"\n  + {part}" for part in with_it if part not in without]
        lost = [f"\n  - {part}" for part in without if part not in with_it]
        return "".join((*gained, *lost))


def all_rules() -> list[Rule]:
    modules = [import_module(f"{inference.__name__}.{each.name}") for each in pkgutil.iter_modules(inference.__path__)]
    lists = [(module, name) for module in modules for name in vars(module) if name.endswith("RULES")]
    rules = [Rule(function, module, name) for module, name in lists for function in getattr(module, name)]
    return sorted(rules, key=lambda rule: rule.name)


def reading_of(example: Path, name: str) -> list[str]:
    """The options and the questions with which the file is read, or the reason why it is refused."""
    options_given = {OWN_MODEL: ""} if name.startswith("own_operations/") else OPTIONS.get(name, {})
    try:
        reading = load_with(example, None, options_given).reading
    except HistoryError as error:
        return [f"refused: {error.reason.partition(':')[0]}"]
    assert reading
    if reading.format != "records":
        return [f"the constant reading of the format {reading.format}"]
    options = [command_line({option: meaning}) for option, meaning in reading.options.items()]
    for question in reading.questions:
        doubts = [question.doubt.label] if question.doubt else []
        options.append(f"asks {question.subject}: {' | '.join((*question.choices, *doubts))}")
    return options


@pytest.mark.parametrize("rule", all_rules(), ids=lambda rule: rule.name)
def test_the_example_needs_its_rule(rule: Rule) -> None:
    effect = rule.effect()
    assert effect, "the example is read in the same way without the rule"
    assert rule.name + effect in EFFECTS.read_text().strip().split("\n\n")
    assert "`" in (rule.function.__doc__ or ""), "the docstring shows no example"


def test_every_example_has_one_rule() -> None:
    examples = [f"{each.parent.name}/{each.stem}" for each in EXAMPLES.glob("*/*")]
    assert sorted(examples) == sorted(rule.name for rule in all_rules())


if __name__ == "__main__":
    EFFECTS.write_text("\n\n".join(rule.name + rule.effect() for rule in all_rules()) + "\n")
