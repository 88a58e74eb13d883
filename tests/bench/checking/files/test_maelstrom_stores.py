"""`splitbrain check` judges a store of Maelstrom by the rules of its workload, whichever file has the history."""

import shutil
from pathlib import Path

import pytest
from cli_runner import Command

from splitbrain.bench.exit_codes import INVALID

pytestmark = pytest.mark.usefixtures("in_tmp_path")

BODY = '{:type "echo_ok", :echo %s, :in_reply_to 1}'
SET = [(0, "add", 1, 1), (1, "read", "nil", "[]"), (1, "add", 2, 2), (0, "read", "nil", "[1 2]")]
SUM = [(0, "add", 3, 3), (1, "read", "nil", 0), (1, "add", 4, 4), (0, "read", "nil", 7)]
SENT = [(0, "send", '[[:send "k" 5]]', '[[:send "k" [0 5]]]'), (1, "assign", '["k" "l"]', '["k" "l"]')]
WORKLOADS = {
    "echo": ([], (0, "echo", '"hi"'), BODY % '"hi"', [BODY % '"ho"', '{:type "echo_ok"}', "nil"]),
    "unique-ids": ([(1, "generate", "nil", '["n1" 1]')], (0, "generate", "nil"), '["n0" 1]', ['["n1" 1]']),
    "broadcast": (
        [(by, f.replace("add", "broadcast"), *rest) for by, f, *rest in SET],
        (1, "read", "nil"),
        "[2 1]",
        ["[2]", "[1 2 3]", '["1" "2"]', "nil"],
    ),
    "g-set": (SET, (1, "read", "nil"), "[2 1 2]", ["[1]", "[1 2 9]"]),
    "g-counter": (SUM, (1, "read", "nil"), 7, [4, 8, "nil"]),
    "pn-counter": ([(2, "add", -5, None), *SUM], (1, "read", "nil"), 2, [4, 1]),
    "lin-kv": (
        [(0, "write", "[0 4]", "[0 4]"), (0, "cas", "[0 [4 5]]", "[0 [4 5]]")],
        (1, "read", "[0 nil]"),
        "[0 5]",
        ["[0 4]", '[0 "5"]', '[0 "timeout"]', "[0 [5]]"],
    ),
    "kafka": (SENT, (1, "poll", "[[:poll]]"), '[[:poll {"k" [[0 5]]}]]', ['[[:poll {"k" [[0 6]]}]]']),
    "txn-list-append": (
        [(0, "txn", "[[:append 1 1]]", "[[:append 1 1]]")],
        (1, "txn", "[[:r 1 nil]]"),
        "[[:r 1 [1]]]",
        ["[[:r 1 nil]]", "[[:r 1 [1 9]]]"],
    ),
    "txn-rw-register": (
        [(0, "txn", "[[:w 1 1]]", "[[:w 1 1]]")],
        (1, "txn", "[[:r 1 nil]]"),
        "[[:r 1 1]]",
        ["[[:r 1 nil]]", "[[:r 1 9]]"],
    ),
}
"""The first operations, the last request, its right answer, and wrong ones. An answer of None is a timeout."""
FILES = ("history.edn", "history.txt", "jepsen.log")


def store(workload: str, answer: object, options: str = ":consistency-models [:strict-serializable]") -> Path:
    first, last, *_ = WORKLOADS[workload]
    events = []
    for by, f, asked, answered in (*first, (*last, answer)):
        events += [(by, "invoke", f, asked), (by, "info", f, asked) if answered is None else (by, "ok", f, answered)]
    folder = Path("store", workload, "20300101T000000.000Z")
    folder.mkdir(parents=True, exist_ok=True)
    maps = (f"{{:type :{kind}, :process {by}, :f :{f}, :value {value}}}\n" for by, kind, f, value in events)
    lines = [f"{by}\t:{kind}\t:{f}\t{value}\n" for by, kind, f, value in events]
    head = f"jepsen.core: Running test:\n{{:args []\n :log-net-send false\n :workload :{workload}\n {options}}}\n\n"
    (folder / "history.edn").write_text("".join(maps))
    (folder / "history.txt").write_text("".join(lines))
    logged = "".join(f"INFO jepsen.util: {line}" for line in lines)
    (folder / "jepsen.log").write_text(f"{head}{logged}INFO jepsen.core: Run complete, writing\n")
    return folder


@pytest.mark.parametrize("workload", WORKLOADS)
def test_each_file_of_a_store_has_the_verdict_of_its_workload(workload: str, cli: Command) -> None:
    *_, right, wrong = WORKLOADS[workload]
    for answer, code in ((right, 0), *((each, 1) for each in wrong)):
        folder = store(workload, answer)
        assert [cli("check", folder).exit_code, *(cli("check", folder / name).exit_code for name in FILES)] == [
            code
        ] * 4, answer


@pytest.mark.parametrize("workload", WORKLOADS)
def test_the_workload_can_be_named_for_a_file_outside_a_store(workload: str, cli: Command) -> None:
    *_, right, wrong = WORKLOADS[workload]
    for answer, code in ((right, 0), (wrong[0], 1)):
        shutil.copy(store(workload, answer) / "history.txt", "copy.txt")
        assert cli("check", "copy.txt", "--workload", workload).exit_code == code


def test_a_store_without_its_log_is_known_by_its_path_or_its_results(cli: Command) -> None:
    folder = store("g-counter", 7)
    (folder / "jepsen.log").unlink()
    Path("store/latest").symlink_to(folder.relative_to("store"))
    assert cli("check", "store/latest").exit_code == 0
    copy = Path(shutil.copytree(folder, "copy"))
    assert cli("check", copy).exit_code == 1
    (copy / "results.edn").write_text("{:net {:valid? true},\n :workload {:valid? true, :final-reads (7 7)}}")
    assert cli("check", copy).exit_code == 0


def test_a_store_in_an_archive_keeps_its_workload(cli: Command) -> None:
    store("g-counter", 7)
    assert cli("check", shutil.make_archive("packed", "zip", ".", "store")).exit_code == 0


def test_transactions_are_checked_at_the_levels_that_the_store_names(cli: Command) -> None:
    def stale(models: str) -> Path:
        return store("txn-rw-register", "[[:r 1 nil]]", f":consistency-models {models}")

    assert cli("check", stale("(:read-committed)")).exit_code == 0
    assert cli("check", stale("(:read-committed)"), "--level", "strict-serializable").exit_code == 1
    assert cli("check", stale("[:serializable\n  :strong-snapshot-isolation]")).exit_code == 1
    result = cli("check", stale("[:cursor-stability]"))
    assert result.exit_code == 2
    assert "cursor-stability, which is not supported: choose a level with --level" in result.stdout


def test_the_level_is_also_found_in_the_binary_file_of_the_test(cli: Command) -> None:
    def keyword(name: bytes) -> bytes:
        return b"\xca\xf7\xcd\xe3%c%s" % (len(name), name)

    folder = store("txn-rw-register", "[[:r 1 nil]]")
    (folder / "jepsen.log").unlink()
    assert cli("check", folder).exit_code == 1
    models = keyword(b"consistency-models") + b"\xe5" + keyword(b"read-committed") + keyword(b"topology")
    (folder / "test.jepsen").write_bytes(
        keyword(b"log-net-send") + b"\xf6" + keyword(b"workload") + keyword(b"txn-rw-register") + models
    )
    assert cli("check", folder).exit_code == 0


def test_the_availability_that_the_store_names_is_required(cli: Command) -> None:
    assert cli("check", store("pn-counter", 7, ":availability 0.8")).exit_code == 0
    result = cli("check", store("pn-counter", 7, ":availability :total"))
    assert result.exit_code == 1
    assert "5 of 6 operations succeeded, but the test requires 100.00%" in result.stdout


def test_availability_without_client_operations_is_inconclusive(cli: Command) -> None:
    folder = store("pn-counter", 7, ":availability 0.8")
    (folder / "history.edn").write_text("{:type :info, :f :start, :process :nemesis, :value nil}\n")
    result = cli("check", folder)
    assert result.exit_code == 2
    assert "availability was not measured" in result.stdout


def test_a_test_that_was_killed_has_no_final_reads(cli: Command) -> None:
    log = store("g-counter", 4) / "jepsen.log"
    log.write_text(log.read_text().partition("INFO jepsen.core: Run complete")[0])
    assert cli("check", log).exit_code == 2


def test_marks_say_which_reads_are_final(cli: Command) -> None:
    """Process 0 has a stale read as its last one, which is not marked."""
    lines = (store("g-counter", 7) / "history.edn").read_text().replace(":value 7}", ":value 3}", 1).splitlines()
    Path("marked.edn").write_text("\n".join([*lines[:-2], *(f"{line[:-1]}, :final? true}}" for line in lines[-2:])]))
    assert cli("check", "marked.edn", "--workload", "g_counter").exit_code == 0
    result = cli("check", "marked.edn")
    assert result.exit_code == 2
    assert "--workload pn_counter" in result.stdout


@pytest.mark.slow_except("0-write")
@pytest.mark.parametrize("change", ["write", "add", "enqueue"])
@pytest.mark.parametrize("word", ["nil", "0", "-1", '"1"', ":timeout", ":empty", "[]"])
def test_a_word_means_the_same_in_both_files_of_jepsen(change: str, word: str, cli: Command) -> None:
    """A history.edn may have fields that its history.txt lacks."""
    read = "dequeue" if change == "enqueue" else "read"
    events = [("invoke", read, "nil"), ("ok", read, word)] * 2 + [("invoke", change, 1), ("ok", change, 1)]
    events += [("invoke", read, "nil"), ("ok", read, word if word == '"1"' else 1)]
    Path("h.txt").write_text("".join(f"0\t:{kind}\t:{f}\t{value}\n" for kind, f, value in events))
    for more in ("", ", :debug {:a 1}"):
        maps = (f"{{:process 0, :type :{kind}, :f :{f}, :value {value}{more}}}\n" for kind, f, value in events)
        Path("h.edn").write_text("".join(maps))
        assert cli("check", "h.edn").exit_code == cli("check", "h.txt").exit_code


def test_the_exception_of_a_client_does_not_change_how_responses_are_read(cli: Command) -> None:
    file = store("pn-counter", '"2"') / "history.edn"
    trace = ':type :info, :exception {:trace [[clojure.lang.AFn invoke "AFn.java" 1]]}'
    file.write_text(file.read_text().replace(":type :info", trace))
    assert cli("check", file).exit_code == INVALID
