"""Assigns reason codes to the inconclusive runs that earlier releases stored without one."""

from collections.abc import Collection


def reason_code_of(grade: str, stored_code: str, doubts: Collection[str]) -> str:
    """Return the stored code, or else a code that is tolerated as the run was. Any other run gets ""."""
    if stored_code:
        return stored_code
    if grade in ("vacuous", "inert"):
        return "few-successes"
    return "overloaded" if grade == "unknown" and "overloaded" in doubts else ""
