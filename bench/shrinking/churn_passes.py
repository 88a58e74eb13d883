"""Proposes smaller versions of a failing quorum churn plan.

Such a plan (`Plan.walk`) is a list of *scenes*. In each, clients may write, and then one server leaves and another
returns. If a run fails after scene 30 of 70, the candidates include:

- a *tail*, such as scenes 27 to 30;
- a *window*, such as scenes 9 to 16, around the write that was lost;
- *lighter* scenes with fewer writes, including the `stranded` ones that go to the server that is cut off.

This comes before the other passes, which pin each fault's time and server. Removing such a fault changes all later
elections, so the remaining faults miss their targets. Scenes still work, because they wait for packets and select
servers by role.
"""

from bisect import bisect_left
from collections.abc import Callable, Iterator
from functools import partial
from typing import Final

from msgspec.structs import replace

from splitbrain.nemesis import search_tuning
from splitbrain.nemesis.scene import MessageFault, Scene
from splitbrain.reports.model.failure import failure_of

from ..definition.test import Test
from ..pipeline.run import RunResult
from ..runner.controllers.stepped import UNTIL_UNDONE
from .passes import Candidates, remove_chunks

Scenes = tuple[Scene, ...]

MAX_SHORT_SCENES: Final = max(search_tuning.LOCALIZATION_TAILS) + 1
"""A plan of up to this many scenes is short enough to try removing each one."""
WINDOW_RADIUS: Final = 4
"""The number of scenes on each side of a window's center."""


def completed_scene_count(result: RunResult) -> int:
    """Count the scenes completed before the failure or the end of the run. Each makes one server unavailable."""
    failure = failure_of(result)
    end = result.record.ended_at if failure is None else failure.time
    return _scenes_until(result, end)


def shorter_churn_tests(result: RunResult) -> Iterator[Test]:
    """Tests with fewer or lighter scenes than the run, the greatest gain first."""
    return (
        replace(result.test, seed=seed, plan=replace(result.plan, walk=scenes)) for scenes, seed in _attempts(result)
    )


def tails_before_damage(result: RunResult, fails: Callable[[Test], bool]) -> list[Test]:
    """Bisect for the fewest first scenes that fail, and return tests with only the last few of them.

    A prefix repeats the run exactly, and its final reads show damage that clients noticed only much later.
    """
    scenes = result.plan.walk
    lengths = range(completed_scene_count(result))
    # The keys should read False, …, False, True, …, True, so this finds the first length that fails.
    shortest = bisect_left(lengths, True, lo=1, key=lambda length: fails(_with_scenes(result, scenes[:length])))
    return [
        _with_scenes(result, _startable(scenes[:shortest][-length:])) for length in search_tuning.LOCALIZATION_TAILS
    ]


def churn_tails(result: RunResult) -> Iterator[Test]:
    """Tests with only the last scenes before the failure, the shortest first."""
    return (_with_scenes(result, tail) for tail in _tails(result) if len(tail) <= MAX_SHORT_SCENES)


def churn_windows(result: RunResult) -> Iterator[Test]:
    """Tests with a few consecutive scenes of a long plan, starting with those around the counterexample's operations.

    A write may be lost many scenes before a read shows it, and then no tail reproduces the failure.
    """
    scenes = result.plan.walk
    failure = failure_of(result)
    if len(scenes) <= MAX_SHORT_SCENES or failure is None:
        return
    suspect_positions = [_scenes_until(result, op.completed or op.invoked) for op in failure.operations]
    for middle in (*suspect_positions, *range(completed_scene_count(result), 0, -WINDOW_RADIUS)):
        yield _with_scenes(result, _startable(scenes[max(0, middle - WINDOW_RADIUS) : middle + WINDOW_RADIUS]))


def light_tails(result: RunResult) -> Iterator[Test]:
    """The tails with at most one write per scene. They are cheap enough to try with many seeds."""
    for tail in (*_tails(result), result.plan.walk):
        light = tuple(_with_writes(scene, 1) for scene in tail)
        if len(light) <= MAX_SHORT_SCENES and light != result.plan.walk:
            yield _with_scenes(result, light)


def fewer_churn_scenes(result: RunResult) -> Candidates:
    """Remove scenes, always keeping the first."""
    first, *later = result.plan.walk
    yield from remove_chunks(tuple(later), lambda left: _with_scenes(result, (first, *left)))


def simpler_scenes(result: RunResult) -> Candidates:
    """Apply each of `_SIMPLIFICATIONS` to all scenes, keeping the changes that preserve the failure."""
    scenes = result.plan.walk
    for simplify in _SIMPLIFICATIONS:
        simpler = tuple(map(simplify, scenes))
        if simpler != scenes and (yield _with_scenes(result, simpler)):
            scenes = simpler


def _without_message_fault(name: MessageFault, scene: Scene) -> Scene:
    return replace(scene, message_faults=tuple(other for other in scene.message_faults if other != name))


_SIMPLIFICATIONS: Final[tuple[Callable[[Scene], Scene], ...]] = (
    lambda scene: replace(scene, rule="none", reply_class=0),
    lambda scene: replace(scene, message_faults=()),
    *(partial(_without_message_fault, name) for name in search_tuning.MESSAGE_FAULTS),
    lambda scene: replace(scene, interrupts_writes=False),
    lambda scene: replace(scene, loses_quorum=False),
    lambda scene: replace(scene, splits=False),
    lambda scene: replace(scene, races=False),
    lambda scene: replace(scene, restarts="nobody", by="partition"),
    lambda scene: replace(scene, writes=min(scene.writes, 1)),
    lambda scene: replace(scene, stranded=0),
    lambda scene: replace(scene, stranded=min(scene.stranded, 2)),
    lambda scene: replace(scene, hides=False, keeps_clients=False),
)


def _scenes_until(result: RunResult, time: int) -> int:
    """Count the scenes completed by then. Each ends by starting exactly one fault that lasts `UNTIL_UNDONE`."""
    return sum(fault.lasts == UNTIL_UNDONE and fault.begins <= time for fault in result.timing.chosen)


def _tails(result: RunResult) -> Iterator[Scenes]:
    completed = result.plan.walk[: max(1, completed_scene_count(result))]
    if not completed:
        return
    for length in (*search_tuning.LOCALIZATION_TAILS, len(completed)):
        if len(tail := _startable(completed[-length:])) < len(result.plan.walk):
            yield tail


def _with_scenes(result: RunResult, scenes: Scenes) -> Test:
    return replace(result.test, plan=replace(result.plan, walk=scenes))


def _attempts(result: RunResult) -> Iterator[tuple[Scenes, int]]:
    """Yield smaller plans with their seeds. Seeds vary too, because the winner of an election is random."""
    all_scenes, seed = result.plan.walk, result.test.seed
    scenes = all_scenes[: max(1, completed_scene_count(result))]
    for length in search_tuning.LOCALIZATION_TAILS:
        if len(tail := _startable(scenes[-length:])) < len(scenes):
            yield from ((tail, seed + offset) for offset in range(search_tuning.LOCALIZATION_SEEDS))
    failure = failure_of(result)

    # If the failure showed only after all faults had ended, any scene may have caused it. Try each half.
    shows_late = failure is not None and failure.time > (result.record.healed_at or failure.time)
    if shows_late and len(scenes) > 1:
        yield scenes[: len(scenes) // 2], seed
        yield _startable(scenes[len(scenes) // 2 :]), seed
    if len(scenes) < len(all_scenes):  # Drop only the scenes after the failure.
        yield scenes, seed

    # Only a short plan is also tried with lighter scenes, and without each single scene.
    if len(scenes) > MAX_SHORT_SCENES:
        return
    for max_writes in search_tuning.LOCALIZATION_WRITES:
        if (lighter := tuple(_with_writes(scene, max_writes) for scene in scenes)) != scenes:
            yield lighter, seed
    if len(scenes) <= 1:
        return
    for index in range(len(scenes)):
        if len(fewer := _startable(scenes[:index] + scenes[index + 1 :])) < len(scenes):
            yield fewer, seed


def _with_writes(scene: Scene, max_writes: int) -> Scene:
    return replace(scene, writes=min(scene.writes, max_writes), stranded=min(scene.stranded, max_writes))


def _startable(scenes: Scenes) -> Scenes:
    """If the first scene has no writes, prepend one in which the leader leaves, so that there is an election."""
    first = scenes[0]
    return (
        scenes if first.writes else (Scene(writes=1, group=first.group, message_faults=first.message_faults), *scenes)
    )
