"""Restores the triage of a finished campaign run. Its statuses are those that it stored: none is decided again."""

from pathlib import Path
from typing import Final

from ..execution.store import CampaignMetadata, read_reruns, read_rows
from ..grouping.failure_groups import RunLocator, failure_groups_of
from ..grouping.tally import Tally
from ..tracking.failure_db import FailureDatabase, Summary, read_failure_db
from ..tracking.tracker import signature_of
from ..tracking.triage import Triage, UnseenFailure, shortfall_of

EXAMPLES_PER_GROUP: Final = 3


def stored_triage(directory: Path, metadata: CampaignMetadata, locate_run: RunLocator) -> Triage:
    """Raises RunDirectoryError if the campaign's files cannot be read."""
    failure_db = read_failure_db(directory) or FailureDatabase()
    summary = failure_db.campaign_runs[-1] if failure_db.campaign_runs else None
    current = [each for each in failure_db.failure_groups if summary and summary.directory in each.status_history]
    absent = [each for each in current if not [*each.status_history.values()][-1].is_seen]
    recurring = {
        signature_of(example, tracked.system, tracked.bug).key: tracked
        for tracked in current
        if tracked not in absent and tracked.status != "new"
        for example in tracked.examples
    }
    open_keys = {key for key, tracked in recurring.items() if tracked.status == "still there"}

    tally = Tally(EXAMPLES_PER_GROUP, open_keys, metadata.known, metadata.plan.variants, metadata.names)
    for rerun in read_reruns(directory):
        tally.add_rerun(rerun)
    for row in read_rows(directory):
        tally.add(row)
    groups = failure_groups_of(tally, locate_run)
    earlier = {group.signature: recurring[key] for group in groups for key in group.signature.keys & recurring.keys()}
    summary = summary or Summary(
        directory=directory.name,
        started=0,
        outcome=tally.outcome,
        shortfall=shortfall_of(tally.count, metadata.plan.size, interrupted=False),
        inconclusive_reason=tally.result().reason,
    )
    unseen = [UnseenFailure(tracked) for tracked in absent]
    return Triage(tally, groups, unseen, summary.shortfall, earlier, failure_db, summary.inconclusive_reason)
