"""The names of sites."""

import pytest

from splitbrain.nemesis.injection.file_points import FileSiteNamer, FileStep, is_at_sync, rank, without_numbers
from splitbrain.support.units import MILLISECOND, SECOND


def points(*steps, gap=MILLISECOND):
    sites = FileSiteNamer()
    return [sites.point(step, number * gap) for number, step in enumerate(steps)]


@pytest.mark.parametrize(
    ("path", "named"),
    [
        ("snap/0000002f-00000001.snap", "snap/#-#.snap"),
        ("10.0.0.1:9001/open-12", "#/open-#"),
        ("data/tmp.aX3bQz", "data/tmp.#"),
        ("version-2/log.10000000a", "version-#/log.#"),
        ("MANIFEST", "MANIFEST"),
    ],
)
def test_numbers_and_random_words_are_left_out(path, named):
    assert without_numbers(path) == named


def test_a_site_is_a_pair_of_steps_and_its_location_has_the_real_names():
    _, second = points(FileStep("rename", "a/tmp-39-60", "a/39-60"), FileStep("remove", "a/39-62"))
    assert second.site == "rename a/tmp-#-# to a/#-# > remove a/#-#"
    assert second.description == "after it renamed `tmp-39-60` to `39-60`, and before it removed `39-62`"
    assert (rank(second.site), is_at_sync(second.site)) == (0, False)


def test_steps_that_are_far_apart_make_no_pair():
    steps = FileStep("create", "a/b/one"), FileStep("remove", "c/d/two")
    assert points(*steps)[1].site == "> remove c/d/two"
    assert points(FileStep("create", "one"), FileStep("remove", "two"), gap=SECOND)[1].site == "> remove two"


def test_only_the_first_writes_of_a_file_are_rare():
    found = points(FileStep("create", "log"), FileStep("write", "log", is_empty=True), *[FileStep("write", "log")] * 3)
    sites = ["> create log", "create log > write1 log", "write1 log > write2 log", "write2 log > ...", "write log"]
    assert [point.site for point in found] == sites
    assert [rank(site) for site in sites] == [1, 0, 1, 1, 1]


def test_each_part_of_a_record_has_a_site():
    write, sync = FileStep("write", "log"), FileStep("sync", "log")
    found = points(write, write, sync, *[write] * 5, sync, write, gap=1000)[3:]
    parts = [f"write log (part {number})" for number in (2, 3, 4)]
    assert [point.site for point in found] == ["write log", *parts, "write log", "sync log", "write log"]
    assert found[1].description == "between two writes to `log`"


@pytest.mark.parametrize(("others", "second"), [(True, "remove old > sync > sync"), (False, "sync log")])
def test_the_syncs_after_a_removal_are_sites_for_power_failures(others, second):
    sync = FileStep("sync", "log", others_are_unsynced=others)
    sites = [point.site for point in points(FileStep("remove", "old"), sync, sync, sync)[1:]]
    assert sites == ["remove old > sync", second, "sync log"]
    assert all(map(is_at_sync, sites))
