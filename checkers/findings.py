"""Findings about single values, such as an element that was lost, and the verdict that they make together."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass

from splitbrain.histories.operation import Operation, Value

from .anomaly_names import anomaly_name
from .models.values import format_model_value
from .verdict import Validity, Verdict

SHOWN = 5
"""How many findings of a kind are named in a reason; details hold all."""

KINDS = 3
"""How many kinds are named there."""


@dataclass(frozen=True)
class ValueAnomaly:
    """What is wrong with a value, by name, and the operations that show it."""

    anomaly: str
    value: Value
    operations: tuple[Operation, ...] = ()


def about(anomaly: str, operation: Operation) -> dict[str, object]:
    """The details of a verdict that one operation decides."""
    return {"findings": [{"anomaly": anomaly, "value": operation.output, "operations": [operation.index]}]}


def no_lists(operations: Iterable[Operation], f: str) -> list[ValueAnomaly]:
    """Answers that should be lists, and are none: nobody knows what they hold. (Null is an empty one.)"""
    answered = (each for each in operations if each.f == f and each.outcome == "ok" and each.output is not None)
    return [
        ValueAnomaly(f"{f} answered no list", each.output, (each,))
        for each in answered
        if type(each.output) is not tuple
    ]


def verdict(
    checker: str,
    wrong: Sequence[ValueAnomaly],
    fine: str,
    *,
    unknown: str = "",
    details: Mapping[str, object] | None = None,
) -> Verdict:
    """Invalid if something is wrong; else `unknown` for that reason, if there is one; else valid, because `fine`."""
    by_name: dict[str, list[ValueAnomaly]] = {}
    for finding in wrong:
        by_name.setdefault(finding.anomaly, []).append(finding)
    told = {
        **(details or {}),
        "findings": [
            {"anomaly": each.anomaly, "value": each.value, "operations": [one.index for one in _numbered(each)]}
            for each in wrong
        ],
    }
    if wrong:
        kinds = [f"{anomaly_name(name)}: {_named(findings)}" for name, findings in by_name.items()]
        more = [f"and {len(kinds) - KINDS} more like these"] if len(kinds) > KINDS else []
        reason = "; ".join((*kinds[:KINDS], *more))
        summary = _summary(by_name[wrong[0].anomaly])
        return Verdict(checker, Validity.INVALID, reason, details={**told, "first_finding": summary})
    if unknown:
        return Verdict(checker, Validity.UNKNOWN, unknown, details=told)
    return Verdict(checker, Validity.VALID, fine, details=told)


def _summary(findings: Sequence[ValueAnomaly]) -> str:
    """Describe one anomaly for a headline. A number is called a value, so that nobody takes it for a count."""
    first, *others = findings
    value = f"the value {first.value}" if type(first.value) is int else format_model_value(first.value)
    more = f" and {len(others):,} other value{'s' if others[1:] else ''}" if others else ""
    return f"{anomaly_name(first.anomaly)}: {value}{more}"


def _named(findings: Sequence[ValueAnomaly]) -> str:
    shown = ", ".join(_one(each) for each in findings[:SHOWN])
    return shown if len(findings) <= SHOWN else f"{shown} and {len(findings) - SHOWN} more"


def _one(finding: ValueAnomaly) -> str:
    numbered = _numbered(finding)
    places = ", ".join(str(operation.index) for operation in numbered[:3])
    several = "s" if len(numbered) > 1 else ""
    return (
        f"{format_model_value(finding.value)} (operation{several} {places})"
        if places
        else format_model_value(finding.value)
    )


def _numbered(finding: ValueAnomaly) -> list[Operation]:
    """The operations of the history. Others only stand for first values."""
    return [each for each in finding.operations if each.index >= 0]
