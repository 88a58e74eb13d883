"""Stories of many failures are true in time, by a reader that knows only their words and the run's events."""

import json
import shutil
from dataclasses import replace
from pathlib import Path

import pytest
from oracles.story_reader import untruths
from samples.handmade import MS, build
from seed_search import seeds_and_workloads
from traced import needs_tracer

from splitbrain import run
from splitbrain.bench.definition.catalogue import SYSTEMS, system
from splitbrain.bench.inquiry import tellers
from splitbrain.bench.run import Recording
from splitbrain.histories.event import NemesisEvent
from splitbrain.reports.story.story import Sentence

SERVERS = [
    *(("variants:forgiving", "power,pause,partition", "3s", seed) for seed in range(32)),
    *(("redis", "partition,pause,kill", "8s", seed) for seed in range(4)),
]
"""A store that does not sync, and one that replicates late."""


@pytest.mark.parametrize(
    ("steps", "untruth"),
    [
        ({2: "n1 is paused", 3: "c3 writes x = 2 at n1 (leader), which acknowledges it"}, "told to be stopped"),
        ({2: "n1 is paused", 7: "n1 (follower) gets Accept from n2"}, "told to be stopped"),
        ({3: "n1 becomes leader"}, "acts while it is down"),
        ({1: "The network splits: n1 | n2 n3 (isolate)", 7: "n1 gets Prepare from n3"}, "crosses a partition"),
        ({7: "n2 becomes leader", 6: "n3 becomes leader"}, "out of order"),
        ({2: "n2 is killed"}, "no such fault"),
        ({4: "n1 continues"}, "still down"),
    ],
)
def test_the_reader_notices_an_untruth(steps: dict[int, str], untruth: str) -> None:
    times = {"start": 2, "stop": 5}
    pause = [
        NemesisEvent(what=what, time=at * MS, unit=0, fault="pause", targets=("n1",)) for what, at in times.items()
    ]
    story = [Sentence(time=time * MS, node="", text=text) for time, text in steps.items()]
    assert untruth in " ".join(untruths(story, build([], nemesis=pause), []))


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.timeout(1800)
def test_the_stories_of_bundled_systems(tmp_path: Path) -> None:
    tests = (test for name in SYSTEMS for bug in system(name).bugs for test in seeds_and_workloads(name, bug, 2))
    found = {}
    for number, failed in enumerate(each for each in map(run, tests) if each.found_by):
        # A run that counts as shrunk tells more of its faults.
        recording = Recording(failed.plan, "", minimal=number % 4 > 0)
        result = run(failed.test, tmp_path / str(number), recording=recording, trials=False)
        if result.record.story and (file := result.directory / "messages.jsonl").exists():
            lines = (each for each in map(json.loads, file.read_text().splitlines()) if each["kind"] == "deliver")
            messages = [(each["src"], each["dst"], each["sent"], each["time"]) for each in lines]
            found[number, failed.record.command] = untruths(result.record.story.sentences, result.history, messages)
    assert {case: wrong for case, wrong in found.items() if wrong} == {}
    assert len(found) >= 200


@needs_tracer
@pytest.mark.slow
@pytest.mark.long
@pytest.mark.timeout(1800)
@pytest.mark.skipif(not shutil.which("redis-server"), reason="needs Redis")
def test_the_stories_of_real_servers(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.syspath_prepend(Path(__file__).parents[1] / "helpers" / "single_server")
    found, tell = {}, tellers.story_of_programs

    def judged(failed: tellers.FailedRun) -> object:
        messages = [(each.src, each.dst, each.sent, each.arrived) for each in failed.traffic.transfers]
        stories = (tell(replace(failed, minimal=minimal))[0] for minimal in (False, True))
        wrong = [each for story in stories for each in untruths(story.sentences, failed.history, messages)]
        found[len(found), failed.record.sentence] = wrong
        return tell(failed)

    monkeypatch.setattr(tellers, "story_of_programs", judged)
    for name, faults, time, seed in SERVERS:
        options = {"world": "simulated", "faults": faults, "time": time, "rate": 20, "beyond_tolerance": True}
        replay = Recording(None, "", event_log="unknown")  # A replay is not repeated.
        assert not run(name, tmp_path / "run", seed=seed, recording=replay, **options).unwritten
    assert {case: wrong for case, wrong in found.items() if wrong} == {}
    assert len(found) >= 24
