"""Values whose text a parser could shorten."""

import pytest

import splitbrain
from splitbrain.histories import general_reader


@pytest.mark.parametrize("sampled_bytes", [0, general_reader.MIN_SAMPLED_BYTES])
def test_a_quoted_string_keeps_its_spaces(tmp_path, monkeypatch, sampled_bytes):
    monkeypatch.setattr(general_reader, "MIN_SAMPLED_BYTES", sampled_bytes)
    rows = ['0,append,"a ",1,2', '0, append ,"b ",3," 4"', '0,get,"a b ",5,6']
    (tmp_path / "h.csv").write_text("client,op,value,call,return\n" + "\n".join(rows) + "\n")

    history = splitbrain.load(tmp_path / "h.csv")

    assert [operation.input or operation.output for operation in history] == ["a ", "b ", "a b "]
    assert splitbrain.check(history)


def test_a_logged_transaction_may_read_a_list(tmp_path):
    (tmp_path / "h.log").write_text(
        'client=0 op=txn in=[["append",1,5]] out=[["append",1,5]] call=1 return=2\n'
        'client=0 op=txn in=[["r",1,null],["r",2,null]] out=[["r",1,[5]],["r",2,[]]] call=3 return=4\n'
    )

    assert splitbrain.load(tmp_path / "h.log")[1].output == (("r", 1, (5,)), ("r", 2, ()))
