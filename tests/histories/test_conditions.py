"""Conditions and tags in the fields of other recorders."""

import pytest

from splitbrain import History, HistoryError, check


def records(*rows):
    """Requests on one key, one after the other."""
    return [
        {"client": n % 2, "op": op, "key": "k", "value": value, "status": status, "start": 10 * n, "end": 10 * n + 5}
        | more
        for n, (op, value, status, more) in enumerate(rows)
    ]


def said(history):
    return [(each.f, each.input, each.output if each.outcome == "ok" else each.outcome) for each in history]


def test_requests_of_s3():
    rows = records(
        ("PutObject", "a", 200, {"If-None-Match": "*", "ETag": '"t1"'}),
        ("PutObject", "b", 412, {"If-None-Match": "*"}),
        ("HeadObject", None, 200, {"ETag": '"t1"'}),
        ("PutObject", "c", 409, {"If-Match": "t1"}),
        ("PutObject", "d", 503, {"If-Match": "t1"}),
        ("GetObject", "d", 200, {"ETag": 'W/"t2"'}),
        ("DeleteObject", None, 412, {"If-Match": "t1"}),
        ("DeleteObject", None, 204, {"If-Match": "t2"}),
        ("PutObject", "e", 404, {"If-Match": "t2"}),
        ("GetObject", None, 404, {}),
    )
    history = History.from_records(rows)
    assert said(history) == [
        ("create", "a", "t1"),
        ("create", "b", False),
        ("HeadObject", None, (None, "t1")),
        ("put-if", ("t1", "c"), "fail"),
        ("put-if", ("t1", "d"), "info"),
        ("GetObject", None, ("d", "t2")),
        ("delete-if", "t1", False),
        ("delete-if", "t2", None),
        ("put-if", ("t2", "e"), False),
        ("GetObject", None, None),
    ]
    assert not history.reading.questions
    assert check(history)


@pytest.mark.parametrize("flag", [{"nx": True}, {"onlyIfAbsent": "yes"}, {"if_not_exists": 1}])
@pytest.mark.parametrize(("second", "validity"), [(200, "invalid"), (412, "valid")])
def test_flags_for_a_missing_key(flag, second, validity):
    assert check(records(("set", 1, 200, flag), ("set", 2, second, flag))).validity == validity


def test_a_flag_under_an_unknown_name_is_a_question():
    rows = records(("set", 1, 200, {"mode": "NX"}), ("set", 2, 200, {"mode": "NX"}), ("get", 2, 200, {}))
    assert "only if absent → invalid: --fields ifabsent=mode" in check(rows).reason


def test_fields_can_be_named():
    rows = records(
        ("put", "a", 200, {"stamp": "x1", "fresh": "y"}),
        ("put", "b", 200, {"stamp": "x2", "guard": "x1"}),
        ("put", "c", 200, {"stamp": "x3", "guard": "x1"}),
        ("get", "c", 200, {"stamp": "x3"}),
    )
    assert "ifmatch" in check(rows).reason
    verdict = check(History.from_records(rows, "tag=stamp,ifmatch=guard,ifabsent=fresh"))
    assert verdict.evidence[0].anomaly == "two writes on one condition"


def test_an_expected_value_makes_a_cas():
    rows = records(("put", "a", 200, {}), ("put", "b", 412, {"guard": "a"}), ("get", "a", 200, {}))
    history = History.from_records(rows, "expected=guard")
    assert said(history)[1] == ("cas", ("a", "b"), False)
    assert check(history).validity == "invalid"


def test_the_version_zero_is_a_question_unless_the_file_tells():
    puts = [("put", v, 200, {"expected_version": n, "version": n + 1}) for n, v in enumerate("ab")]
    assert "whether 0 in `expected_version` is a missing key" in check(records(*puts)).reason
    assert check(records(("get", None, 404, {"version": 0}), *puts))


def test_two_kinds_of_flags_are_refused():
    rows = records(("set", 1, 200, {"mode": "NX"}), ("set", 2, 200, {"mode": "XX"}), ("get", 2, 200, {}))
    assert check(rows).validity == "unknown"
    with pytest.raises(HistoryError, match="nx and xx"):
        History.from_records(rows, "ifabsent=mode")


@pytest.mark.parametrize(("answers", "validity"), [((1, 0), "valid"), ((1, 1), "invalid"), ((True, False), "valid")])
def test_setnx_answers_whether_it_was_done(answers, validity):
    rows = [("SETNX", 7, 200, {"result": answers[0]}), ("SETNX", 8, 200, {"result": answers[1]})]
    assert check(records(*rows, ("GET", None, 200, {"result": 7}))).validity == validity


def test_events_have_the_condition_in_the_invocation_and_the_tag_in_the_completion():
    events = []
    for value, condition, tag in (("a", None, "t1"), ("b", "t1", "t2"), ("c", "t1", "t3")):
        event = {"process": 0, "f": "write", "key": "k", "value": value}
        events += [event | {"type": "invoke", "if_match": condition}, event | {"type": "ok", "etag": tag}]
    assert check(events[:4])
    assert check(events).validity == "invalid"
