"""Judges every reading that a file allows, and finds the question on which the verdict depends."""

from collections import deque
from collections.abc import Callable, Sequence
from dataclasses import replace
from time import monotonic
from typing import Final

from msgspec import Struct

from splitbrain.checkers.checker import Budget
from splitbrain.errors import HistoryError, UsageError
from splitbrain.histories.history import History
from splitbrain.histories.reading import Doubt, Options, Question, Reading, command_line
from splitbrain.histories.time_limit import OutOfTimeError, time_limit

MOST: Final = 100
"""How many readings of one file are judged."""


class Alternative(Struct, frozen=True):
    """One answer to a question: the grade that follows from it, and the options that give this grade."""

    label: str
    grade: str
    options: str
    advice: str = ""
    """The advice to show if no option gives this answer."""


class Comparison(Struct, frozen=True):
    """The result in a sentence. There are `alternatives` unless all readings agree."""

    sentence: str
    alternatives: tuple[Alternative, ...] = ()


class ReadingGrade(Struct, frozen=True):
    """The result of judging one reading."""

    grade: str
    has_model: bool
    interrupted: bool
    has_only_writes: bool = False


class _GradedReading(Struct, frozen=True):
    """One reading. Its `questions` are those that its `options` leave open; `grade` is empty if no model fits it."""

    options: Options
    questions: Sequence[Question]
    grade: str
    unused: Sequence[tuple[str, str]] = ()
    has_only_writes: bool = False

    def contradicts(self, grade: str) -> bool:
        """A reading in which nothing succeeded does not count, because a recorder has some word for success."""
        return grade == "invalid" if self.has_only_writes else self.grade not in ("", "vacuous", grade)

    def answering(self, count: int | None = None) -> Options:
        """The options, with the choice that was taken for the first questions."""
        taken = (next(iter(each.choices.values())) for each in self.questions[:count])
        return {key: value for each in (self.options, *taken) for key, value in each.items() if key not in self.unused}


class _Fork(Struct, frozen=True):
    """A question of the first reading, with a reading for each answer. Further questions may follow from an answer."""

    subject: str
    branches: dict[str, _GradedReading]
    doubt: Doubt | None

    def shown(self, beginning: str, instead: dict[str, _GradedReading]) -> Comparison:
        branches = (self.branches | instead).items()
        found = (
            Alternative(label, each.grade or "unknown", command_line(each.answering())) for label, each in branches
        )
        doubts = [Alternative(self.doubt.label, "unknown", "", self.doubt.advice)] if self.doubt else []
        return Comparison(f"{beginning} {self.subject}:", (*found, *doubts))


def compare(history: History, judge: Callable[[History, Budget], ReadingGrade], budget: Budget) -> Comparison:
    """Judge the readings, those with the fewest other choices first, until two disagree. They share the time limit.

    Raises OutOfTimeError if it ends before a reading is decided, because that is no disagreement.
    """
    end = None if budget.seconds is None else monotonic() + budget.seconds

    def judged(options: Options) -> _GradedReading:
        try:
            with time_limit(None if end is None else end - monotonic()):
                read = history.reread(options) if options and history.reread else history
            checked = judge(read, budget if end is None else replace(budget, seconds=max(end - monotonic(), 0.001)))
        except HistoryError:  # the file does not allow this reading
            return _GradedReading(options, () if options or not history.reading else history.reading.questions, "")
        except UsageError:  # the level or the model that the user has named does not fit this reading
            if not options:
                raise
            return _GradedReading(options, (), "")
        if checked.interrupted:
            raise KeyboardInterrupt
        if checked.grade == "unknown" and end is not None and monotonic() > end:
            raise OutOfTimeError
        reading = read.reading or Reading()
        grade = checked.grade if checked.has_model else ""
        return _GradedReading(options, reading.questions, grade, reading.unused, checked.has_only_writes)

    first = judged({})
    waiting, count = deque[tuple[_GradedReading, _Fork | None, str]]([(first, None, "")]), 1
    while waiting:
        parent, origin, branch = waiting.popleft()
        for place, question in enumerate(parent.questions):
            if {"valid": question.only_excuses, "invalid": question.only_adds}.get(parent.grade):
                continue
            taken, *labels = question.choices
            others = {label: judged({**parent.answering(place), **question.choices[label]}) for label in labels}
            for label in [label for label in labels if place and not others[label].grade]:
                others[label] = judged({**parent.options, **question.choices[label]})  # an earlier answer may not fit
            count += len(others)
            fork = origin or _Fork(question.subject, {taken: parent, **others}, question.doubt)
            is_settled = question.doubt is None or (question.doubt.only_adds and parent.grade == "invalid")
            if not is_settled and parent is first and first.grade:
                return fork.shown("It depends on", {})
            for each in others.values():
                if each.contradicts(first.grade):
                    return fork.shown("It depends on", {branch: each} if origin else {})
            if count > MOST or (end is not None and monotonic() > end):
                return fork.shown("There are too many interpretations to check. Specify", {})
            waiting += [(each, fork, branch or label) for label, each in others.items()]
    subjects = ", or ".join(each.subject for each in first.questions)
    return Comparison(
        f"the file does not specify {subjects}; every interpretation gives this verdict" if first.grade else ""
    )
