"""Conditions and tags in the fields of other recorders."""

import pytest
from ambiguity import alternatives

from splitbrain import History, HistoryError, check


def records(*rows):
    """Requests on one key, one after the other."""
    return [
        {"client": n % 2, "op": op, "key": "k", "value": value, "status": status, "start": 10 * n, "end": 10 * n + 5}
        | more
        for n, (op, value, status, more) in enumerate(rows)
    ]


def summary_of(history):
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
    assert summary_of(history) == [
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


def test_a_flag_under_an_unknown_name_is_ambiguous():
    rows = records(("set", 1, 200, {"mode": "NX"}), ("set", 2, 200, {"mode": "NX"}), ("get", 2, 200, {}))
    assert alternatives(History.from_records(rows))["--fields ifabsent=mode"] == "invalid"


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
    assert summary_of(history)[1] == ("cas", ("a", "b"), False)
    assert check(history).validity == "invalid"


def test_the_version_zero_is_ambiguous_unless_the_file_tells():
    puts = [("put", v, 200, {"expected_version": n, "version": n + 1}) for n, v in enumerate("ab")]
    assert "whether 0 in `expected_version` is a missing key" in check(records(*puts)).reason
    assert check(records(("get", None, 404, {"version": 0}), *puts))


def test_two_kinds_of_flags_are_refused():
    rows = records(("set", 1, 200, {"mode": "NX"}), ("set", 2, 200, {"mode": "XX"}), ("get", 2, 200, {}))
    assert check(rows).validity == "unknown"
    with pytest.raises(HistoryError, match="nx and xx"):
        History.from_records(rows, "ifabsent=mode")


@pytest.mark.parametrize(("answers", "validity"), [((1, 0), "valid"), ((1, 1), "invalid"), ((True, False), "valid")])
def test_setnx_returns_whether_it_wrote(answers, validity):
    rows = [("SETNX", 7, 200, {"result": answers[0]}), ("SETNX", 8, 200, {"result": answers[1]})]
    assert check(records(*rows, ("GET", None, 200, {"result": 7}))).validity == validity


def test_events_have_the_condition_in_the_invocation_and_the_tag_in_the_completion():
    events = []
    for value, condition, tag in (("a", None, "t1"), ("b", "t1", "t2"), ("c", "t1", "t3")):
        event = {"process": 0, "f": "write", "key": "k", "value": value}
        events += [event | {"type": "invoke", "if_match": condition}, event | {"type": "ok", "etag": tag}]
    assert check(events[:4])
    assert check(events).validity == "invalid"


def test_an_error_beside_a_failure_of_jepsen_may_be_a_refusal():
    asked = {"process": 0, "f": "put", "key": "k", "value": 1, "type": "invoke"}
    events = [asked, asked | {"type": "ok", "etag": "t1"}, asked | {"value": 2, "if-match": "t1"}]
    assert check([*events, asked | {"type": "fail", "error": "throttled"}])
    assert check([*events, asked | {"type": "fail", "error": "precondition-failed"}]).validity == "invalid"


def test_tags_among_headers():
    tagged = {"headers": {"ETag": "t1", "Server": "s"}}
    rows = records(("PUT", "a", 200, tagged), ("GET", "a", 200, tagged), ("PUT", "b", 412, {"if_match": "t1"}))
    assert check(rows).validity == "invalid"


def test_tags_are_enough_without_contents():
    rows = [("put", None, 200, {"if_match": old, "etag": f"t{n}"}) for n, old in enumerate((None, "t0", "t0"))]
    assert check(records(*rows[:2]))
    assert check(records(*rows)).validity == "invalid"


def test_redis_returns_nil_if_the_key_exists():
    rows = [("SET", value, None, {"nx": True, "reply": reply}) for value, reply in (("a", "OK"), ("b", None))]
    assert check(records(*rows, ("GET", None, None, {"reply": "a"})))


def test_any_text_is_a_tag_in_the_words_of_the_model():
    rows = [("put", "a", "abc"), ("put-if", ["abc", "b"], "def"), ("put-if", ["def", "c"], False)]
    pairs = [
        {"client": 0, "op": f, "in": i, "out": o, "call": 2 * n, "return": 2 * n + 1}
        for n, (f, i, o) in enumerate(rows)
    ]
    assert check(pairs[:2])
    assert check(pairs).validity == "invalid"


CREATED = ("put", "a", 200, {"if_none_match": "*", "etag": "t1"})
REPLACED = ("put", "b", 200, {"etag": "t2"})


@pytest.mark.parametrize("first", [CREATED, ("put", "a", 200, {"etag": "t1"})])
@pytest.mark.parametrize("status", [304, "304 Not Modified", "NotModified"])
@pytest.mark.parametrize("has_etag", [False, True])
@pytest.mark.parametrize(("tag", "validity"), [("t2", "valid"), ("t1", "invalid")])
def test_not_modified_shows_the_tag(first, status, has_etag, tag, validity):
    read = ("get", None, status, {"if_none_match": tag} | ({"etag": tag} if has_etag else {}))
    assert check(records(first, REPLACED, read)).validity == validity


def test_a_conditional_get_that_finds_nothing_shows_no_tag():
    assert check(records(CREATED, ("get", None, 404, {"if_none_match": "t1"}))).validity == "invalid"
    assert check(records(("get", None, 404, {"if_none_match": "t0"}), CREATED))


@pytest.mark.parametrize("status", [304, 412])
def test_a_response_about_tags_that_is_not_checked_does_not_pass(status):
    rows = records(("put", "a", 200, {}), ("get", "a", 200, {}), ("get", None, status, {}))
    assert check(rows).validity == "unknown"
    assert check(History.from_records(rows, answers=f"{status}=info"))
    assert (
        check(records(("put", "a", 200, {}), ("get", None, 404, {}), ("get", None, status, {}))).validity == "invalid"
    )


@pytest.mark.parametrize(
    ("content", "tag", "validity"), [("b", "t2", "valid"), (None, "t2", "valid"), ("b", "t1", "invalid")]
)
def test_tags_count_beside_any_condition(content, tag, validity):
    assert check(records(CREATED, REPLACED, ("get", content, 200, {"etag": tag}))).validity == validity


@pytest.mark.parametrize("field", ["etag", "version"])
@pytest.mark.parametrize(("put", "get"), [("put", "get"), ("write", "read"), ("PutObject", "GetObject")])
def test_tags_without_conditions_are_ambiguous(field, put, get):
    writes = [(put, "a", 200, {field: 1}), (put, "b", 200, {field: 2})]
    assert check(records(*writes, (get, "b", 200, {field: 2})))
    stale = records(*writes, (get, "b", 200, {field: 1}))
    assert alternatives(History.from_records(stale))[f"--fields tag={field}"] == "invalid"


@pytest.mark.parametrize("f", ["put", "put_if_match"])
@pytest.mark.parametrize("wildcard", [-1, "-1", "any"])
def test_a_condition_that_every_version_meets(f, wildcard):
    first = [("put", "a", 200, {"version": 1}), (f, "b", 200, {"expected_version": 1, "version": 2})]
    rows = records(
        *first, (f, "c", 200, {"expected_version": wildcard, "version": 3}), ("get", "c", 200, {"version": 3})
    )
    assert check(rows).validity == ("valid" if wildcard == "any" else "unknown")
    assert check(History.from_records(rows, answers=f"ifmatch:{wildcard}=null"))
    assert check(History.from_records(rows, answers=f"ifmatch:{wildcard}=absent")).validity == "invalid"


@pytest.mark.parametrize("f", ["put_if_match", "delete_if_match"])
@pytest.mark.parametrize(("tag", "validity"), [("t2", "valid"), ("t1", "invalid")])
def test_a_condition_in_the_name_and_in_a_field(f, tag, validity):
    rows = records(
        ("put_if_absent", "a", 200, {"if_none_match": "*", "etag": "t1"}),
        ("put_if_match", "b", 200, {"if_match": "t1", "etag": "t2"}),
        (f, "c" if f == "put_if_match" else None, 200, {"if_match": tag}),
    )
    assert check(rows).validity == validity


@pytest.mark.parametrize(
    ("rows", "validity"),
    [
        ([("create", "a", 1), ("put-if", [1, "b"], 2)], "valid"),
        ([("create", "a", 1), ("put-if", [7, "b"], 8)], "invalid"),
        ([("create", "a", 1), ("put-if", [1, "b"], False)], "invalid"),
        ([("create", "a", 1), ("delete-if", 7, True)], "unknown"),
        ([("put", "a", 0), ("put-if", [0, "b"], 1), ("put-if", [1, "c"], False)], "invalid"),
        ([("put", "a", 0), ("put", "b", 1), ("put-if", [0, "c"], 2)], "unknown"),
    ],
)
def test_small_versions_are_not_booleans(rows, validity):
    pairs = [
        {"client": 0, "op": f, "in": given, "out": answer, "call": 2 * n, "return": 2 * n + 1}
        for n, (f, given, answer) in enumerate(rows)
    ]
    assert check(pairs).validity == validity


@pytest.mark.parametrize(("tag", "validity"), [("t2", "valid"), ("t1", "invalid")])
def test_a_head_that_is_not_modified(tag, validity):
    assert check(records(CREATED, REPLACED, ("HEAD", None, 304, {"if_none_match": tag}))).validity == validity


@pytest.mark.parametrize(("tag", "validity"), [("t2", "valid"), ("t1", "invalid")])
def test_not_modified_as_an_error_of_jepsen(tag, validity):
    events = []
    for value, etag in (("a", "t1"), ("b", "t2")):
        put = {"process": 0, "f": "put", "key": "k", "value": value}
        events += [put | {"type": "invoke"}, put | {"type": "ok", "etag": etag}]
    get = {"process": 0, "f": "get", "key": "k"}
    events += [get | {"type": "invoke", "if_none_match": tag}, get | {"type": "fail", "error": "not-modified"}]
    assert check(events).validity == validity


def test_a_tag_that_no_write_was_given():
    rows = records(("put", "a", 200, {"etag": "t1"}), *(("get", "a", 200, {"etag": f"t{n}"}) for n in (1, 8, 9)))
    assert alternatives(History.from_records(rows))["--fields tag=etag"] == "invalid"


def test_tags_as_the_responses_of_writes():
    def puts(expected):
        return records(("put", "a", 200, {"result": 4}), ("put", "b", 200, {"if_version": expected, "result": 8}))

    assert check(puts(4))
    assert alternatives(History.from_records(puts(7)))["--fields tag=result"] == "invalid"
