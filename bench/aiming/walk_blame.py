"""Finds the few scenes that the failure of a walk needs.

Removing a fault from a run changes all later elections, so faults with fixed times and servers lose their sense.
Scenes do not, because they wait for packets and name servers by their part. So a walk is shortened by its scenes
first, and the shrinker begins with a small run.
"""

from collections.abc import Callable, Iterator

from msgspec.structs import replace

from splitbrain.nemesis.aiming import tuning
from splitbrain.nemesis.scene import Scene
from splitbrain.reports.failure import fails_alike, failure_of

from ..driving.stepped_course import UNTIL_UNDONE
from ..run import RunResult
from .risks import Run

Scenes = tuple[Scene, ...]


def blame_scenes(result: RunResult, run: Run, tell: Callable[[RunResult], None] = lambda _: None) -> RunResult:
    """The shortest walk that fails as this one did, as far as a limited number of repeats finds it.

    `tell` gets each shorter walk, so that an interrupt loses none.
    """
    tried: set[tuple[Scenes, int]] = set()
    budget = tuning.BLAMED_SCENES
    while budget > 0 and (attempt := next((each for each in _attempts(result) if each not in tried), None)):
        tried.add(attempt)
        scenes, seed = attempt
        budget -= len(scenes) + tuning.SCENES_OF_START
        repeat = run(replace(result.test, seed=seed, plan=replace(result.plan, walk=scenes)))
        if fails_alike(result, repeat):
            result = repeat
            tell(result)
    return result


def scenes_played(result: RunResult) -> int:
    """The number of scenes that had ended when the walk failed, or ended. Each sends one server away."""
    failure = failure_of(result)
    end = result.record.ended_at if failure is None else failure.time
    return sum(fault.lasts == UNTIL_UNDONE and fault.begins <= end for fault in result.timing.chosen)


def _attempts(result: RunResult) -> Iterator[tuple[Scenes, int]]:
    """Shorter walks with their seeds, the greatest gain first. Who wins an election is luck, so seeds vary too."""
    whole, seed = result.plan.walk, result.test.seed
    scenes = whole[: max(1, scenes_played(result))]
    for length in tuning.BLAMED_TAILS:
        if len(tail := _startable(scenes[-length:])) < len(scenes):
            yield from ((tail, seed + more) for more in range(tuning.BLAMED_SEEDS))
    failure = failure_of(result)
    shows_late = failure is not None and failure.time > (result.record.healed_at or failure.time)
    if shows_late and len(scenes) > 1:  # Any scene may have done the harm.
        yield scenes[: len(scenes) // 2], seed
        yield _startable(scenes[len(scenes) // 2 :]), seed
    if len(scenes) < len(whole):
        yield scenes, seed
    if len(scenes) > max(tuning.BLAMED_TAILS) + 1:
        return
    for most in tuning.BLAMED_WRITES:
        if (lighter := tuple(_with_writes(each, most) for each in scenes)) != scenes:
            yield lighter, seed
    for place in range(len(scenes)) if len(scenes) > 1 else ():
        if len(fewer := _startable(scenes[:place] + scenes[place + 1 :])) < len(scenes):
            yield fewer, seed


def _with_writes(scene: Scene, most: int) -> Scene:
    return replace(scene, writes=min(scene.writes, most), stranded=min(scene.stranded, most))


def _startable(scenes: Scenes) -> Scenes:
    """A scene that is cut short needs one before it, in which the leader leaves."""
    return scenes if scenes[0].writes else (Scene(writes=1), *scenes)
