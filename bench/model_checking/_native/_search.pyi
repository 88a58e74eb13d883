from collections.abc import Callable

def search(
    space: object, first: tuple[int, ...], go_on: Callable[[int, int, int], bool], /
) -> tuple[int, int, int, int, int, list[int]]: ...
