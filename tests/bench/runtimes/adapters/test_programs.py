"""Where the programs of a database are found."""

from pathlib import Path
from typing import Any

import pytest

from splitbrain import Adapter, ContractError, Program, UsageError
from splitbrain.bench.runtimes.adapters.programs import find
from splitbrain.systems.database import programs_of


def test_package_script_outside_the_path_is_found(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """As `pip install --user` does, where the folder need not be on the PATH."""
    packages = tmp_path / "lib" / "site-packages"
    (packages / "served-1.0.dist-info").mkdir(parents=True)
    (packages / "served-1.0.dist-info" / "METADATA").write_text("Metadata-Version: 2.1\nName: served\nVersion: 1.0\n")
    (packages / "served-1.0.dist-info" / "RECORD").write_text("served/__init__.py,,\n../../bin/served-by-nobody,,\n")
    program = tmp_path / "bin" / "served-by-nobody"
    program.parent.mkdir()
    program.touch(0o755)
    monkeypatch.syspath_prepend(packages)
    needed = Program(install="pip install served", places=("scripts:served-by-nobody",))
    assert find({"served-by-nobody": needed}, {}) == {"served-by-nobody": str(program)}


@pytest.mark.parametrize("program", ["served", "tested:beside/served"])
def test_links_are_kept_since_programs_act_by_their_names(
    program: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """As Debian's redis-server is a link to redis-check-rdb."""
    folder = tmp_path / "tested" / "beside"
    folder.mkdir(parents=True)
    (tmp_path / "tested" / "__init__.py").touch()
    (folder / "served-check").touch(0o755)
    (folder / "served").symlink_to("served-check")
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setenv("PATH", str(folder))
    needed = {"served": Program(install="it")}
    assert find(needed, {}) == find(needed, {"served": program}) == {"served": str(folder / "served")}


def test_a_jar_file_need_not_be_executable(tmp_path: Path) -> None:
    for name in ("served-2.jar", "served"):
        (tmp_path / name).touch()
    needed = {"served.jar": Program(install="it")}
    assert find(needed, {"served.jar": str(tmp_path / "served-2.jar")}) == {
        "served.jar": str(tmp_path / "served-2.jar")
    }
    with pytest.raises(UsageError, match="served is not an executable"):
        find(needed, {"served.jar": str(tmp_path / "served")})


def test_a_script_next_to_the_interpreter_is_found_without_the_path(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """As `pip install patroni` puts it there. One that only starts what its package carries comes after that."""
    script = tmp_path / "bin" / "servedpy"
    script.parent.mkdir()
    script.write_text("#!/usr/bin/python3\n")
    script.chmod(0o755)
    carried = tmp_path / "carried"
    carried.touch(0o755)
    monkeypatch.setattr("sysconfig.get_path", lambda name: str(script.parent))
    for path in (str(script.parent), "/nowhere"):
        monkeypatch.setenv("PATH", path)
        assert find({"servedpy": Program(install="it")}, {}) == {"servedpy": str(script)}
        assert find({"servedpy": Program(install="it", places=(str(carried),))}, {}) == {"servedpy": str(carried)}


def database(programs: Any) -> Adapter:
    made = Adapter()
    made.programs = programs
    return made


@pytest.mark.parametrize("programs", [("sh",), ["sh"], "sh", {"sh": Program(install="apt install dash")}])
def test_programs_may_be_names_alone(programs: Any) -> None:
    assert find(programs_of(database(programs)), {}).keys() == {"sh"}


def test_missing_programs_are_reported() -> None:
    with pytest.raises(UsageError, match="nobodyd not found: install it, or pass --binary nobodyd=PATH"):
        find(programs_of(database(("nobodyd",))), {})


@pytest.mark.parametrize("programs", [{"sh": "apt install dash"}, (Program(install="it"),), 7])
def test_invalid_programs_attribute_is_rejected(programs: Any) -> None:
    with pytest.raises(ContractError, match=r"Adapter\.programs is .*: expected names, such as \('redis-server',\)"):
        programs_of(database(programs))


@pytest.mark.parametrize("choice", ["no_such_package.tools:served", "./v1:2/served", ":served"])
def test_a_missing_program_with_a_colon_is_a_usage_error(choice: str) -> None:
    with pytest.raises(UsageError, match="is not an executable"):
        find({"served": Program(install="it")}, {"served": choice})


def test_the_path_of_a_program_may_contain_a_colon(tmp_path: Path) -> None:
    program = tmp_path / "served-1.2:3"
    program.touch(0o755)
    assert find({"served": Program(install="it")}, {"served": str(program)}) == {"served": str(program)}
