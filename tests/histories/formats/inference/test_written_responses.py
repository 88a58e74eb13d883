"""The shortcut for answers that were all written gives the same reading as the whole inference."""

from random import Random

import msgspec
import pytest

from splitbrain.errors import HistoryError
from splitbrain.histories.formats.mapping.responses import ResponseViews
from splitbrain.histories.general_reader import read

VALUES: tuple[object, ...] = (None, "", "a", "ab", "abcd", "timeout", "nil", "1", 0, 1, -1, True, [], [1])
NAMES = (("read", "write"), ("get", "put"), ("get", "append"), ("get", "put", "append"))


def random_file(seed: int) -> bytes:
    random = Random(seed)
    names, values = random.choice(NAMES), random.sample(VALUES, 2)
    return msgspec.json.Encoder().encode_lines(
        {"client": 0, "op": f, "in": None, "out": None, "call": 2 * n + 1, "return": 2 * n + 2}
        | {"out" if f == names[0] else "in": random.choice(values)}
        for n, f in enumerate(random.choices(names, k=6))
    )


def loaded(data: bytes) -> object:
    try:
        history = read("h", data, "paired", {})
    except HistoryError as error:
        return str(error)
    return history, history.reading


@pytest.mark.slow
def test_the_fast_path_does_not_change_inference(monkeypatch: pytest.MonkeyPatch, share: float) -> None:
    files = [*map(random_file, range(round(5_000 * share)))]
    quick = [*map(loaded, files)]
    shortcut, taken = ResponseViews.are_all_written, []

    def never(answers: ResponseViews) -> bool:
        taken.append(shortcut(answers))
        return False

    monkeypatch.setattr(ResponseViews, "are_all_written", never)
    for data, expected in zip(files, quick, strict=True):
        assert loaded(data) == expected, data
    assert sum(taken) > len(files) / 4
