"""A shim that cannot be built is reported in one line."""

import pytest
from kv_project import needs_compiler

from splitbrain import UsageError
from splitbrain.bench.runtimes.processes.shims.library import _compile


@needs_compiler
def test_a_link_error_is_a_usage_error(tmp_path):
    source = tmp_path / "shim.c"
    source.write_text('extern int x __attribute__((visibility("hidden"))); int f(void) { return x; }')
    with pytest.raises(UsageError, match="cannot compile"):
        _compile(source, tmp_path / "shim.so")
