"""Every record, field and word of a foreign file is accounted for, and a doubt that matters becomes a question."""

import json
import pickle
import re
import shlex
from pathlib import Path

import pytest

import splitbrain
from splitbrain.bench.cli.main import run
from splitbrain.bench.exit_codes import BAD_INPUT


def table(folder: Path, text: str) -> str:
    """Write operations that follow one another, given as a header and rows with blanks between them."""
    header, *rows = text.split()
    lines = (f"{row},{10 * at + 1},{10 * at + 5}" for at, row in enumerate(rows))
    (folder / "h.csv").write_text("\n".join((f"{header},start,end", *lines)))
    return str(folder / "h.csv")


TERM = "client,op,term,value 0,write,1,5 0,write,2,6 1,read,1,5"


def test_an_ambiguity_comes_with_suggested_commands(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    path = table(tmp_path, TERM)
    assert run(["check", path, "--model", "register"]) == 2
    assert capsys.readouterr().out.replace(path, "h.csv").splitlines() == [
        "INCONCLUSIVE  h.csv  It depends on what `term` is:",
        "  irrelevant → invalid   splitbrain check h.csv --model register --fields none=term",
        "  the key    → valid     splitbrain check h.csv --model register --fields key=term",
        "  Read as --fields client=client,f=op,value=value,call=start,return=end,none=term: 3 records, 3 operations",
    ]


def test_agreeing_interpretations_give_a_verdict(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["check", table(tmp_path, TERM.replace("read,1,5", "read,2,6"))]) == 0
    assert (
        "note: the file does not specify what `term` is; every interpretation gives this verdict"
        in capsys.readouterr().out
    )


def test_python_api_exposes_the_field_mapping_and_the_ambiguity(tmp_path: Path) -> None:
    history = pickle.loads(pickle.dumps(splitbrain.load(table(tmp_path, TERM))))
    assert history.reading.fields["none"] == ("term",)
    assert "the key → valid: fields='key=term'" in splitbrain.check(history).reason
    assert "may need --fields key=term" in history.filter(f="read").warnings[0]
    path = table(tmp_path, "op,value read,void write,1")
    assert splitbrain.check(splitbrain.load(path, answers={"void": "null"}))
    with pytest.raises(splitbrain.UsageError, match="invalid response mapping"):
        splitbrain.load(path, answers="void=perhaps")


@pytest.mark.parametrize(
    ("text", "valid", "invalid"),
    [
        ("op,value,status write,1,ok write,2,zork read,1,ok", "zork=fail", "zork=ok"),
        ("op,value,error write,1, write,2,zork read,2,", "zork=info", "zork=fail"),
        ("op,value,final write,1,aye write,2,nay read,1,aye", "outcome=final", "none=final"),
        ("op,value,error enq,1, enq,2, deq,,connection_refused deq,2,", "refused=info", "refused=fail"),
        ("op,value,error enq,1, enq,2, deq,,zork deq,2,", "zork=info", "zork=fail"),
        ("op,value,ok,timed_out put,1,false,false get,1,true,false", "false=info", "false=fail"),
        ("op,value,error put,1,rolled_back_with_an_error get,1,", "error=info", "error=fail"),
        ("op,arg,out put,1, get,,x1x get,,x2x get,,x3x get,,x4x get,,x5x", "<all>=info", "<all>=value"),
        ("op,value read,0 write,1", "0=null", "0=value"),
        ("op,zork inc,1 decr,0 inc,0", "none=zork", "output=zork"),
        ("op,value,zork write,1,aye write,2,nay read,1,aye", "outcome=zork", "none=zork"),
        ("op,value,zork write,1,0 write,2,14 read,1,0", "error=zork", "none=zork"),
        ("op,value,status,error write,1,failed,timeout read,1,ok,", "failed=info", "failed=fail"),
        ("op,value,status,zork put,1,ok,true put,2,ok,false get,1,ok,", "outcome=zork", "none=zork"),
        ("op,arg,result add,3,0 add,2,0 read,0,5", "add:0=null", "add:0=value"),
        ("client,op,ret 1,trylock,0 2,trylock,16", "16=fail", "16=value"),
        ("op,value,status put,2,ConditionException get,2,ok", "Exception=info", "Exception=fail"),
        ("op,value read,zork write,1", "zork=null", "zork=value"),
        ("op,value read,-1 write,1", "-1=null", "-1=value"),
        ("op,value,ok put,1,true get,,false", "false=info", "false=absent"),
        ("op,zork,result inc,5, read,,5", "input=zork", "none=zork"),
        ("op,value inc,1 inc,2 read,2", "output=value", "value=value"),
        ("op,result inc,0 inc,1 read,2", "inc=fetch-add", "inc=inc"),
        ("op,arg,result put,5, put,6,5 put,7,5", "put=put", "put=exchange"),
        ("op,value push,1 push,2 pop,1", "pop=dequeue", "pop=pop"),
        ("op,lock,node acquire,a,n1 release,a,n2", "none=node", "client=node"),
        ("op,value,a,b,result write,1,,, write,2,,, cas,,2,1,true", "expected=a,new=b", "expected=b,new=a"),
        ("op,key,zork,value write,k,a,1 write,k,b,2 read,k,a,1 read,k,b,2", "key=zork+key", "none=zork"),
        ('op,value,status,zork write,1,ok, cas,"[1,2]",ok,false read,2,ok,', "none=zork", "output=zork"),
    ],
)
def test_suggested_commands_give_their_announced_verdicts(
    text: str, valid: str, invalid: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    def answers(words: list[str]) -> list[tuple[str, str]]:
        """The offered verdicts and commands. A further question gets its first answer."""
        assert run(words) == 2
        offered = re.findall(r"→ (\w+) +splitbrain (.*)", capsys.readouterr().out)
        return [answers(shlex.split(line))[0] if said == "ambiguous" else (said, line) for said, line in offered]

    lines = answers(["check", table(tmp_path, text)])
    for code, (grade, option) in enumerate((("valid", valid), ("invalid", invalid))):
        grades = ("valid", "inconclusive") if grade == "valid" else ("invalid",)  # A reading may leave only writes.
        [command] = [command for said, command in lines if said in grades and option in command]
        expected = (2, "vacuous") if ("inconclusive", command) in lines else (code, grade)
        assert (run([*shlex.split(command), "--json"]), json.loads(capsys.readouterr().out)["grade"]) == expected


@pytest.mark.parametrize(
    ("text", "options", "right", "wrong"),
    [
        ("op,value,status write,1,ok write,2,ok read,{},zork", "", 2, 1),
        ("op,arg,result append,ab,2 append,c,3 get,,{}", "", "abc", "ab"),
        ("op,value,result,trace write,pending,,1 write,done,,2 read,,{},3", "", "done", "pending"),
        ("op,value,status put,1,failed:timeout get,{},ok", "", 1, 2),
        ("op,message send,a1 send,a2 receive,{}", "", "a1", "a2"),
        ("op,result get, incr,1 get,{}", "", 1, ""),
        ("op,value read,{} write,full", "--model 'register:\"empty\"'", "empty", "full"),
        ("op,value read,0 write,1 read,{}", "--answers 0=null", 1, 0),
        ("op,arg,result get,,0 fetch_add,4,0 get,,{}", "", 4, 0),
        ("op,request_item,response_item offer,1, offer,2, poll,,{}", "", 1, 2),
        ("client,op,payload 1,lock,true 2,lock,{}", "", "false", "true"),
        ('op,args,result Put,"[""a"",1]", Put,"[""b"",2]", Take,"[""b""]",{}', "", 2, 1),
        ('op,input,output put,5, cas,"[""5"",""2""]",true get,,{}', "", 2, 5),
        ("op,val,compare,value put,1,, cas,CONFLICT,2,3 cas,OK,1,4 get,{},,", "", 4, 3),
        ("op,val,result get,0,0 get,0,0 put,7,0 get,0,{}", "", 7, 0),
        ("op,value,old,new,status write,1,,,ok cas,,{},3,mismatch", "", 2, 1),
        ('op,input,output write,1, compare-exchange,"[1,2]",true read,,{}', "", 2, 1),
        ("client,op,payload 1,lock,granted 2,lock,{}", "", "busy", "granted"),
        ("op,request.msg,response.msg enq,1, enq,2, deq,,{}", "", 1, 2),
        ('op,args,out read,[],"[5,5]" transfer,"[{{""from"":0,""to"":1,""amount"":2}}]", read,[],"[3,{}]"', "", 7, 5),
        ("op,value,received write,1,1001 write,2,1002 read,{},1003", "", 2, 1),
        ("op,arg,result append,ab, append,c, get,,b'{}'", "", "abc", "ab"),
        ("op,arg,result put,1, put,2, get,,Optional[2] get,,Optional[{}]", "", 2, 1),
        ("op,arg,result get,,[] put,1, put,2, get,,[[2]] get,,[[2]] get,,[{}]", "", [2], ""),
        ("op,value,sqlstate put,1,00000 put,2,08007 put,3,00000 get,{},00000", "--answers 08007=fail", 3, 2),
        ("op,value,grpc_code put,1,0 put,2,9 get,{},0", "--answers 9=fail", 1, ""),
        ('op,value,swapped put,1, cas,"[1,2]",{} get,2,', "", 1, 0),
        ('op,input,zork read,~,"[5,5]" transfer,"[0,1,2]",true read,~,"[3,{}]"', "", 7, 5),
        ("op,value save,1 save,2 current,{}", "", 2, 1),
        ("op,item_key,value put,a,1 put,b,2 get,b,2 get,a,{}", "--fields key=item_key", 1, ""),
        ("op,value,result write,40, incr,,41 getset,7,{}", "", 41, 40),
        ("op,old,new,result write,,5, cas,5,6,5 cas,5,7,{}", "", 6, 5),
        ("op,value push,1 push,2 peek,2 pop,{}", "--model stack", 2, 1),
        ("op,value push,1 push,2 pop,{}", "--model queue", 1, 2),
        ("op,value enqueue,10 enqueue,9 enqueue,11 dequeue,{}", "--model priority-queue", 9, 10),
        ("op,value push,10 push,11 push,9 pop,{}", "--model priority-queue:max", 11, 9),
        ('op,value transfer,"[0,1,5]" read,"[-5,{}]"', "--model bank:0,overdraft", 5, 4),
        ('op,value read,"[0,0]" transfer,"[0,1,5]" read,"[-5,{}]"', "--model bank:overdraft", 5, 4),
        ('op,value transfer,"[0,1,5]" read,"[2,{}]"', """--model 'bank:{"0":7,"1":1}'""", 6, 5),
        ("op,key,value read,x,5 delete,x, read,z, read,x,{}", """--model 'register:{"x":5}'""", "", 5),
    ],
)
def test_valid_and_invalid_tables_get_their_exit_codes(
    text: str, options: str, right: object, wrong: object, tmp_path: Path
) -> None:
    for code, last in enumerate((right, wrong)):
        assert run(["check", table(tmp_path, text.format(last)), *shlex.split(options)]) == code


def test_completions_may_name_the_operation_in_another_place(tmp_path: Path) -> None:
    events: list[dict[str, object]] = [
        {"type": "begin", "request": {"op": "put", "value": 1}},
        {"type": "end", "op": "put"},
    ]
    (tmp_path / "history").write_text("\n".join(json.dumps({"client": 0, **each}) for each in events))
    assert [(each.f, each.input, each.outcome) for each in splitbrain.load(tmp_path / "history")] == [("put", 1, "ok")]


@pytest.mark.parametrize(
    "text",
    [
        "a.client,a.op,a.value,a.start,a.end\n0,put,x;y;,1,2\n1,get,x;y;,3,4",
        "client=0 op=put value=x;y; start=1 end=2\nclient=1 op=get value=x;y; start=3 end=4",
        '{"op": "put", "in": "x;y;", "start": {"nanos": 1, "seconds": 0}, "end": {"nanos": 2, "seconds": 0}}\n'
        '{"op": "get", "out": {"type": "Buffer", "data": [120, 59, 121, 59]}, "start": 3, "end": 4}',
        "\n".join(
            json.dumps({"client": time // 3, "type": kind, "op": f, "value": "x;y;", "time": [0, time]})
            for time, kind, f in ((3, "start", "get"), (4, "end", "get"), (1, "start", "put"), (2, "end", "put"))
        ),
    ],
)
def test_values_and_times_are_parsed_without_loss(text: str, tmp_path: Path) -> None:
    (tmp_path / "history").write_text(text)
    put, get = splitbrain.load(tmp_path / "history")
    assert (put.input, get.output, put.invoked, get.completed) == ("x;y;", "x;y;", 1, 4)


def test_balances_may_be_rows_of_a_query(tmp_path: Path) -> None:
    for code, last in enumerate((7, 5)):
        reads = [[{"id": 0, "balance": a}, {"balance": b, "id": 1}] for a, b in ((5, 5), (3, last))]
        steps = ("read", reads[0]), ("transfer", [0, 1, 2]), ("read", reads[1])
        records = [{"op": f, "value": value, "start": 2 * n, "end": 2 * n + 1} for n, (f, value) in enumerate(steps)]
        assert splitbrain.check(splitbrain.History.from_records(records)).validity == ("valid", "invalid")[code]


def test_a_vague_name_beside_a_read_is_not_a_read(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["check", table(tmp_path, "op,value write,1 snapshot, read,1")]) == 2
    assert "--f snapshot=NAME" in capsys.readouterr().out


@pytest.mark.parametrize(
    ("names", "extra", "times"),
    [
        ("timestamp took", {"request": (1, 2, 3)}, ("timestamp", "took")),
        ("before took", {"citizen": (0, 1, 2), "schema": (3, 3, 3)}, ("before", "took")),
        ("before took", {}, ("before", "took")),
        ("submitted resolved", {"response": (None, None, 7000)}, ("submitted", "resolved")),
    ],
)
def test_numbers_that_are_not_times(
    names: str, extra: dict[str, tuple[int, ...]], times: tuple[str, str], tmp_path: Path
) -> None:
    first, second = names.split()
    rows = [
        {"client": 0, "op": f, "arg": given, first: 100 * at + 50, second: 60 if second == "took" else 100 * at + 110}
        | {name: values[at] for name, values in extra.items()}
        for at, (f, given) in enumerate((("write", 1), ("write", 7000), ("read", None)))
    ]
    (tmp_path / "history").write_text("\n".join(map(json.dumps, rows)))
    reading = splitbrain.load(tmp_path / "history").reading
    fields = reading.fields if reading else {}
    assert (*fields["call"], *fields.get("return", ()), *fields.get("duration", ())) == times


STALE = [
    {"client": 0, "op": f, "value": value, "start": 9 * at, "end": 9 * at + 5}
    for at, (f, value) in enumerate((("write", 1), ("write", 2), ("read", 1)))
]
PAIRS = [" ".join(f"{name}={value}" for name, value in each.items()) for each in STALE]


@pytest.mark.parametrize(
    "text",
    [
        f"WARN gave up on {json.dumps(STALE)}",
        f"level=warn n=3 history={json.dumps(STALE)}",
        f"level=warn n=3 msg={json.dumps(json.dumps(STALE))}",
        f"INFO {json.dumps({'seed': 1, 'history': STALE})}",
        f"AssertionError: {STALE}",
        f"INFO {STALE[0]}\nINFO {STALE[1]} {STALE[2]}",
        "failed: " + "; ".join(PAIRS),
        "failed: " + ", ".join(f"Op({each.replace(' ', ', ')})" for each in PAIRS),
        json.dumps({"level": "warn", "time": 5, "text": f"history: {json.dumps(STALE)}"}),
        "\n".join(json.dumps({"Action": "output", "Test": "T", "Output": f"a.go:1: {each}\n"}) for each in PAIRS),
        "\n".join(json.dumps({"batch": 1, "done": each}) for each in ([], STALE[:2], STALE[2:])),
        f"I saw this:\n\n```json\n{json.dumps(STALE, indent=1)}\n```\nIs it a bug?",
        f"the test failed:\n{json.dumps(STALE, indent=1)}\ndone",
        "".join(map(json.dumps, STALE)),
        "\n# partition started\n".join(map(json.dumps, STALE)),
        "ops:\n  # a comment\n" + "\n".join(f"  - {each}".replace("'", "") for each in STALE),
        "\n".join(f"INFO done {json.dumps(each, indent=1)}" for each in STALE),
        json.dumps(dict(enumerate(STALE))),
        json.dumps({"setup": {"ops": [{"a": 1}]}, "ops": STALE}),
    ],
)
def test_no_record_is_lost(text: str, tmp_path: Path) -> None:
    (tmp_path / "history").write_text(text)
    assert len(splitbrain.load(tmp_path / "history")) == 3
    assert splitbrain.check(tmp_path / "history").validity == "invalid"


@pytest.mark.parametrize(
    ("write", "read", "options"),
    [
        ("put object", "get object", []),
        ("get and set", "get", []),
        ("write\tmore", "read", ["--f", "write\tmore=write"]),
    ],
)
def test_a_name_of_several_words_is_not_a_call(write: str, read: str, options: list[str], tmp_path: Path) -> None:
    for code, last in enumerate((2, 1)):
        rows = [f"0,{write},1,,0,5", f"0,{write},2,{'1' * ('set' in write)},10,15", f"1,{read},,{last},20,25"]
        (tmp_path / "h.csv").write_text("\n".join(["client,op,input,output,start,end", *rows]))
        assert run(["check", str(tmp_path / "h.csv"), *options]) == code


@pytest.mark.slow
def test_a_rare_word_late_in_a_long_file_is_noticed(tmp_path: Path) -> None:
    rows = " ".join(f"write,{value}, read,{value}," for value in range(1, 700))
    verdict = splitbrain.check(table(tmp_path, f"op,value,zork {rows} write,900,dropped read,699,"))
    assert verdict.reason.startswith("It depends on what `zork` is")


@pytest.mark.slow
def test_too_many_interpretations_do_not_pass(tmp_path: Path) -> None:
    rows = " ".join(f"write,{value},{word}" for value, word in enumerate(("aa", "bb", "cc", "dd", "ee", "ok")))
    assert "too many interpretations" in splitbrain.check(table(tmp_path, f"op,value,status {rows}")).reason


def test_conditions_and_batches_are_not_checked_as_plain_operations(tmp_path: Path) -> None:
    path = table(tmp_path, "op,expected,value put,,a put,z,b get,,b")
    assert (run(["check", path]), run(["check", path, "--fields", "none=expected"])) == (BAD_INPUT, 0)
    assert run(["check", table(tmp_path, "op,value enqueue,1 dequeue,[1]")]) == 2


@pytest.mark.parametrize(("field", "word"), [("mode", "shared"), ("access", "READ"), ("shared", "true")])
def test_shared_locks_are_not_checked_as_a_mutex(field: str, word: str, tmp_path: Path) -> None:
    path = table(tmp_path, f"client,op,key,{field} 1,lock,a,{word} 2,lock,a,{word}")
    assert run(["check", path]) == BAD_INPUT
    assert run(["check", path, "--fields", f"none={field}"]) == 1


def test_the_field_mapping_for_object_steps_can_be_passed_back(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    write = {"session": 1, "start": 1, "end": 2, "ops": [{"t": "w", "k": "a", "v": 1}]}
    read = {"session": 2, "start": 3, "end": 4, "ops": [{"t": "r", "k": "a", "v": None}]}
    (path := tmp_path / "h.json").write_text(json.dumps([write, read]))
    assert run(["check", str(path)]) == 1
    printed = capsys.readouterr().out
    (options,) = re.findall("Read as (.*): 2 records", printed)
    assert run(["check", str(path), *shlex.split(options)]) == 1
    assert capsys.readouterr().out == printed


@pytest.mark.slow
def test_a_suggested_command_resolves_only_the_ambiguity_shown(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """The recorder omits `cas_applied: false`, and the value of the rejected cas is read."""
    records = [
        {"kind": "PUT", "input_val": "a"},
        {"kind": "CAS", "input_val": "b", "expected_val": "a", "cas_applied": True},
        {"kind": "CAS", "input_val": "c", "expected_val": "b"},
        {"kind": "GET", "output_val": "c"},
    ]
    timed = ({"client": 1, "key": "x", **each, "start": 10 * n, "end": 10 * n + 5} for n, each in enumerate(records, 1))
    (tmp_path / "h.jsonl").write_text("\n".join(map(json.dumps, timed)))

    def check(options: str) -> dict:
        run(["check", str(tmp_path / "h.jsonl"), "--json", *shlex.split(options)])
        return json.loads(capsys.readouterr().out)

    offered = {each["options"]: each for each in check("")["depends_on"] if each["options"]}
    for options, promised in offered.items():
        result = check(options)
        assert (result["verdict"], bool(result["depends_on"])) == (promised["grade"], bool(promised["next_question"]))
    assert offered["--fields swapped=cas_applied"]["next_question"]
    assert "invalid" in {each["grade"] for each in check("--fields swapped=cas_applied")["depends_on"]}
