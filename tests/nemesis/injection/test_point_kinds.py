"""A further kind of site needs only its row."""

from splitbrain import Aim
from splitbrain.nemesis.injection.file_points import FileSiteNamer
from splitbrain.nemesis.injection.point_kinds import KINDS, SiteKind, family_at, kind_of


def test_a_site_gets_its_fault_type_only_if_that_type_is_requested(monkeypatch):
    monkeypatch.setitem(KINDS, "send", SiteKind(FileSiteNamer, "pause"))
    sites = ("send: VOTE", "write log", "sync log", "write a: b")
    assert [kind_of(site) for site in sites] == ["send", "file", "file", "file"]
    aim = Aim((), "kill", "power", 1, kinds=("send",))
    assert [family_at(site, aim) for site in sites] == ["pause", "kill", "power", "kill"]
    assert family_at("send: VOTE", Aim((), "kill", "power", 1)) is None
