"""The control file of a shim."""

from pathlib import Path

from splitbrain.bench.runtimes.processes.shims.shared_memory import WORD, Page


def test_a_page_replaces_a_symbolic_link_and_keeps_its_target(tmp_path: Path) -> None:
    target, link = tmp_path / "target", tmp_path / "link"
    target.write_text("data")
    link.symlink_to(target)
    Page(link, WORD).close()
    assert target.read_text() == "data"
    assert link.read_bytes() == bytes(WORD)
