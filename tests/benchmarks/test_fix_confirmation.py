"""The edits of the benchmark still fit their systems, and `replay` tells them from a real fix."""

import pytest
from click.testing import CliRunner
from fix_confirmation import load_bugs, main
from msgspec.structs import replace


@pytest.mark.slow
def test_each_edit_fits_its_system(tmp_path):
    edits = [(bug, edit) for bug in load_bugs().values() for edit in (*bug.harmless, bug.fix)]
    assert len(edits) == 40
    for bug, edit in edits:
        replace(bug, build="").write_project(tmp_path / "project", edit)
        assert edit.new in (tmp_path / "project" / edit.file).read_text()


@pytest.mark.slow
@pytest.mark.long
def test_only_the_real_fix_is_confirmed():
    result = CliRunner().invoke(main, ["swept-sessions"], catch_exceptions=False)
    outcomes = [line.split(" | ")[2] for line in result.output.splitlines() if line.startswith("| swept-sessions")]
    assert outcomes == ["same-failure", "same-failure", "same-failure", "failure-gone"]
