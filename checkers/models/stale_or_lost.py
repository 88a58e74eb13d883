"""Whether an object that showed an old value had gone back to it, or somebody only looked at an old copy."""

from collections.abc import Callable, Sequence

from splitbrain.histories.operation import Operation

Test = Callable[[Operation], bool]


def name(
    culprit: Operation, operations: Sequence[Operation], *, finds_new: Test, finds_old: Test, changes: Test
) -> str:
    """`lost write` if the newer value is gone for good, `stale read` if somebody finds it again.

    It is gone if somebody changes the old value, or the last to look still finds that one. If later answers show
    neither value, the object was overwritten, and only the one read is known to be stale. Where nobody looks again, a
    value that was found before is taken to be there still, and one that nobody ever found to be lost.
    `changes` tells who found a value and left another.
    """
    answered = [each for each in operations if each.outcome == "ok" and each.index != culprit.index]
    since = [each for each in answered if not each.precedes(culprit)]
    if any(map(finds_new, since)):
        return "stale read"
    gone = changes(culprit) or any(finds_old(each) and changes(each) for each in since)
    if gone or (since and finds_old(since[-1])):
        return "lost write"
    return "stale read" if since or any(map(finds_new, answered)) else "lost write"
