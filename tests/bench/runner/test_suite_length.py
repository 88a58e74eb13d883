"""Errors while a test suite's length is measured."""

from unittest.mock import Mock

import pytest

from splitbrain import Test
from splitbrain.bench.pipeline.preparation import prepare
from splitbrain.bench.runner.runner import Runner
from splitbrain.bench.runner.suite_length import suite_length
from splitbrain.errors import BenchError


@pytest.mark.parametrize("error", [BenchError("the tracer exited"), KeyboardInterrupt()])
def test_an_error_is_distinguished_from_ctrl_c(error: BaseException, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(Runner, "next", Mock(side_effect=error))
    with pytest.raises((BenchError, KeyboardInterrupt)) as raised:
        suite_length(Test("raft", faults="none"), prepare)
    assert raised.type is type(error)
    assert str(error) in str(raised.value)
