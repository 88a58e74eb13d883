"""The outcome of a campaign as a list of things to fix."""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial

from .causes import Cause, causes_of
from .examples import place_of
from .previous import Absent, Comparison, Counted
from .tally import Tally


@dataclass(frozen=True)
class Triage:
    """The `causes` of a campaign's failures. If there was an earlier campaign, its other causes are `absent`."""

    tally: Tally
    causes: Sequence[Cause] = ()
    comparison: Comparison | None = None
    absent: Sequence[Absent] = ()


def triage_of(campaign: Counted, previous: Counted | None = None) -> Triage:
    """Read the runs that the campaign has kept, and compare it with the previous one."""
    causes = causes_of(campaign.tally, partial(place_of, campaign.directory, campaign.plan))
    if previous is None:
        return Triage(campaign.tally, causes)
    comparison = Comparison(previous, campaign)
    return Triage(campaign.tally, causes, comparison, comparison.absent())
