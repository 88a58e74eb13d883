"""Explains the failure of real servers from their connections, files and logs, as far as these are known."""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from msgspec.structs import replace

from splitbrain.nemesis.family import KILLS
from splitbrain.reports.failure import Failure
from splitbrain.reports.record import Crash
from splitbrain.reports.story.complaints import complaints
from splitbrain.reports.story.event_sentences import LATE
from splitbrain.reports.story.fault_steps import Hit, start_of
from splitbrain.reports.story.sketch import draft_of_evidence, draft_of_unserved
from splitbrain.reports.story.story import MOST, Sentence, Story, by_time, note
from splitbrain.reports.traffic.whereabouts import Whereabouts, prompt_of

from .failed_run import FailedRun

COMPLAINTS: Final = 2


def story_of_servers(run: FailedRun, failure: Failure, faults: Sequence[Hit], missed: Whereabouts | None) -> Story:
    """The story of a wrong answer, of a server that ended by itself, or of a system that did not recover."""
    servers = run.played.world.servers
    story = draft_of_evidence(
        run.history, run.verdicts, servers, faults, run.contacts, with_earlier=run.tells_earlier_faults
    )
    story = _with_deciding_steps(story, run, missed) if story else _without_evidence(run, failure, faults)
    kills = [each for each in faults if each.family in KILLS and start_of(each) in story.sentences]
    logs = servers.logs if servers else ()
    logged = [line for each in kills for line in complaints(each, logs, story.sentences[-1].time)]
    return replace(story, sentences=by_time((*logged[:COMPLAINTS], *story.sentences)))


def _with_deciding_steps(story: Story, run: FailedRun, missed: Whereabouts | None) -> Story:
    """The story with the places of the missed value, and with the message that preceded the answer in doubt."""
    culprit, servers = run.judged.culprit, run.played.world.servers
    reader = servers.asked.get(culprit.index, "") if culprit and servers else ""
    answered = run.contacts.answered_at(reader, culprit) if culprit else None
    if culprit is None or answered is None:
        return story
    prompt: Iterable[Sentence] = ()
    if missed is not None and not missed.was_copied:
        prompt = prompt_of(run.traffic, run.servers, missed.server, missed.write.invoked, missed.acknowledged)
    elif answered - culprit.invoked >= LATE:
        prompt = prompt_of(run.traffic, run.servers, reader, culprit.invoked, answered)
    if missed is None:
        return replace(story, sentences=by_time((*prompt, *story.sentences)))
    kills = {each.family for each in run.faults if missed.acknowledged <= each.start <= answered}.intersection(KILLS)
    # At the same time, the remark follows the acknowledgement, and a kill that the acknowledgement set off is last.
    operations = [each for each in story.sentences if each.operation is not None]
    deciding = missed.at_acknowledgement(answered, kills)
    steps = (*prompt, *missed.at_reader(reader, answered), *operations, *deciding, *story.sentences)
    return replace(story, sentences=by_time(steps), was_safe=missed.was_safe)


def _without_evidence(run: FailedRun, failure: Failure, faults: Sequence[Hit]) -> Story:
    if isinstance(failure.source, Crash):
        story = Story(sentences=tuple(_before_crash(failure.source, faults)))
    else:
        servers, since = run.played.world.servers, run.record.liveness.since
        story = draft_of_unserved(run.history, servers, since, faults, run.contacts) or Story(sentences=())
    until = story.sentences[-1].time if story.sentences else failure.time
    needed = [start_of(each) for each in faults if run.tells_earlier_faults and each.start <= until][-MOST // 2 :]
    return replace(story, sentences=by_time((*needed, *story.sentences)))


def _before_crash(crash: Crash, faults: Sequence[Hit]) -> Iterator[Sentence]:
    """The last loss of a server before it failed, and its last kill.

    If a server does not come back after the heal, the crash has no node.
    """
    server = crash.node or crash.server
    kills = [each for each in faults if each.family in KILLS and server in each.targets and each.start <= crash.time]
    if kills:
        yield from map(start_of, (*[each for each in kills if each.harms_files][-1:], kills[-1]))
        has_started = kills[-1].stop is not None and kills[-1].stop <= crash.time
        fails, label = ("ends by itself", "ends") if crash.node else ("does not become ready", "not ready")
        yield note(crash.time, server, f"{server} {'' if has_started else 'starts again, and '}{fails}", label)
