"""Each rule of the inference has a file in `rules/` that is read differently without it.

`rules/effects.txt` says how: `+` marks a part of the reading with the rule, and `-` one without it. After a change,
write it anew with `python tests/histories/test_rules.py`, and read the difference.
"""

import pkgutil
from collections.abc import Callable
from contextlib import AbstractContextManager, suppress
from importlib import import_module
from pathlib import Path
from types import ModuleType
from typing import NamedTuple
from unittest.mock import patch

import pytest

from splitbrain import History, HistoryError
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

EXPLICIT = {
    # The field's name, the URL or the command identifies the key.
    "fields/thing_as_key",
    "identities/field_of_a_hash",
    "identities/key_in_the_name_of_the_operation",
    "identities/named_key",
    # The response reports a timeout or a server error.
    "outcome_fields/http_codes",
    "read_responses/error_instead_of_any_value",
    "read_responses/word_for_failure",
    "responses/known_texts",
    # The response is a refusal.
    "write_responses/known_word",
}
"""The rules that split keys or leave operations unacknowledged without an alternative, because the file says so."""


class Rule(NamedTuple):
    """A function in a list of rules."""

    function: Callable[..., object]
    module: ModuleType
    list_name: str

    @property
    def name(self) -> str:
        return f"{self.function.__module__.rpartition('.')[2]}/{self.function.__name__.lstrip('_')}"

    def load_example(self) -> History:
        (example,) = EXAMPLES.glob(f"{self.name}.*")
        options = {OWN_MODEL: ""} if self.name.startswith("own_operations/") else OPTIONS.get(self.name, {})
        return load_with(example, None, options)

    def disabled(self) -> AbstractContextManager[object]:
        others = tuple(each for each in getattr(self.module, self.list_name) if each is not self.function)
        return patch.object(self.module, self.list_name, others)

    def effect(self) -> str:
        """The parts of the reading of its example that depend on the rule."""
        with_it = reading_of(self)
        with self.disabled():
            without = reading_of(self)
        gained = [f"\n  + {part}" for part in with_it if part not in without]
        lost = [f"\n  - {part}" for part in without if part not in with_it]
        return "".join((*gained, *lost))


def all_rules() -> list[Rule]:
    modules = [import_module(f"{inference.__name__}.{each.name}") for each in pkgutil.iter_modules(inference.__path__)]
    lists = [(module, name) for module in modules for name in vars(module) if name.endswith("RULES")]
    rules = [Rule(function, module, name) for module, name in lists for function in getattr(module, name)]
    return sorted(rules, key=lambda rule: rule.name)


def reading_of(rule: Rule) -> list[str]:
    """The options and the questions with which the file is read, or the reason why it is refused."""
    try:
        reading = rule.load_example().reading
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


@pytest.mark.slow_except("parts/amount_is_a_number")
@pytest.mark.parametrize("rule", all_rules(), ids=lambda rule: rule.name)
def test_the_example_needs_its_rule(rule: Rule) -> None:
    effect = rule.effect()
    assert effect, "the example is read in the same way without the rule"
    assert rule.name + effect in EFFECTS.read_text().strip().split("\n\n")
    assert "`" in (rule.function.__doc__ or ""), "the docstring shows no example"


def effects_on_verdicts(history: History) -> dict[str, int]:
    return {
        "keys": len({operation.key for operation in history}),
        "unacknowledged": sum(operation.outcome != "ok" for operation in history),
        "failed": sum(operation.outcome == "fail" for operation in history),
    }


def lacks_an_alternative(rule: Rule) -> bool:
    """Whether the rule adds keys, unacknowledged operations or failures that no choice of a question takes back."""
    try:
        history = rule.load_example()
        with rule.disabled():
            without = effects_on_verdicts(rule.load_example())
    except HistoryError:  # There is only one reading.
        return False
    interpretations = [effects_on_verdicts(history)]
    for question in history.reading.questions:
        for options in question.choices.values():
            with suppress(HistoryError):
                interpretations.append(effects_on_verdicts(history.reread(options)))
    return any(all(each[name] > count for each in interpretations) for name, count in without.items())


@pytest.mark.slow_except("values/fencing_token")
@pytest.mark.parametrize("rule", all_rules(), ids=lambda rule: rule.name)
def test_a_rule_has_an_alternative_unless_the_file_is_explicit(rule: Rule) -> None:
    assert lacks_an_alternative(rule) == (rule.name in EXPLICIT)


def test_every_example_has_one_rule() -> None:
    examples = [f"{each.parent.name}/{each.stem}" for each in EXAMPLES.glob("*/*")]
    assert sorted(examples) == sorted(rule.name for rule in all_rules())
    listed = [entry.partition("\n")[0] for entry in EFFECTS.read_text().strip().split("\n\n")]
    assert listed == sorted(examples), "regenerate effects.txt instead of editing it"


if __name__ == "__main__":
    EFFECTS.write_text("\n\n".join(rule.name + rule.effect() for rule in all_rules()) + "\n")
