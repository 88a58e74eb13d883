"""What a site says about the other servers."""

from pathlib import Path

from splitbrain import Site
from splitbrain.systems.database import dial

ADDRESSES = {"n1": "198.18.0.1", "n2": "198.18.0.2", "n3": "198.18.0.3"}


def test_each_server_has_its_own_directory_from_any_site() -> None:
    site = Site("n2", ADDRESSES, Path("/nodes/n2"), {}, {}, dial, 1.0)
    assert [each.directory for each in site.servers()] == [Path("/nodes", name) for name in ADDRESSES]
    assert [each.directory.name for each in site.others] == ["n1", "n3"]


def test_the_sites_of_a_running_cluster_share_the_directory_of_its_file() -> None:
    site = Site("n1", ADDRESSES, Path("/project"), {}, {}, dial, 1.0)
    assert {each.directory for each in site.servers()} == {Path("/project")}
