"""Finds what a server has complained of in its log when it started again."""

import re
from collections.abc import Iterator, Sequence
from typing import Final

from splitbrain.support.units import SECOND

from ..server_record import LogLine
from ..words import clipped
from .fault_steps import Hit
from .story import Sentence, note

STARTING: Final = 10 * SECOND
"""For so long after a restart, a line may be about the start."""

_DAMAGE: Final = r"corrupt|truncat|checksum|\bcrc|\btorn\b|pars(e|ing)|malformed|damaged|unexpected e|no such file"
_TROUBLE: Final = r"error|fail|fatal|panic|invalid|cannot|can't|could not|unable|missing|\bbad\b|discard|ignoring"
_NETWORK: Final = r"connect|\bdial|time.?out|timed out|\bpeer|socket|broken pipe|starting up"


def complaints(fault: Hit, logs: Sequence[LogLine], until: int) -> Iterator[Sentence]:
    """The first line on damaged data after the fault, or else on other trouble. Lines seen before do not count."""
    if fault.stop is None:
        return
    own = [each for each in logs if each.server in fault.targets]
    usual = {_pattern(each) for each in own if each.time <= fault.start}
    new = [each for each in own if fault.stop <= each.time <= min(until, fault.stop + STARTING)]
    new = [each for each in new if _pattern(each) not in usual and not re.search(_NETWORK, each.text, re.IGNORECASE)]
    wanted = (_DAMAGE, _TROUBLE) if fault.harms_files else (_DAMAGE,)
    signs = {each: [not re.search(words, each.text, re.IGNORECASE) for words in wanted] for each in new}
    if line := min((each for each in new if not all(signs[each])), key=signs.__getitem__, default=None):
        text = f"{line.server} logs after its start: {clipped(line.text.strip(), 240)}"
        yield note(line.time, line.server, text, line.text)


def _pattern(line: LogLine) -> str:
    return re.sub(r"\S*\d\S*", "", line.text)
