from collections.abc import Callable

def search(
    space: object, first: tuple[int, ...], should_continue: Callable[[int, int, int], bool], /
) -> tuple[int, int, int, int, int, list[int]]: ...
