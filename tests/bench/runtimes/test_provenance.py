"""What code ran, and how two runs' codes differ."""

import importlib
import os
import subprocess
import sys
from pathlib import Path

import msgspec
import pytest

from splitbrain import Test
from splitbrain.bench.definition.user_files import hashes, named_paths
from splitbrain.bench.runtimes.provenance import Provenance, differences, provenance

RECORDED = Provenance(
    splitbrain="0.1.0", python="3.11.7", commits={"splitbrain": "a" * 40}, dependencies={"msgspec": "0.19"}
)


def provenance_with(**fields: object) -> Provenance:
    return msgspec.structs.replace(RECORDED, **fields)


def test_identical_code_has_no_differences() -> None:
    assert differences(RECORDED, provenance_with(python="3.11.9")) == ()


@pytest.mark.parametrize(
    ("current", "difference"),
    [
        (provenance_with(splitbrain="0.2.0"), "splitbrain 0.1.0, now 0.2.0"),
        (provenance_with(python="3.12.1"), "Python 3.11, now 3.12"),
        (provenance_with(commits={"splitbrain": "b" * 40}), "splitbrain at commit aaaaaaaaaa, now bbbbbbbbbb"),
        (
            provenance_with(commits={"splitbrain": "a" * 40 + "-dirty"}),
            "splitbrain at commit aaaaaaaaaa, now aaaaaaaaaa with uncommitted changes",
        ),
        (provenance_with(commits={}), "splitbrain at commit aaaaaaaaaa, now none"),
        (provenance_with(dependencies={"msgspec": "0.20"}), "msgspec 0.19, now 0.20"),
    ],
)
def test_changed_code_is_reported_as_a_difference(current: Provenance, difference: str) -> None:
    assert differences(RECORDED, current) == (difference,)


def test_uncommitted_changes_never_count_as_identical() -> None:
    dirty = provenance_with(commits={"system": "c" * 40 + "-dirty"})
    assert differences(dirty, dirty) == ("system at commit cccccccccc with uncommitted changes, which may differ",)


def test_bundled_systems_have_no_commit_of_their_own() -> None:
    importlib.import_module("splitbrain.systems.raft.system")
    assert "system" not in provenance("splitbrain.systems.raft.system", {}).commits


def test_a_module_outside_git_has_no_commit(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "loose_system.py").touch()
    monkeypatch.syspath_prepend(tmp_path)
    __import__("loose_system")
    try:
        found = provenance("loose_system", {})
    finally:
        del sys.modules["loose_system"]
    assert "system" not in found.commits
    assert found.python.startswith(f"{sys.version_info.major}.{sys.version_info.minor}.")
    assert set(found.dependencies) == {"msgspec"}


def test_a_module_under_git_has_its_commit_and_the_repository_is_not_written_to(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def git(*arguments: str) -> str:
        someone = ("-c", "user.name=someone", "-c", "user.email=someone@example.org")
        done = subprocess.run(["git", *someone, *arguments], cwd=tmp_path, capture_output=True, text=True, check=True)
        return done.stdout.strip()

    modules = ("clean_system", "changed_system")
    for module in modules:
        (tmp_path / f"{module}.py").touch()
    git("init", "-q")
    git("add", ".")
    git("commit", "-q", "-m", "both")
    os.utime(tmp_path / "clean_system.py", (1, 1))  # so that git would like to write down that it is the same
    index = (tmp_path / ".git/index").read_bytes()
    monkeypatch.syspath_prepend(tmp_path)
    commits = []
    for module in modules:
        if module == "changed_system":
            (tmp_path / "changed_system.py").write_text("changed = True")
        monkeypatch.setitem(sys.modules, module, importlib.import_module(module))
        commits.append(provenance(module, {}).commits["system"])
    assert commits == [git("rev-parse", "HEAD"), git("rev-parse", "HEAD") + "-dirty"]
    assert (tmp_path / ".git/index").read_bytes() == index


def test_own_files_are_found_through_imports_and_names(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    files = {
        "shop/__init__.py": "",
        "shop/main.py": "import json, msgspec\nfrom . import cart\nCOMMAND = ['node', 'server.js', 'data.txt']",
        "shop/cart.py": "def later():\n    from prices import VAT",
        "shop/server.js": "",
        "shop/data.txt": "",
        "shop/unused.py": "",
        "prices.py": "",
        "nodes/node.py": "import wire",
        "nodes/wire.py": "",
    }
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(text)
    monkeypatch.chdir(tmp_path)
    test = Test("maelstrom", binaries={"node": "python3 nodes/node.py"})
    test = msgspec.structs.replace(test, system="shop.main:system", rate=1)
    found = hashes(test)
    assert {*found} == {
        "shop/__init__.py",
        "shop/main.py",
        "shop/cart.py",
        "server.js",
        "prices.py",
        "node.py",
        "wire.py",
    }
    assert named_paths(test) == (str(Path("shop/main.py")), str(Path("nodes/node.py")))
    (tmp_path / "nodes/wire.py").write_text("VERSION = 2")
    assert differences(provenance_with(files=found), provenance_with(files=hashes(test))) == ("wire.py has changed",)
    assert differences(RECORDED, provenance_with(files=found)) == ()
