"""What a message says that is nothing but bytes."""

import pytest

from splitbrain.histories.operation import Value
from splitbrain.reports.story.values import tells_of


@pytest.mark.parametrize(
    ("data", "key", "value", "tells"),
    [
        (b'["put", "x", [3, "ab"], 11]\n', "x", 11, True),
        (b'["put", "x", [3, "ab"], 11]\n', "x", 1, False),
        (b'["put", "x", [3, "ab"], 11]\n', "y", 11, False),
        (b"*3\r\n$3\r\nSET\r\n$1\r\nx\r\n$2\r\n11\r\n", "x", 11, True),
        (b"PUT /x HTTP/1.1\r\nContent-Length: 2\r\n\r\n11", "x", 11, True),
        (b"PUT /x HTTP/1.1\r\nContent-Length: 2\r\n\r\n11", "x", 2, False),
        (b"PUT /x HTTP/1.1\r\nContent-Length: 2\r\n\r\n11", "x", 1, False),
    ],
)
def test_words_of_any_format_are_found_in_bytes(data: bytes, key: Value, value: Value, tells: bool) -> None:
    assert tells_of(data, key, value) is tells
