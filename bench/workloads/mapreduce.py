"""Jobs on texts: word counts and inverted indexes, each result compared with that of a sequential run."""

import random
from collections import Counter

from splitbrain.checkers.checker import Budget
from splitbrain.checkers.findings import anomaly_details
from splitbrain.checkers.signatures import Shape, Signature, Signatures
from splitbrain.checkers.verdict import Validity, Verdict
from splitbrain.histories.history import History
from splitbrain.histories.operation import Operation, Value
from splitbrain.support.units import MILLISECOND

from ..definition.generators import Mix, Repeat, Request
from ..definition.test import Test
from ..definition.workload import Calls, Workload

SENTENCES = (
    "the leader sends a message to every follower and waits until most of them have answered",
    "if it does not hear from them it sends the message again",
    "a follower that hears nothing for a while asks to be leader itself",
)
VOCABULARY = tuple(word for sentence in SENTENCES for word in sentence.split())
"""The words of generated texts. Duplicates make some words more frequent."""

MAX_TEXTS, MAX_WORDS = 5, 30
"""The maximum number of texts per job, and of words per text."""

TEXTS = Shape("a list of [name, text]", tuple[tuple[str, str], ...])
RESULT = Shape("a list of [word, result]", tuple[tuple[str, str | int], ...])


class Sequential:
    """Checks each result against a sequential run of the job."""

    name = "sequential-run"

    def signatures(self, history: History) -> Signatures:
        return dict.fromkeys(("count", "index"), Signature(TEXTS, RESULT))

    def check(self, history: History, budget: Budget) -> Verdict:
        succeeded = [operation for operation in history.operations if operation.outcome == "ok"]
        for operation in succeeded:
            wrong = difference(operation)
            if wrong:
                reason = f"the result of operation {operation.index} ({operation.f}) is wrong: {wrong}"
                return Verdict(self.name, Validity.INVALID, reason, details=anomaly_details("wrong result", operation))
        return Verdict(self.name, Validity.VALID, f"all {len(succeeded)} results match a sequential run")


def difference(operation: Operation) -> str:
    """Describe the first word whose result differs from a sequential run, or return ""."""
    expected = expected_results(operation)
    actual = actual_results(operation)
    for word in sorted(expected.keys() | actual.keys()):
        if expected.get(word) != actual.get(word):
            return f"{word!r} has {actual.get(word, 'nothing')}, expected {expected.get(word, 'nothing')}"
    return ""


def expected_results(operation: Operation) -> dict[str, str]:
    """Compute the expected result for each word."""
    texts = [(str(name), str(text).split()) for name, text in _pairs(operation.input)]
    if operation.f == "count":
        return {word: str(times) for word, times in Counter(word for _, words in texts for word in words).items()}
    every = {word for _, words in texts for word in words}
    return {word: " ".join(sorted(name for name, words in texts if word in words)) for word in every}


def actual_results(operation: Operation) -> dict[str, str]:
    """Return the reported result for each word. Duplicate entries are joined with "and", so that they mismatch."""
    results: dict[str, str] = {}
    for word, value in _pairs(operation.output):
        results[str(word)] = f"{results[str(word)]} and {value}" if word in results else str(value)
    return results


def _pairs(value: Value) -> list[tuple[Value, Value]]:
    return [pair for pair in value if isinstance(pair, tuple) and len(pair) == 2] if isinstance(value, tuple) else []


def calls(test: Test, random: random.Random) -> Calls:
    """As many word counts as indexes."""

    def job(kind: str) -> Request:
        texts = tuple(
            (f"text{number}", " ".join(random.choices(VOCABULARY, k=random.randint(1, MAX_WORDS))))
            for number in range(random.randint(1, MAX_TEXTS))
        )
        return Request(kind, input=texts)

    def count() -> Request:
        return job("count")

    def index() -> Request:
        return job("index")

    return Calls(faults=Mix(random, (1, Repeat(count)), (1, Repeat(index))), probes=(count, index))


WORKLOAD = Workload(
    name="mapreduce",
    summary="word counts and inverted indexes of texts",
    calls=calls,
    checkers=(Sequential(),),
    interval=60 * MILLISECOND,
)
