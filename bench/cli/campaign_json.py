"""The `--json` documents of many runs. The compatibility rules of json_output.py apply."""

from collections.abc import Callable
from pathlib import Path

from ..campaign.execution.row import ResultRow
from ..campaign.grouping.failure_groups import FailureGroup, failure_groups_of
from ..campaign.grouping.tally import Tally
from ..campaign.tracking.triage import UnseenFailure
from .json_output import Document, path_of


def tally_document(tally: Tally, locate_run: Callable[[ResultRow], Path | None]) -> Document:
    """Build the verdict counts and failure groups of many runs. `locate_run` returns a run's directory."""
    groups = [_group_document(group, locate_run) for group in failure_groups_of(tally, locate_run)]
    tested = {"tested": tally.tested, "tested_by_system": tally.by_system, "coverage": tally.coverage}
    tested["assertions"] = tally.assertions
    tested["excused"] = [text for _, text in tally.ignored.values()]
    tested["caveats"] = tally.caveats.listed()
    tested["sites"] = {
        system: {name: sorted(each) for name, each in vars(sites).items()} for system, sites in tally.sites.items()
    }
    grades = dict(tally.grades)
    return {"tests": tally.count, "grades": grades, "verdicts": grades, "causes": groups, **tested}


def absent_document(absent: UnseenFailure) -> Document:
    """Build the document of a tracked failure group that did not recur."""
    group = absent.tracked
    signatures = [*dict.fromkeys(each.cause for each in group.examples)]
    names = {
        "system": group.system,
        "bug": group.bug,
        "name": group.name,
        "cause": signatures[0],
        "symptoms": signatures,
    }
    failures, runs = group.frequency
    counts = {"count_before": failures, "runs_before": runs, "looked": group.passes_since_seen}
    status = {"status": absent.status, "gone": absent.status == "gone", "symptom_recurs": absent.symptom_recurs}
    return {**names, **status, "required_kinds": group.examples[0].kinds, "last_seen": group.last_seen, **counts}


def _group_document(group: FailureGroup, locate_run: Callable[[ResultRow], Path | None]) -> Document:
    example = group.explanation
    return {
        **_names(group),
        "grade": example.row.grade,
        "verdict": example.row.grade,
        "count": group.count,
        "repeats": group.rerun_count,
        "new": group.new,
        "known": group.known,
        "shrunk": example.is_shrunk,
        "needs_faults": example.required_fault_types,
        "required_kinds": group.required_kinds,
        "ends_in": example.function or None,
        "examples": [
            {"seed": row.seed, "reason": row.sentence, "run": path_of(locate_run(row)), "replay": row.command}
            for row in group.examples
        ],
    }


def _names(group: FailureGroup) -> Document:
    signatures = [each.bucket.signature.cause for each in group.parts]
    return {
        "system": group.system,
        "bug": group.bug,
        "name": group.name,
        "cause": signatures[0],
        "symptoms": signatures,
    }
