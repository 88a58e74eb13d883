"""A test whose third-party file is missing skips only in a plain clone."""

import pytest
import third_party_data


@pytest.mark.parametrize(("has_shared", "outcome"), [(True, pytest.fail.Exception), (False, pytest.skip.Exception)])
def test_a_missing_file_fails_beside_the_shared_folder(has_shared, outcome, tmp_path, monkeypatch):
    monkeypatch.setattr(third_party_data, "SHARED", tmp_path if has_shared else tmp_path / "absent")
    with pytest.raises((pytest.fail.Exception, pytest.skip.Exception)) as raised:
        third_party_data.require(tmp_path / "server.c")
    assert raised.type is outcome
