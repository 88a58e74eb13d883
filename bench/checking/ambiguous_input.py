"""Checks each interpretation of an ambiguous history file, and finds the ambiguity that decides the verdict.

A *question* is one ambiguity, such as the meaning of a response. A *reading* makes one choice for each question.
"""

from collections import deque
from collections.abc import Callable, Hashable, Sequence
from dataclasses import replace
from time import monotonic
from typing import Final

from msgspec import Struct

from splitbrain.checkers.checker import Budget
from splitbrain.errors import HistoryError, UsageError
from splitbrain.histories.field_mapping import Ambiguity, FieldMapping, Options, command_line
from splitbrain.histories.history import History
from splitbrain.histories.time_limit import OutOfTimeError, time_limit

MOST: Final = 100
"""The search gives up once it has checked more than this many readings of one file."""


class Alternative(Struct, frozen=True):
    """One choice for a question, with its verdict and the command-line options that select it."""

    label: str
    grade: str
    options: str
    advice: str = ""
    """The advice to show if no option selects this choice."""
    next_question: str = ""
    """The subject of another question that still decides the verdict. If it is set, `grade` is `unknown`."""


class Comparison(Struct, frozen=True):
    """The result in a sentence. There are `alternatives` unless all readings agree."""

    sentence: str
    alternatives: tuple[Alternative, ...] = ()


class ReadingGrade(Struct, frozen=True):
    """The result of checking one reading."""

    grade: str
    has_model: bool
    interrupted: bool
    has_only_writes: bool = False


class _GradedReading(Struct, frozen=True):
    """One reading, with the `questions` that its `options` leave open. `grade` is empty if no model fits it."""

    options: Options
    questions: Sequence[Ambiguity]
    grade: str
    unused: Sequence[tuple[str, str]] = ()
    has_only_writes: bool = False

    def contradicts(self, grade: str) -> bool:
        """Ignore a reading in which nothing succeeded, because some word in the file must mean success."""
        return grade == "invalid" if self.has_only_writes else self.grade not in ("", "vacuous", grade)

    def answering(self, count: int) -> Options:
        """Return the options, extended with the default choices for the first `count` questions."""
        taken = (next(iter(each.choices.values())) for each in self.questions[:count])
        return {key: value for each in (self.options, *taken) for key, value in each.items() if key not in self.unused}


class _Fork(Struct, frozen=True):
    """The question to ask. If the search `is_cut_short`, the verdict is not known to depend on it."""

    question: Ambiguity
    is_cut_short: bool = False


def compare(history: History, judge: Callable[[History, Budget], ReadingGrade], budget: Budget) -> Comparison:
    """Check readings breadth-first from the default one, until two disagree. They share the time limit.

    Raises OutOfTimeError if time runs out before a reading has a verdict, because that is not a disagreement.
    """
    readings = _Readings(history, judge, budget)
    first = readings.judged({})
    fork = readings.fork_of(first)
    if fork is None:
        subjects = ", or ".join(each.subject for each in first.questions)
        agreement = f"the file does not specify {subjects}; every interpretation gives this verdict"
        return Comparison(agreement if first.grade else "")
    question = fork.question
    alternatives = [readings.alternative(label, options) for label, options in question.choices.items()]
    if question.doubt:
        alternatives.append(Alternative(question.doubt.label, "unknown", "", question.doubt.advice))
    beginning = "There are too many interpretations to check. Specify" if fork.is_cut_short else "It depends on"
    return Comparison(f"{beginning} {question.subject}:", tuple(alternatives))


class _Readings:
    """Checks the readings of one file, and caches their verdicts."""

    def __init__(self, history: History, judge: Callable[[History, Budget], ReadingGrade], budget: Budget) -> None:
        self._history = history
        self._judge = judge
        self._budget = budget
        self._end = None if budget.seconds is None else monotonic() + budget.seconds
        self._judged: dict[Hashable, _GradedReading] = {}

    def judged(self, options: Options) -> _GradedReading:
        key = tuple(options.items())
        if key not in self._judged:
            self._judged[key] = self._read_and_judge(options)
        return self._judged[key]

    def fork_of(self, first: _GradedReading) -> _Fork | None:
        """Return the open question of this reading that leads to a different verdict, or None if all choices agree."""
        queue = deque[tuple[_GradedReading, Ambiguity | None]]([(first, None)])
        count = 1
        while queue:
            parent, origin = queue.popleft()
            for index, question in enumerate(parent.questions):
                if {"valid": question.only_excuses, "invalid": question.only_adds}.get(parent.grade):
                    continue
                others = self._other_answers(parent, index)
                count += len(others)
                root_question = origin or question
                is_settled = question.doubt is None or (question.doubt.only_adds and parent.grade == "invalid")
                if not is_settled and parent is first and first.grade:
                    return _Fork(root_question)
                if any(each.contradicts(first.grade) for each in others):
                    return _Fork(root_question)
                if count > MOST or self._is_late():
                    return _Fork(root_question, is_cut_short=True)
                queue += [(each, root_question) for each in others]
        return None

    def alternative(self, label: str, options: Options) -> Alternative:
        """Return the result of making only this choice, with any question that still decides the verdict."""
        try:
            reading = self.judged(options)
            fork = self.fork_of(reading)
        except OutOfTimeError:
            return Alternative(label, "unknown", command_line(options))
        command = command_line(reading.answering(0))
        if fork is not None:
            return Alternative(label, "unknown", command, next_question=fork.question.subject)
        return Alternative(label, reading.grade or "unknown", command)

    def _other_answers(self, parent: _GradedReading, index: int) -> list[_GradedReading]:
        _, *choices = parent.questions[index].choices.values()
        readings = []
        for choice in choices:
            reading = self.judged({**parent.answering(index), **choice})
            if index and not reading.grade:  # A choice for an earlier question may conflict with this one.
                reading = self.judged({**parent.options, **choice})
            readings.append(reading)
        return readings

    def _read_and_judge(self, options: Options) -> _GradedReading:
        history, budget, end = self._history, self._budget, self._end
        try:
            with time_limit(None if end is None else end - monotonic()):
                read = history.reread(options) if options and history.reread else history
            checked = self._judge(
                read, budget if end is None else replace(budget, seconds=max(end - monotonic(), 0.001))
            )
        except HistoryError:  # the file does not allow this reading
            return _GradedReading(options, () if options or not history.reading else history.reading.questions, "")
        except UsageError:  # the level or the model that the user has named does not fit this reading
            if not options:
                raise
            return _GradedReading(options, (), "")
        if checked.interrupted:
            raise KeyboardInterrupt
        if checked.grade == "unknown" and self._is_late():
            raise OutOfTimeError
        reading = read.reading or FieldMapping()
        grade = checked.grade if checked.has_model else ""
        return _GradedReading(options, reading.questions, grade, reading.unused, checked.has_only_writes)

    def _is_late(self) -> bool:
        return self._end is not None and monotonic() > self._end
