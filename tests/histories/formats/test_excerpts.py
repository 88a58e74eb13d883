"""Parts of histories as people paste them."""

import json

import pytest

import splitbrain


@pytest.fixture
def check(tmp_path):
    def checked(text, **options):
        (tmp_path / "excerpt").write_text(text)
        return splitbrain.check(tmp_path / "excerpt", **options)

    return checked


SKEW = """G2-item #0
Let:
  T1 = {:index 12, :time 900, :type :ok, :process 3, :f :txn,
        :value [[:r 1 [7 8]] [:r 2 [5]] [:append 2 6]]}
  T2 = #jepsen.history.Op{:index 11, :time 800, :type :ok, :process 4, :f :txn, :value [[:r 2 [5]] [:append 1 9]]}

Then:
  - T1 < T2, because T1 did not observe T2's append of 9 to 1.
  - However, T2 < T1, because T2 did not observe T1's append of 6 to 2: a contradiction!
"""


@pytest.mark.parametrize("text", [SKEW, SKEW * 2, f"We got this:\n```\n{SKEW}```\n", SKEW.replace(":index 1", ":x 1")])
def test_elle_explains_a_write_skew_among_values_of_others(check, text):
    assert "write skew" in check(text, level="serializable").reason
    assert "only an excerpt" in check(text, level="snapshot-isolation").reason


def test_elle_output_gives_invocation_times(check):
    text = """Let:
  T1 = {:type :ok, :f :txn, :value [[:r 1 nil]], :process 0, :index 9}
  T2 = {:type :ok, :f :txn, :value [[:append 1 4]], :process 1, :index 5}
Then:
"""
    assert check(text).validity == "unknown"
    reason = "  - However, T2 < T1, because T2 completed at index 5, just before the invocation of T1, at index 7: a"
    assert check(text + reason).validity == "invalid"
    with pytest.raises(splitbrain.HistoryError, match="the same index"):
        check(text + text.replace("1 4", "1 5"))


def test_elle_output_gives_the_order_of_unread_appends(check):
    text = """Let:
  T1 = {:type :ok, :f :txn, :value [[:append :a 6] [:append :a 7] [:append :b 3]], :process 0, :index 9}
  T2 = {:type :ok, :f :txn, :value [[:r :a [4]] [:append :a 5] [:r :b [3]]], :process 1, :index 5}
Then:
  - However, T2 < T1, because T1 appended 6 after T2 appended 5 to :a: a contradiction!
"""
    assert check(text, level="read-committed").evidence[0].anomaly.startswith("G1c")
    assert check(text.replace("[:r :b [3]]", "")).validity == "unknown"


def test_an_excerpt_whose_cycle_is_not_found_does_not_pass(check, tmp_path):
    text = """Let:
  T1 = {:index 4, :type :ok, :process 1, :f :txn, :value [[:r :x 1] [:w :y 2]]}
  T2 = {:index 5, :type :ok, :process 2, :f :txn, :value [[:r :y 3] [:w :x 4]]}
"""
    assert check(text).validity == "unknown"
    assert splitbrain.check(splitbrain.load(tmp_path / "excerpt")[:]).validity == "unknown"


@pytest.mark.parametrize("shortened", ["[... 7 8]", "[7 … 8]", "[7 8 ..]", "[7...8]", "..."])
def test_a_shortened_value_is_refused(check, shortened):
    with pytest.raises(splitbrain.HistoryError, match=r":4: .* marks omitted data"):
        check(SKEW.replace("[7 8]", shortened))


STALE = """{:process 0, :type :invoke, :f :write, :value 1} ; a comment with a bracket ]
 {:process 0, :type :ok, :f :write, :value 1}
 {:process 1, :type :invoke, :f :read, :value nil}
 {:process 1, :type :ok, :f :read, :value nil}"""


@pytest.mark.parametrize("form", ["(def h [... %s])", "(def h [%s\n ...])", "```\n%s\n...\n```"])
def test_a_shortened_list_of_operations_is_refused(check, form):
    with pytest.raises(splitbrain.HistoryError, match="marks omitted data"):
        check(form % STALE)
    assert (
        check(f"(def h [{STALE} ; and so on...\n]) (is ...)".replace(":value 1}", ':value "..."}')).validity
        == "invalid"
    )


@pytest.mark.parametrize(
    "form",
    [
        "(def h\n [%s])",
        '(deftest stale (let [h (h/history [%s])] (is (= {:valid? false} (check {:name "}"} h)))))',
        "'(%s)",
        "It fails:\n```clojure\n(def h [%s])\n```\nWhy?",
        "```\n%s\n```",
    ],
)
def test_forms_of_clojure(check, form):
    assert check(form % STALE).evidence
    assert check(form % STALE.replace(":ok, :f :read, :value nil", ":ok, :f :read, :value 1"))


def test_two_histories_in_one_text_are_refused(check):
    with pytest.raises(splitbrain.HistoryError, match=r"excerpt:5: a second list"):
        check(f"(def a [{STALE}])\n(def b [{STALE}])")


def completions(text, order):
    rows = [(int(word[0]), {"r": "read", "w": "write"}[word[1]], word[2:]) for word in text.split()]
    return "\n".join(
        f"{{:type :ok, :process {p}, :f :{f}, :value [:k {value}] {f':{order} {n}' * bool(order)}}}"
        for n, (p, f, value) in enumerate(rows)
    )


@pytest.mark.parametrize("order", ["index", "time", ""])
def test_completions_without_invocations_are_checked(check, order):
    assert check(completions("0w1 0r2 1w2 1r1", order)).validity == "invalid"
    assert check(completions("0w1 0w2 1r1", order))
    assert check(completions("1r1 0w1", order))
    assert bool(check(completions("0w1 0w2 1r1 1r1", order))) == (not order)


def test_completions_in_json(check):
    rows = [("write", 1), ("cas", [1, 2]), ("read", 1)]
    lines = [json.dumps({"type": "ok", "process": 0, "f": f, "value": value}) for f, value in rows]
    assert check("\n".join(lines[:2]))
    assert check("\n".join(lines)).validity == "invalid"


def page(*partitions, old=False):
    def operation(n, text):
        return {"ClientId": n % 2, "Start": 10 * n, "End": 10 * n + 5, "Description": text}

    listed = [{"History": [operation(*each) for each in enumerate(texts, 9 * n)]} for n, texts in enumerate(partitions)]
    data = json.dumps(listed if old else {"Partitions": listed, "Annotations": []})
    return f"<!DOCTYPE html>\n<html><script>\n{'// script' * 9000}\nconst data = {data}\nrender(data)</script></html>"


@pytest.mark.parametrize("old", [False, True])
def test_pages_of_porcupine(check, old):
    appends = ["get('k') -> ''", "append('k', 'x, (0)')", "append('k', 'y')"]
    assert check(page([*appends, "get('k') -> 'x, (0)y'"], ["get('l') -> ''"], old=old))
    assert check(page([*appends, "get('k') -> 'y'"], old=old)).evidence
    assert check(page(["write(1)", "cas(1, 2) -> ok", "read() -> 2"], ["read() -> null"], old=old))
    assert check(page(["write(1)", "cas(1, 2) -> ok", "read() -> 1"], old=old)).evidence


def test_other_pages_are_refused(check):
    with pytest.raises(splitbrain.HistoryError, match="operations themselves"):
        check(page(["{0 k a} -> {}"]))
    with pytest.raises(splitbrain.HistoryError, match="not a Porcupine visualization"):
        check("<html><body>results</body></html>")
