"""Tables keep their cells apart and lose no row, YAML is read as libraries write it, and workbooks get advice."""

import csv
import io
from zipfile import ZipFile

import pytest
import yaml

from splitbrain import HistoryError, check, load
from splitbrain.bench.cli.main import run
from splitbrain.bench.exit_codes import BAD_INPUT


def saved(folder, text):
    (folder / "h").write_text(text, newline="")
    return folder / "h"


def table(folder, *rows, header=("client", "op", "key", "value")):
    text = io.StringIO()
    csv.writer(text).writerows(
        [(*header, "start", "end"), *((*row, 9 * n + 1, 9 * n + 5) for n, row in enumerate(rows))]
    )
    return saved(folder, text.getvalue())


ALIKE = [("1.1", "1.10"), ("NA", "None"), ("nan", "null"), ("0.50", "0.5"), ("a│", "a|"), ("a\x0c1", "a\x0c2")]


@pytest.mark.parametrize(("one", "other"), ALIKE)
def test_cells_that_are_spelled_differently_stay_apart(one, other, tmp_path):
    assert check(table(tmp_path, (1, "write", one, 1), (2, "write", other, 2), (1, "read", one, 1)))
    values = table(tmp_path, (1, "write", "x", one), (2, "write", "x", other), (1, "read", "x", one))
    assert check(values).validity == "invalid"


@pytest.mark.parametrize(
    "rows",
    [
        [(1, "write", "x", "1.1"), (1, "read", "x", "1.10")],
        [(1, "write", "x", "EU"), (1, "write", "x", "NA"), (1, "read", "x", "None")],
        [(1, "write", "x", "EU"), (1, "write", "x", "NA"), (1, "read", "x", "")],
        [(1, "write", "1.1", 1), (1, "read", "1.10", "")],
        [(1, "write", "1", 1), (2, "write", "1.0", 2), (1, "read", "1", 1)],
    ],
)
def test_possibly_equal_spellings_are_ambiguous(rows, tmp_path):
    assert check(table(tmp_path, *rows)).reason.startswith("It depends on what")


def test_pairs_in_a_log_stay_apart_too(tmp_path):
    rows = enumerate((("write", "1.1", 1), ("write", "1.10", 2), ("read", "1.1", 1)))
    lines = (f"op={f} key={key} value={value} start={9 * n + 1} end={9 * n + 5}\n" for n, (f, key, value) in rows)
    assert check(saved(tmp_path, "".join(lines)))


def test_pandas_floats_and_null_synonyms_are_unambiguous(tmp_path):
    rows = (1, "read", "x", "None"), (1, "read", "x", ""), (1, "write", "x", "1"), (1, "read", "x", "1.0")
    assert check(table(tmp_path, *rows))


@pytest.mark.parametrize("value", ["a\u2028b", "a\x85b", "a\nb", "a" * 300_000], ids=lambda value: ascii(value[:3]))
def test_unusual_cell_values_are_preserved(value, tmp_path):
    assert load(table(tmp_path, (1, "write", "x", value), (1, "read", "x", value))).operations[1].output == value


def test_a_short_row_is_read_and_a_comment_is_counted(tmp_path):
    history = load(saved(tmp_path, "client,op,value,start,end,note\n#1,write,1,1,2,\n# ok, so far\n#2,read,1,3,4\n"))
    assert len(history) == 2
    assert history.warnings == ("lines that are not operations were ignored: 1, the first is 3",)


@pytest.mark.parametrize("name", ["value", ""])
def test_no_column_is_hidden(name, tmp_path):
    path = table(tmp_path, (1, "write", 1, "nx"), (1, "read", 1, ""), header=("client", "op", "value", name))
    assert check(path).reason.startswith("It depends on what `column 4` is")


STALE = [
    {"args": ["NA", "None"], "client": 0, "op": "write", "start": 1, "end": 2, "note": "two\nlines " * 20},
    {"args": ["NA", "1.10"], "client": 0, "op": "write", "start": 3, "end": 4, "note": "a: *b"},
    {"args": ["NA"], "client": 1, "op": "read", "result": "None", "start": 5, "end": 6, "note": "c"},
]


@pytest.mark.parametrize("around", [None, {"config": {"nodes": ["a", "b"], "why": "long " * 30}}])
@pytest.mark.parametrize(
    "style",
    [
        {},
        {"indent": 4},
        {"default_flow_style": None},
        {"default_flow_style": True},
        {"explicit_start": True, "explicit_end": True, "version": (1, 1)},
        {"line_break": "\r\n", "width": 20},
    ],
    ids=str,
)
def test_pyyaml_output_is_parsed(around, style, tmp_path):
    history = load(saved(tmp_path, yaml.safe_dump(around | {"history": STALE} if around else STALE, **style)))
    assert [(each.key, each.input, each.output) for each in history] == [
        ("NA", "None", None),
        ("NA", "1.10", None),
        ("NA", None, "None"),
    ]


def test_a_document_for_each_operation(tmp_path):
    assert check(saved(tmp_path, yaml.safe_dump_all(STALE))).validity == "invalid"


def test_python_reprs_are_not_parsed_as_yaml(tmp_path):
    printed = repr([{"client": 0, "op": "read", "value": None, "start": 1, "end": 2}])
    assert not load(saved(tmp_path, printed)).reading.answers


def test_aliases_in_brackets_are_refused_too(tmp_path):
    with pytest.raises(HistoryError, match="YAML aliases are not supported"):
        load(saved(tmp_path, yaml.safe_dump(STALE * 2, default_flow_style=True)))


def test_yaml_without_libyaml(tmp_path, monkeypatch):
    monkeypatch.delattr(yaml, "CSafeLoader", raising=False)
    assert check(saved(tmp_path, yaml.safe_dump(STALE))).validity == "invalid"


@pytest.mark.parametrize(
    ("end", "why"),
    [
        (
            "".join(f"  a{n + 1}: &a{n + 1} [{f'*a{n},' * 9}]\n" for n in range(30)),
            "h:4: YAML aliases are not supported",
        ),
        ("  b: " + "[" * 200 + "]" * 200, "h:4: nested deeper than 100"),
        ("  b: c: d\n", "h:4: not YAML"),
        ("- 5\n", "5, in the list of operations, is not a map"),
    ],
    ids=["aliases", "nesting", "damage", "no map"],
)
def test_yaml_that_is_refused(end, why, tmp_path):
    with pytest.raises(HistoryError, match=why):
        load(saved(tmp_path, f"- client: 0\n  op: write\n  a0: &a0 [1]\n{end}"))


@pytest.mark.parametrize(
    "sheets", [["xl/workbook.xml", "xl/worksheets/sheet1.xml"], ["mimetype", "META-INF/manifest.xml"]]
)
def test_a_workbook_gets_advice(sheets, tmp_path, capsys):
    with ZipFile(tmp_path / "book", "w") as book:
        for name in sheets:
            book.writestr(name, "application/vnd.oasis.opendocument.spreadsheet" if name == "mimetype" else "<a b=1/>")
    assert run(["check", str(tmp_path / "book")]) == BAD_INPUT
    assert "save the history sheet as CSV" in capsys.readouterr().err
    table(tmp_path, (1, "write", "x", 1), (1, "read", "x", 1))
    assert run(["check", str(tmp_path)]) == 0
