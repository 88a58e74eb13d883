"""Checks each interpretation of an ambiguous history file, and finds the ambiguity that decides the verdict.

For example, a write with the response "error" may have failed, or its outcome may be unknown. If no read returns its
value, both choices give the same verdict, and the user need not be asked. Otherwise the result lists each choice with
its verdict and its command-line options.

Each `Ambiguity` has several choices, of which the first is the default. An *interpretation* is the file as it is read
with some explicit choices, and defaults for the rest. A choice can reveal further ambiguities, so the interpretations
form a tree, whose root has only defaults. Ambiguities come from the file's reader, and from the check of each
interpretation (assumptions.py and unchecked_responses.py).

`Options` are command-line options as data: `--fields key=term` is `{("fields", "key"): "term"}`.
"""

from collections import deque
from collections.abc import Callable, Hashable, Sequence
from typing import Final

from msgspec import Struct

from splitbrain.checkers.linearizability.remaining_budget import Deadline
from splitbrain.histories.field_mapping import MISREAD_VALUES, Ambiguity, Options, check_option, command_line
from splitbrain.support.time_limit import OutOfTimeError

MAX_INTERPRETATIONS: Final = 100
"""The search gives up once it has checked more than this many interpretations of one file."""


class Alternative(Struct, frozen=True):
    """One choice for an ambiguity, with its verdict and the command-line options that select it."""

    label: str
    grade: str
    options: str
    advice: str = ""
    """The advice to show if no option selects this choice."""
    next_question: str = ""
    """The subject of another ambiguity that still decides the verdict. If it is set, `grade` is `unknown`."""


class Comparison(Struct, frozen=True):
    """The result in a sentence. There are `alternatives` unless all interpretations agree."""

    sentence: str
    alternatives: tuple[Alternative, ...] = ()


class Interpretation(Struct, frozen=True):
    """A checked interpretation of the file.

    Attributes:
        options: The explicit choices.
        ambiguities: The ambiguities that these choices leave open.
        grade: The verdict, or "" if the file cannot be read like this or no model fits.
        unused: The keys of the options that had no effect.
        has_only_writes: Whether it has no violation only because nothing but writes completed.
    """

    options: Options
    ambiguities: Sequence[Ambiguity]
    grade: str
    unused: Sequence[tuple[str, str]] = ()
    has_only_writes: bool = False

    def contradicts(self, grade: str) -> bool:
        # With only writes there is no violation. That refutes "invalid", but is too weak to dispute any other verdict.
        if self.has_only_writes:
            return grade == "invalid"
        # Ignore an interpretation in which nothing succeeded, because some word in the file must mean success.
        return self.grade not in ("", "vacuous", grade)

    def options_with_defaults(self, count: int) -> Options:
        """Return the options, extended with the default choices for the first `count` ambiguities.

        An ambiguity that the search skipped for this verdict stays open, because it may matter after another choice.
        """
        options = dict(self.options)
        for ambiguity in self.ambiguities[:count]:
            if _can_change(ambiguity, self.grade):
                options.update(ambiguity.default)
        return {key: value for key, value in options.items() if key not in self.unused}


class _DecisiveAmbiguity(Struct, frozen=True):
    """The ambiguity that the user must resolve. If the search `is_cut_short`, it may not decide the verdict."""

    ambiguity: Ambiguity
    is_cut_short: bool = False


def compare_interpretations(
    default: Interpretation, check: Callable[[Options], Interpretation], clock: Deadline
) -> Comparison:
    """Check interpretations until two disagree.

    Raises OutOfTimeError if time runs out before an interpretation has a verdict, because that is not a disagreement.
    """
    search = _InterpretationSearch(default, check, clock)
    decisive = search.find_decisive_ambiguity(default)
    if decisive is None:
        subjects = ", or ".join(ambiguity.subject for ambiguity in default.ambiguities)
        return Comparison(f"the file does not specify {subjects}; every interpretation gives this verdict")
    asked = [decisive.ambiguity]
    if _is_about_extra_fields(decisive.ambiguity):
        asked = [*filter(_is_about_extra_fields, default.ambiguities)]
        alternatives = _alternatives_for_extra_fields(search, asked)
    else:
        alternatives = [search.alternative(label, options) for label, options in decisive.ambiguity.choices.items()]
    covered = [*asked, *filter(_only_confirms_mapping, default.ambiguities)]
    doubts = dict.fromkeys(each.doubt for each in covered if each.doubt)  # further choices, which cannot be checked
    alternatives += [Alternative(doubt.label, "unknown", "", str(doubt.advice)) for doubt in doubts]
    if number := _unwritten_number(decisive.ambiguity):
        as_initial = search.alternative("the initial value", check_option("initial", number))
        alternatives += [as_initial] if as_initial.grade == "valid" else []
    subject = f"what {_field_list(asked)} are" if len(asked) > 1 else decisive.ambiguity.subject
    beginning = "There are too many interpretations to check. Specify" if decisive.is_cut_short else "It depends on"
    return Comparison(f"{beginning} {subject}:", tuple(alternatives))


def _unwritten_number(ambiguity: Ambiguity) -> str:
    """Return `0` for the choices `--answers read:0=value` and `read:0=null`, and "" for any other question."""
    for choice in ambiguity.choices.values():
        for (flag, key), meaning in choice.items():
            token = key.partition(":")[2]
            if flag == "answers" and meaning == "null" and token.removeprefix("-").isdecimal():
                return token
    return ""


def _only_confirms_mapping(ambiguity: Ambiguity) -> bool:
    """Whether its only choice is to blame the store. That choice joins those of an earlier question."""
    return ambiguity.doubt == MISREAD_VALUES and len(ambiguity.choices) == 1


def _is_about_extra_fields(ambiguity: Ambiguity) -> bool:
    """Whether it concerns ignored fields that may have an uncheckable meaning, such as a write's `acks=2`."""
    doubt = ambiguity.doubt
    return doubt is not None and doubt.is_of_extra_field and {flag for flag, _ in ambiguity.default} == {"none"}


def _alternatives_for_extra_fields(search: _InterpretationSearch, asked: Sequence[Ambiguity]) -> list[Alternative]:
    """Offer to ignore all the fields at once, and each other meaning that is a condition or changes the verdict."""
    ignore_all = {key: value for ambiguity in asked for key, value in ambiguity.default.items()}
    irrelevant = search.alternative("all irrelevant" if len(asked) > 1 else "irrelevant", ignore_all)
    alternatives = [irrelevant]
    for ambiguity in asked:
        ignore_others = {key: value for key, value in ignore_all.items() if key not in ambiguity.default}
        prefix = f"{_field_list([ambiguity])}: " if len(asked) > 1 else ""
        for label, options in [*ambiguity.choices.items()][1:]:
            other = search.alternative(prefix + label, {**options, **ignore_others})
            is_same = other.grade == irrelevant.grade != "unknown"
            is_condition = ("fields", "ifabsent") in options or ("fields", "swapped") in options
            if is_condition or not is_same:
                alternatives.append(other)
    return alternatives


def _field_list(ambiguities: Sequence[Ambiguity]) -> str:
    *others, last = (f"`{field}`" for ambiguity in ambiguities for _, field in ambiguity.default)
    return f"{', '.join(others)} and {last}" if others else last


def _can_change(ambiguity: Ambiguity, grade: str) -> bool:
    """Return False if the other choices can only confirm this verdict."""
    if grade == "valid":
        return not ambiguity.only_excuses  # Such choices can only remove violations.
    if grade == "invalid":
        return not ambiguity.only_adds  # Such choices can only add violations.
    return True


def _has_uncheckable_choice(ambiguity: Ambiguity, grade: str) -> bool:
    """Return whether a choice that no option can select might change this verdict."""
    if ambiguity.doubt is None:
        return False
    return not (ambiguity.doubt.only_adds and grade == "invalid")


class _InterpretationSearch:
    """Checks the interpretations of one file, and caches their verdicts."""

    def __init__(self, default: Interpretation, check: Callable[[Options], Interpretation], clock: Deadline) -> None:
        self._check = check
        self._clock = clock
        self._cache: dict[Hashable, Interpretation] = {(): default}

    def interpret(self, options: Options) -> Interpretation:
        key = tuple(options.items())
        if key not in self._cache:
            self._cache[key] = self._check(options)
        return self._cache[key]

    def find_decisive_ambiguity(self, root: Interpretation) -> _DecisiveAmbiguity | None:
        """Return the ambiguity of `root` that leads to a different verdict, or None.

        The search is breadth-first. With two ambiguities whose defaults are a1 and b1, the root's children are {a2} and
        {a1, b2}, and {a2} has the child {a2, b2}. Fixing a1 in the second child avoids a second visit to {a2, b2}.
        """
        # Each entry has an interpretation, and the ambiguity of the root from which it descends.
        queue = deque[tuple[Interpretation, Ambiguity | None]]([(root, None)])
        checked_count = 1
        while queue:
            parent, ancestor = queue.popleft()
            for index, ambiguity in enumerate(parent.ambiguities):
                if not _can_change(ambiguity, parent.grade):
                    continue
                root_ambiguity = ancestor or ambiguity
                if parent is root and root.grade and _has_uncheckable_choice(ambiguity, root.grade):
                    return _DecisiveAmbiguity(root_ambiguity)
                children = self._try_other_choices(parent, index)
                checked_count += len(children)
                if any(child.contradicts(root.grade) for child in children):
                    return _DecisiveAmbiguity(root_ambiguity)
                if checked_count > MAX_INTERPRETATIONS or self._clock.spent():
                    return _DecisiveAmbiguity(root_ambiguity, is_cut_short=True)
                queue += [(child, root_ambiguity) for child in children]
        return None

    def alternative(self, label: str, options: Options) -> Alternative:
        """Return the result of making only this choice, with any ambiguity that still decides the verdict."""
        try:
            interpretation = self.interpret(options)
            decisive = self.find_decisive_ambiguity(interpretation)
        except OutOfTimeError:
            return Alternative(label, "unknown", command_line(options))
        if decisive is not None and _only_confirms_mapping(decisive.ambiguity):
            ((confirmation, further_options),) = decisive.ambiguity.choices.items()
            return self.alternative(f"{label}, and {confirmation}", {**options, **further_options})
        command = command_line(interpretation.options_with_defaults(0))  # no defaults; this only drops unused options
        if decisive is not None:
            return Alternative(label, "unknown", command, next_question=decisive.ambiguity.subject)
        return Alternative(label, interpretation.grade or "unknown", command)

    def _try_other_choices(self, parent: Interpretation, index: int) -> list[Interpretation]:
        """Check each non-default choice for the ambiguity at `index`, with the defaults for earlier ambiguities."""
        interpretations = []
        for choice in [*parent.ambiguities[index].choices.values()][1:]:
            interpretation = self.interpret({**parent.options_with_defaults(index), **choice})
            if index and not interpretation.grade:
                # The default for an earlier ambiguity may conflict with this choice.
                interpretation = self.interpret({**parent.options, **choice})
            interpretations.append(interpretation)
        return interpretations
