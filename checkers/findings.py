"""Builds a verdict from anomalies that concern single values, such as a lost element."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass

from splitbrain.histories.operation import Operation, Value

from .anomaly_names import anomaly_name
from .models.values import format_model_value
from .verdict import Validity, Verdict

MAX_LISTED_VALUES = 5
"""Maximum number of values per anomaly in a verdict's reason. The details list all of them."""

MAX_LISTED_ANOMALIES = 3
"""Maximum number of anomaly types in a verdict's reason."""


@dataclass(frozen=True)
class ValueAnomaly:
    """An anomaly's name, the affected value, and the operations that demonstrate it."""

    anomaly: str
    value: Value
    operations: tuple[Operation, ...] = ()


@dataclass(frozen=True)
class Doubt:
    """Evidence that a pass lacks. It makes the verdict unknown, unless it is small enough to be only a caveat."""

    text: str
    is_caveat: bool = False


def anomaly_details(anomaly: str, operation: Operation) -> dict[str, object]:
    """Return the verdict details for an anomaly that a single operation demonstrates."""
    return {"findings": [{"anomaly": anomaly, "value": operation.output, "operations": [operation.index]}]}


def non_list_outputs(operations: Iterable[Operation], f: str) -> list[ValueAnomaly]:
    """Return an anomaly for each successful `f` operation whose output is not a list. Null counts as an empty list."""
    with_output = (each for each in operations if each.f == f and each.outcome == "ok" and each.output is not None)
    return [
        ValueAnomaly(f"{f} answered no list", each.output, (each,))
        for each in with_output
        if type(each.output) is not tuple
    ]


def verdict(
    checker: str,
    anomalies: Sequence[ValueAnomaly],
    valid_reason: str,
    *,
    unknown_reason: str = "",
    doubts: Sequence[Doubt] = (),
    details: Mapping[str, object] | None = None,
) -> Verdict:
    """Return an invalid verdict if there are any anomalies.

    Otherwise, the verdict is unknown if there is an `unknown_reason` or a doubt that is not a caveat. A valid verdict
    has its first caveat as the detail `caveat`.
    """
    by_name: dict[str, list[ValueAnomaly]] = {}
    for finding in anomalies:
        by_name.setdefault(finding.anomaly, []).append(finding)
    all_details = {
        **(details or {}),
        "findings": [
            {
                "anomaly": each.anomaly,
                "value": each.value,
                "operations": [one.index for one in _recorded_operations(each)],
            }
            for each in anomalies
        ],
    }
    if anomalies:
        # For example, "lost: 5 (operations 2, 9)". `anomaly_name` maps a stored identifier to its display name.
        kinds = [f"{anomaly_name(name)}: {_format_findings(findings)}" for name, findings in by_name.items()]
        more = [f"and {len(kinds) - MAX_LISTED_ANOMALIES} more like these"] if len(kinds) > MAX_LISTED_ANOMALIES else []
        reason = "; ".join((*kinds[:MAX_LISTED_ANOMALIES], *more))
        summary = _summary(by_name[anomalies[0].anomaly])
        return Verdict(checker, Validity.INVALID, reason, details={**all_details, "first_finding": summary})
    unknown_reason = unknown_reason or next((doubt.text for doubt in doubts if not doubt.is_caveat), "")
    if unknown_reason:
        return Verdict(checker, Validity.UNKNOWN, unknown_reason, details=all_details)
    if doubts:
        all_details["caveat"] = doubts[0].text
    return Verdict(checker, Validity.VALID, valid_reason, details=all_details)


def _summary(findings: Sequence[ValueAnomaly]) -> str:
    """Describe one anomaly for a headline.

    An integer is prefixed with "the value", so it does not look like a count.
    """
    first, *others = findings
    value = f"the value {first.value}" if type(first.value) is int else format_model_value(first.value)
    more = f" and {len(others):,} other value{'s' if others[1:] else ''}" if others else ""
    return f"{anomaly_name(first.anomaly)}: {value}{more}"


def _format_findings(findings: Sequence[ValueAnomaly]) -> str:
    listing = ", ".join(_format_finding(each) for each in findings[:MAX_LISTED_VALUES])
    return listing if len(findings) <= MAX_LISTED_VALUES else f"{listing} and {len(findings) - MAX_LISTED_VALUES} more"


def _format_finding(finding: ValueAnomaly) -> str:
    numbered = _recorded_operations(finding)
    indexes = ", ".join(str(operation.index) for operation in numbered[:3])
    plural = "s" if len(numbered) > 1 else ""
    return (
        f"{format_model_value(finding.value)} (operation{plural} {indexes})"
        if indexes
        else format_model_value(finding.value)
    )


def _recorded_operations(finding: ValueAnomaly) -> list[Operation]:
    """Return the finding's recorded operations, without the synthetic ones that set initial values."""
    return [operation for operation in finding.operations if operation.index >= 0]
