"""No field, answer, option or file that could change the verdict is passed over without a question or an error."""

import json
import shlex
from pathlib import Path

import pytest

import splitbrain
from splitbrain.bench.exit_codes import BAD_INPUT


def records(text):
    """Operations that follow one another, from a header and rows with blanks between them. `-` is no value."""
    header, *rows = (row.split(",") for row in text.split())
    typed = ([None if cell == "-" else int(cell) if cell.isdecimal() else cell for cell in row] for row in rows)
    return [
        {**dict(zip(header, row, strict=True)), "call": 10 * at + 1, "return": 10 * at + 5}
        for at, row in enumerate(typed)
    ]


def as_records(rows):
    return "\n".join(map(json.dumps, rows))


def as_paired(rows):
    places = [{"in": None, "out": None, "out" if row["op"] == "read" else "in": row["value"]} for row in rows]
    return as_records(
        {n: v for n, v in row.items() if n != "value"} | own for row, own in zip(rows, places, strict=True)
    )


def events(rows):
    for row in rows:
        rest = {name: row[name] for name in row if name not in ("client", "op", "value", "call", "return")}
        for kind, time in (("invoke", "call"), ("ok", "return")):
            value = None if (kind, row["op"]) == ("invoke", "read") else row["value"]
            yield {"process": row["client"], "type": kind, "f": row["op"], "value": value, "time": row[time], **rest}


def as_edn(rows):
    def form(name, value):
        return f":{name} " + (f":{value}" if name in ("type", "f") else "nil" if value is None else json.dumps(value))

    return "\n".join("{" + ", ".join(map(form, each, each.values(), strict=False)) + "}" for each in events(rows))


def as_csv(rows):
    cells = (["" if value is None else str(value) for value in row.values()] for row in rows)
    return "\n".join(map(",".join, (rows[0], *cells)))


NOTATIONS = [as_records, as_paired, lambda rows: as_records(events(rows)), as_edn, as_csv]


@pytest.fixture
def check(check_text):
    def checked(text, options=""):
        return check_text(text if isinstance(text, str) else as_records(text), *shlex.split(options))

    return checked


@pytest.mark.parametrize("notation", NOTATIONS)
@pytest.mark.parametrize("name", ["zork", "ttl", "revision"])
def test_a_field_that_only_writes_have_is_ambiguous(notation, name, check):
    text = notation(records(f"client,op,key,value,{name} 0,write,x,1,* 1,write,x,2,* 2,read,x,2,-"))
    result = check(text)
    assert (result.exit_code, f"It depends on what `{name}` is" in result.output, "as a cas" in result.output) == (
        2,
        True,
        True,
    )
    assert check(text, f"--fields none={name}").exit_code == 0


@pytest.mark.parametrize(
    "text",
    [
        "client,op,key,value,zork 0,write,x,1,new 1,write,x,2,new",
        "client,op,key,value,version 0,put,x,1,0 1,put,x,2,0 2,get,x,2,2",
        "client,op,key,value,zork 0,write,x,1,plain 1,write,x,2,create 0,read,x,2,plain",
        "client,op,key,value,zork 0,write,x,1,- 1,delete,x,-,7 0,read,x,-,-",
        "client,op,key,value,old,new 0,write,x,1,-,- 1,write,x,2,9,- 0,cas,x,-,2,3",
    ],
)
def test_possible_write_conditions_are_reported(text, check):
    result = check(records(text))
    assert (result.exit_code, "a write condition" in result.output) == (2, True)


def test_a_condition_is_not_mistaken_for_the_written_value(check):
    assert check(records("client,op,key,value,args 0,put,x,1,NX 1,put,x,2,NX 2,get,x,2,-")).exit_code == 2


def test_a_condition_late_in_a_long_file(check):
    rows = " ".join(f"0,write,x,{n},- 1,read,x,{n},-" for n in range(1, 500))
    assert check(as_paired(records(f"client,op,key,value,etag {rows} 0,write,x,900,a"))).exit_code == 2


LOST_UPDATE = "client,op,key,value,{} 1,write,x,5,{} 2,read,x,5,{} 3,read,x,5,{} 2,write,x,6,{} 3,write,x,7,{}"


@pytest.mark.parametrize("notation", NOTATIONS)
@pytest.mark.parametrize("cells", ["zork 7 8 9 8 9", "zork - 8 9 8 9", "my_txn 1 1 1 1 1", "unit 1 2 1 2 1"])
def test_a_field_that_groups_the_operations_of_a_client_is_ambiguous(notation, cells, check):
    text = notation(records(LOST_UPDATE.format(*cells.split())))
    result = check(text)
    assert (result.exit_code, "a transaction id" in result.output) == (2, True)
    assert check(text, f"--fields none={cells.split()[0]}").exit_code == 0
    assert check(text, f"--fields txn={cells.split()[0]}").exit_code == 1


@pytest.mark.parametrize("cells", ["zork 1 2 3 4 5", "zork 1 1 1 1 1", "host a b c b c", "zork 1 1 1 2 2"])
def test_ids_constants_hosts_and_phases_group_nothing(cells, check):
    assert check(records(LOST_UPDATE.format(*cells.split()))).exit_code == 0


@pytest.mark.parametrize("notation", NOTATIONS)
def test_a_known_name_does_not_hide_groups(notation, check):
    text = "client,op,key,value,trace 1,read,x,-,a 1,write,x,1,a 2,read,x,1,b 1,read,x,1,c 1,write,x,2,c 2,write,x,3,b"
    assert "a transaction id" in check(notation(records(text))).output


def test_an_ambiguity_appears_in_json_and_python(check, tmp_path):
    found = json.loads(check(records(LOST_UPDATE.format(*["job", "s", "A", "B", "A", "B"])), "--json").output)[
        "depends_on"
    ]
    assert [(each["grade"], each["options"], bool(each["advice"])) for each in found] == [
        ("valid", "--fields none=job", False),
        ("unknown", "", True),
    ]
    assert "if it is a transaction id" in splitbrain.load(tmp_path / "history").warnings[0]
    assert splitbrain.check(tmp_path / "history").validity == "unknown"


def test_two_inserts_of_one_key_are_ambiguous(check):
    twice = records("client,op,key,value 0,insert,x,1 1,insert,x,2 0,read,x,2")
    assert (check(twice).exit_code, check(twice, "--f insert=write").exit_code) == (2, 0)
    assert check(records("client,op,key,value 0,insert,x,1 1,insert,y,2 0,read,x,1")).exit_code == 0


def reads(change, written, answers, **more):
    rows = [{"op": change, "input": each} for each in written] + [{"op": "read", "output": each} for each in answers]
    return [{"client": at, **row, **more, "start": 10 * at + 1, "end": 10 * at + 5} for at, row in enumerate(rows)]


@pytest.mark.parametrize(
    ("rows", "code"),
    [
        (reads("add", [4, 9], ["[4, 9]"] * 2, status="ok"), 0),
        (reads("add", [4, 9], ["[4]"] * 2, status="ok"), 1),
        (reads("add", [4, 9], ["{4, 9}"] * 2, status="ok"), 2),
        (reads("add", [4, 9], ["4;9"] * 2), 2),
        (reads("write", [4], ["n=4"] * 2, status="ok"), 2),
        (reads("write", [4], ["zilch"] * 2, status="ok", key="x")[:0:-1], 2),
        (reads("write", [4], [-1, -1, 4], key="x")[1:3] + reads("write", [1, 2, 3, 4], [], key="x")[3:], 2),
        (reads("write", ["active"], ["pending"]), 2),
        (reads("write", [4], ["timeout"], status="ok"), 2),
        (reads("write", [4], ["timeout", 4]), 0),
    ],
)
def test_the_response_of_a_read_is_kept_or_asked_about(rows, code, check):
    assert check(rows).exit_code == code


@pytest.mark.parametrize("document", [{"n": 3}, {"name": "a", "status": "new"}])
@pytest.mark.parametrize(("written", "read"), [("value", "output"), ("value", "result"), ("input", "value")])
def test_documents_as_responses(document, written, read, check):
    other = dict.fromkeys(document, "other")
    for order, code in (((other, document), 0), ((document, other), 1)):
        rows = [{"op": "write", written: each} for each in order] + [{"op": "read", read: document}] * 2
        assert (
            check([{"client": 0, **row, "start": 9 * at, "end": 9 * at + 5} for at, row in enumerate(rows)]).exit_code
            == code
        )


def test_some_responses_in_another_field(check):
    rows = records("client,op,value,zork 0,read,-,7 0,write,1,- 1,read,1,-")
    assert "It depends on what `zork` is" in check(rows).output


def test_a_write_without_an_outcome_among_others_is_ambiguous(check):
    assert check(records("client,op,value,status 0,write,1,ok 0,write,2,- 1,read,1,ok")).exit_code == 2


def test_a_response_beside_not_found(check):
    rows = [row | {"found": False} for row in records("client,op,value 0,read,7 0,write,1")]
    assert "It depends on what `found` is" in check(rows).output


@pytest.mark.parametrize("separator", [", ", ",\nE    "])
@pytest.mark.parametrize("show", [repr, json.dumps])
def test_words_before_a_list_are_not_an_outcome(separator, show, check):
    rows = records("client,op,value 1,write,1 1,write,2 2,read,1")
    assert check(f"E   AssertionError: [{separator.join(map(show, rows))}]").exit_code == 1


def test_a_word_before_the_first_record_alone_is_ambiguous(check):
    rows = records("client,op,value 1,write,1 1,write,2 2,read,1")
    assert check("AssertionError: " + "\n".join(map(repr, rows))).exit_code == 2


PLAIN = records("client,op,value,zork 0,write,1,5 1,read,1,6")


@pytest.mark.parametrize(
    "option",
    ["--fields expected=zork", "--fields fence=zork", "--fields version=zork", "--answers Zork=fail", "--f wirte=add"],
)
def test_an_option_that_changes_nothing_is_an_error(option, check):
    result = check(PLAIN, option)
    assert (result.exit_code, f"{option} has no effect" in result.output, result.output.count("\n")) == (
        BAD_INPUT,
        True,
        1,
    )


def test_an_option_without_effect_raises_in_python():
    with pytest.raises(splitbrain.UsageError, match="has no effect"):
        splitbrain.History.from_records(PLAIN, answers="Zork=fail")


def test_options_for_several_files_must_change_one(tmp_path: Path, check):
    assert check(PLAIN, "--answers timeout=info").exit_code == 0
    (tmp_path / "other").write_text(
        as_records(records("client,op,value,status 0,write,1,ok 0,write,2,Zork 1,read,1,ok"))
    )
    assert check(PLAIN, f"{tmp_path}/other --answers Zork=fail").exit_code == 0
    assert check(PLAIN, f"{tmp_path}/other --answers Zrok=fail").exit_code == BAD_INPUT


def test_an_error_beside_a_type_gets_the_given_meaning(check):
    rows = [*events(records("client,op,value 0,write,4 1,cas,- 0,read,4"))]
    rows[2:4] = [rows[2] | {"value": [4, 5]}, rows[3] | {"value": [4, 5], "type": "fail", "error": "Mismatch"}]
    assert (check(rows).exit_code, check(rows, "--answers cas:Mismatch=false").exit_code) == (0, 1)


def test_an_option_for_a_response_leaves_the_type_alone(check):
    rows = [*events(records("client,op,value 0,write,1 0,write,2 1,read,1 1,read,ok"))]
    assert check(rows, "--fields client=process --answers read:ok=info").exit_code == 1
