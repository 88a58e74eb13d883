"""Answers that may tell more than "done": those of deletes, empty contents, and tags that no write got."""

import json
from pathlib import Path
from random import Random
from typing import Any

import pytest

from splitbrain import check, load

WAYS = [
    ("status", 204, 404),
    ("status", "ok", "not_found"),
    ("result", True, False),
    ("result", 1, 0),
    ("result", "deleted", "NotFound"),
]
"""A field, and its words for a delete that found a value and for one that found none."""


def grade(folder: Path, *records: dict[str, Any], level: str | None = None, **options: Any) -> str:
    """The grade of records that follow each other in time; `asks` for a question."""
    timed = ({"client": at % 2, "key": "k", "start": 10 * at, "end": 10 * at + 5} | r for at, r in enumerate(records))
    (folder / "log").write_text("\n".join(map(json.dumps, timed)))
    found = check(load(folder / "log", **options), level=level)
    return "asks" if found.reason.startswith("It depends") else found.grade


@pytest.mark.slow
@pytest.mark.parametrize(("field", "found", "absent"), WAYS)
@pytest.mark.parametrize(("write", "read"), [("put", "get"), ("write", "read")])
def test_deletes_of_a_dictionary_pass_until_one_response_is_changed(
    field: str, found: Any, absent: Any, write: str, read: str, tmp_path: Path
) -> None:
    random, held, records = Random(1), None, list[dict[str, Any]]()
    done = {field: found} if field == "status" else {}
    for value in range(10, 70):
        op = random.choice((write, read, "delete"))
        if op == "delete":
            records.append({"op": op, field: absent if held is None else found})
        held = value if op == write else None if op == "delete" else held
        if op != "delete":
            records.append({"op": op, "value": held} | done)
    assert {grade(tmp_path, *records, level=level) for level in (None, "sequential", "causal")} == {"valid"}
    for said, other in ((found, absent), (absent, found)):
        wrong = next(each for each in records if each["op"] == "delete" and each[field] == said)
        assert grade(tmp_path, *(each | {field: other} if each is wrong else each for each in records)) == "asks"


def test_an_option_sets_the_meaning_of_delete_responses(tmp_path: Path) -> None:
    put, found, absent = {"op": "put", "value": 5}, {"op": "delete", "result": True}, {"op": "delete", "result": False}
    assert grade(tmp_path, put, found, found) == "asks"
    assert grade(tmp_path, put, found, found, answers="delete:<all>=count") == "invalid"
    assert grade(tmp_path, put, absent) == "asks"
    assert grade(tmp_path, put, absent, {"op": "get"}, answers="delete:false=ok") == "valid"
    assert grade(tmp_path, put, absent, answers="delete:false=false") == "invalid"
    assert grade(tmp_path, put, found, found, absent, answers="delete:false=false") == "valid"
    assert grade(tmp_path, put, found, found, absent, answers="delete:false=false,delete:<all>=true") == "invalid"


def test_a_delete_that_found_nothing_is_checked_beside_cas(tmp_path: Path) -> None:
    before = {"op": "write", "value": 5}, {"op": "cas", "value": [5, 6], "result": True}
    found, absent = {"op": "delete", "result": True}, {"op": "delete", "result": False}
    assert grade(tmp_path, *before, found, absent) == "valid"
    assert grade(tmp_path, *before, absent) == "asks"


def test_an_empty_content_beside_a_tag_may_be_a_value(tmp_path: Path) -> None:
    missing = {"op": "get", "body": "", "etag": ""}
    create = {"op": "put", "body": "a", "if_none_match": "*", "etag": "t1"}
    change = {"op": "put", "body": "b", "if_match": "t1", "etag": "t2"}
    assert grade(tmp_path, missing, create, change, {"op": "get", "body": "b", "etag": "t2"}) == "valid"
    assert grade(tmp_path, create, change, {"op": "get", "body": "", "etag": "t2"}) == "asks"
    assert grade(tmp_path, create, change, {"op": "head", "body": "", "etag": "t2"}) == "valid"


@pytest.mark.parametrize(("tag", "expected"), [("t1", "valid"), ("t9", "asks")])
def test_gets_that_show_only_tags_which_no_write_got(tag: str, expected: str, tmp_path: Path) -> None:
    records = {"op": "put", "body": "a", "etag": "t1"}, {"op": "get", "body": "a", "etag": tag}
    assert grade(tmp_path, *records) == expected
    assert grade(tmp_path, *records, fields="tag=etag") == expected.replace("asks", "invalid")
