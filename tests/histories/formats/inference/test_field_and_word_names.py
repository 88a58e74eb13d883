"""Events and records in words, fields and layouts that recorders choose by themselves."""

import json
from typing import Any, Final

import pytest
from cli_runner import Command

from splitbrain.bench.exit_codes import BAD_INPUT

Done = tuple[int, str, Any, Any]
"""Client, operation, input and answer, one after the other."""

FRESH: Final[list[Done]] = [(0, "put", ["x", 1], None), (0, "put", ["x", 2], None), (1, "get", ["x"], 2)]
STALE: Final[list[Done]] = [*FRESH[:2], (1, "get", ["x"], 1)]


def events(done: list[Done], begins: str = "invoke", ends: str = "ok", **names: str) -> str:
    lines = []
    for at, (who, f, given, answer) in enumerate(done, 1):
        for word, value, time in ((begins, given, 9 * at), (ends, answer, 9 * at + 5)):
            line = {"process": who, "type": word, "f": f, "value": value, "time": time}
            lines.append({names.get(name, name): each for name, each in line.items()})
    return "\n".join(map(json.dumps, lines))


def sequential_log(rows: list[dict[str, Any]]) -> str:
    """Operations that follow each other, each with these fields beside its times."""
    return "\n".join(json.dumps({"client": 0, "start": 9 * n, "end": 9 * n + 5, **row}) for n, row in enumerate(rows))


@pytest.mark.parametrize("names", [{}, {"time": "t"}, {"value": "args"}, {"value": "args", "time": "t", "f": "method"}])
def test_lists_of_arguments_in_events(names: dict[str, str], check_lines: Command) -> None:
    assert check_lines(events(FRESH, **names)).exit_code == 0
    assert check_lines(events(STALE, **names)).exit_code == 1


@pytest.mark.parametrize("name", ["type", "status", "t"])
@pytest.mark.parametrize(
    "words", [("pending", "ok"), ("PENDING", "SUCCESS"), ("running", "done"), ("submitted", "acked"), ("B", "E")]
)
def test_invocation_keywords_are_recognized(words: tuple[str, str], name: str, check_lines: Command) -> None:
    names = {"time": "t"} if name == "t" else {"type": name}
    assert check_lines(events(FRESH, *words, **names)).exit_code == 0
    assert check_lines(events(STALE, *words, **names)).exit_code == 1


def test_pending_is_not_an_invocation_if_another_keyword_is(check_lines: Command) -> None:
    lines = events([(0, "write", 1, None), (0, "write", 2, None), (1, "read", None, 1)]).split("\n")
    lines[3] = lines[3].replace('"ok"', '"pending"')
    assert check_lines("\n".join(lines)).exit_code == 0


@pytest.mark.parametrize("names", [("from", "to", "amount"), ("src", "dst", "amount")])
@pytest.mark.parametrize("after", [15, 10])
def test_transfers_with_fields(names: tuple[str, str, str], after: int, check_lines: Command) -> None:
    transfer = dict(zip(names, ("a", "b", 5), strict=True))
    rows: list[dict[str, Any]] = [
        {"op": "read", "out": {"a": 10, "b": 10}},
        {"op": "transfer", **transfer},
        {"op": "read", "out": {"a": 5, "b": after}},
    ]
    assert check_lines(sequential_log(rows)).exit_code == (after != 15)


def test_account_numbers_may_be_json_strings(check_lines: Command) -> None:
    done: list[Done] = [(0, "read", None, {"0": 10, "1": 10}), (0, "transfer", {"from": 0, "to": 1, "amount": 5}, None)]
    assert check_lines(events([*done, (1, "read", None, {"0": 5, "1": 15})])).exit_code == 0
    assert check_lines(events([*done, (1, "read", None, {"0": 10, "1": 10})])).exit_code == 1


TABLE: Final = "client,op,key,value,start,end\n0,write,x,1,1,2\n0,write,x,2,3,4\n# half-time\n1,read,x,{},5,6\n"


@pytest.mark.parametrize(
    "above", ["# recorded by a bench\n", "# a, b, c, d, e\n#\n", "// run 5\n", "; run, 5, 3, 4\n", "% run, 5, 3\n"]
)
def test_tables_with_comments(above: str, check_lines: Command) -> None:
    assert check_lines(above + TABLE.format(2)).exit_code == 0
    assert check_lines(above + TABLE.format(1)).exit_code == 1


def test_a_header_that_is_a_comment(check_lines: Command) -> None:
    assert check_lines("# run 5\n# " + TABLE.format(1)).exit_code == 1


@pytest.mark.parametrize("comment", ["# recorded by a bench", "// a\n// b"])
def test_comments_above_json(comment: str, check_lines: Command) -> None:
    assert check_lines(f"{comment}\n{events(STALE)}").exit_code == 1


def test_writes_without_an_input_are_inconclusive(check_lines: Command) -> None:
    done: list[Done] = [(0, "add", None, [1, 10]), (1, "add", None, [2, 20]), (1, "read", None, [[1, 10], [2, 20]])]
    result = check_lines(events(done))
    assert result.exit_code == 2
    assert "add has no input" in result.stdout


def test_numeric_operation_names_need_a_mapping(check_lines: Command) -> None:
    result = check_lines(events([(0, "1", 5, None), (0, "0", None, 5)]))
    assert result.exit_code == 2
    assert "map them to known ones, as in --f 0=get --f 1=put" in result.stdout


@pytest.mark.parametrize("field", ["result", "response", "ack", "status", "error"])
def test_a_text_that_says_that_a_write_was_refused(field: str, check_lines: Command) -> None:
    for found in (1, 2):
        rows: list[dict[str, Any]] = [{"op": "write", "value": 1}, {"op": "write", "value": 2}, {"op": "read"}]
        for row, said in zip(rows, ("ok", "rejected", "ok"), strict=True):
            row[field] = said
        rows[2]["value"] = found
        text = "\n".join(
            json.dumps({"client": 0, "start": 9 * at, "end": 9 * at + 5, **row}) for at, row in enumerate(rows)
        )
        assert check_lines(text).exit_code == (found == 2)


@pytest.mark.parametrize("total", [2, 1])
def test_an_empty_tuple_is_not_a_sum(total: int, check_lines: Command) -> None:
    rows: list[dict[str, Any]] = [{"op": "increment", "ret": []}] * 2 + [{"op": "read", "ret": total}]
    assert check_lines(sequential_log(rows)).exit_code == (total != 2)


@pytest.mark.parametrize("granted", [False, True])
def test_booleans_among_strings_are_lock_responses(granted: bool, check_lines: Command) -> None:
    done = [(0, "lock", True), (1, "lock", granted), (0, "unlock", "void"), (1, "lock", True), (1, "unlock", "void")]
    assert (
        check_lines(sequential_log([{"client": who, "op": f, "v": said} for who, f, said in done])).exit_code == granted
    )


@pytest.mark.parametrize("found", ["a;b;", "a;"])
def test_an_optional_in_a_printed_record_is_not_a_list(found: str, check_lines: Command) -> None:
    done = [("append", "a;", "null"), ("append", "b;", "null"), ("get", "null", f"Optional[{found}]")]
    form = "Done[client=0, op={}, key=x, argument={}, output={}, start={}, end={}]"
    text = "\n".join(form.format(*each, 9 * n, 9 * n + 5) for n, each in enumerate(done))
    assert check_lines(text).exit_code == (found != "a;b;")


def test_a_message_with_written_values_may_be_the_response(check_lines: Command) -> None:
    rows: list[dict[str, Any]] = [{"op": "enqueue", "in": n} for n in (1, 2)]
    rows += [{"op": "dequeue", "out": "Res"}] + [{"op": "dequeue", "msg": n} for n in (1, 2)]
    assert check_lines(sequential_log(rows)).exit_code == 2


def test_the_address_of_a_server_is_not_mistaken_for_the_key(check_lines: Command) -> None:
    done = [(0, "lock", 1), (0, "unlock", 2), (1, "lock", 2), (1, "unlock", 1)]
    assert (
        check_lines(sequential_log([{"client": who, "op": f, "addr": f"n{n}:2379"} for who, f, n in done])).exit_code
        == 2
    )


@pytest.mark.parametrize("granted", [False, True])
def test_words_beside_the_responses_of_a_lock_are_outcomes(granted: bool, check_lines: Command) -> None:
    done = [(0, "lock", True), (1, "lock", granted), (0, "unlock", None)]
    rows = [{"client": who, "op": f, "data": said, "result": "DONE"} for who, f, said in done]
    assert check_lines(sequential_log(rows)).exit_code == granted


def test_an_outcome_field_of_another_operation_makes_nothing_unknown(check_lines: Command) -> None:
    rows: list[dict[str, Any]] = [{"client": who, "op": "lock", "granted": True, "success": True} for who in (0, 1)]
    rows += [{"op": "unlock", "success": True, "returned": "ack"}, {"client": 2, "op": "lock", "success": None}]
    assert check_lines(sequential_log(rows)).exit_code == 1


@pytest.mark.parametrize("last", [2, 1])
def test_numbers_in_a_quoted_list_of_a_log_are_numbers(last: int, check_lines: Command) -> None:
    done = ["op=write value=1", r'op=cas value="[\"1\",\"2\"]" out=true', f"op=read value={last}"]
    text = "\n".join(f"client=0 {each} start={9 * n} end={9 * n + 5}" for n, each in enumerate(done))
    assert check_lines(text).exit_code == (last != 2)


@pytest.mark.parametrize("last", [2, 1])
def test_a_return_and_a_duration_beside_a_counter(last: int, check_lines: Command) -> None:
    done = [("write", 1), ("write", 2), ("read", last)]
    rows = [{"f": f, "v": v, "returned": 90 * n, "latency": 5, "epoch": 1 + n // 3} for n, (f, v) in enumerate(done, 1)]
    assert check_lines("\n".join(map(json.dumps, rows))).exit_code in ((0, 2) if last == 2 else (1, 2))


@pytest.mark.parametrize("last", [2, 1])
def test_an_insert_beside_reads_of_single_values_is_a_write(last: int, check_lines: Command) -> None:
    rows = [{"op": f, "value": value} for f, value in (("insert", 1), ("insert", 2), ("read", last))]
    assert check_lines(sequential_log(rows)).exit_code == (
        2 if last == 2 else 1
    )  # the second insert may have had to fail


def test_pairs_that_all_have_one_prefix(check_lines: Command) -> None:
    done = [("write", 1), ("write", 2), ("read", 1)]
    lines = (f"x.client=0 x.op={f} x.value={v} x.start={9 * n} x.end={9 * n + 5}" for n, (f, v) in enumerate(done))
    assert check_lines("\n".join(lines)).exit_code == 1


@pytest.mark.parametrize("after", [15, 10])
def test_balances_in_a_column_for_each_account(after: int, check_lines: Command) -> None:
    header = "client,op,from,to,amount,balances.a,balances.b,start,end"
    text = f"{header}\n0,read,,,,10,10,1,2\n0,transfer,a,b,5,,,3,4\n1,read,,,,5,{after},5,6"
    assert check_lines(text).exit_code == (after != 15)


@pytest.mark.parametrize(("second", "code"), [('"a\nb"', 1), ('"a', BAD_INPUT)])
def test_an_open_quotation_mark_does_not_swallow_rows(second: str, code: int, check_lines: Command) -> None:
    rows = ["client,op,value,start,end,note", "0,write,1,1,2,", f"0,write,2,3,4,{second}", '1,read,1,5,6,"c"']
    result = check_lines("\n".join(rows))
    assert result.exit_code == code
    assert code == 1 or "history:3: malformed table" in result.stderr


@pytest.mark.parametrize("last", [2, 1])
def test_numbers_in_a_map_of_a_cell_are_numbers(last: int, check_lines: Command) -> None:
    cas = '0,cas,"{""expected"":""1"",""new"":""2""}",true,3,4'
    text = f"client,op,argument,out,start,end\n0,write,1,,1,2\n{cas}\n1,read,,{last},5,6"
    assert check_lines(text).exit_code == (last != 2)


@pytest.mark.parametrize("released", ["OK", None])
@pytest.mark.parametrize("granted", [0, 1])
def test_zero_and_one_are_the_responses_of_a_lock(granted: int, released: str | None, check_lines: Command) -> None:
    done = [(0, "lock", 1), (1, "lock", granted), (0, "unlock", released), (1, "lock", 1), (1, "unlock", released)]
    assert (
        check_lines(sequential_log([{"client": who, "op": f, "v": said} for who, f, said in done])).exit_code == granted
    )


def test_an_observed_write_does_not_turn_an_error_code_into_a_success(check_lines: Command) -> None:
    rows = [{"op": "write", "value": 5, "sqlstate": "40P01"}, {"op": "read", "value": 5, "sqlstate": "00000"}]
    assert check_lines(sequential_log(rows)).exit_code == 2


def test_rows_with_written_values_may_be_the_responses(check_lines: Command) -> None:
    done = [("write", 5, "done"), ("read", None, [[5]]), ("write", 6, "done"), ("read", None, [[6]])]
    result = check_lines(sequential_log([{"op": f, "val": v, "received": said, "ok": True} for f, v, said in done]))
    assert result.exit_code == 2
    assert "--fields output=received" in result.stdout


@pytest.mark.parametrize("after", [15, 10])
def test_empty_arguments_are_not_balances(after: int, check_lines: Command) -> None:
    first, last = ({"op": "read", "args": [], "seen": {"a": a, "b": b}} for a, b in ((10, 10), (5, after)))
    transfer = {"op": "transfer", "args": [{"payer": "a", "payee": "b", "amount": 5}]}
    assert check_lines(sequential_log([first, transfer, last])).exit_code == (after != 15)


def test_null_is_the_empty_set_also_beside_inserts(check_lines: Command) -> None:
    rows: list[dict[str, Any]] = [{"op": "read"}, {"op": "insert", "value": 1}, {"op": "read", "value": [1]}]
    assert check_lines(sequential_log(rows)).exit_code == 0


@pytest.mark.parametrize("second", [False, True])
def test_the_field_of_the_inputs_may_hold_the_response_of_a_cas(second: bool, check_lines: Command) -> None:
    done: list[Done] = [(0, "write", 1, 1), (0, "cas", [1, 2], True), (1, "cas", [1, 3], second)]
    assert check_lines(events(done, value="payload")).exit_code == second


def test_a_cas_that_returns_the_new_value_is_not_an_exchange(check_lines: Command) -> None:
    """No model has such a cas, so the verdict is unknown."""
    done = [("write", 4, None), ("cas", [4, 3], 3), ("cas", [3, 3], 3), ("read", None, 3)]
    assert check_lines(sequential_log([{"op": f, "in": given, "out": said} for f, given, said in done])).exit_code == 2
