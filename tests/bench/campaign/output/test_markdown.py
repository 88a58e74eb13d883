"""In the Markdown of a campaign, text of users stays text."""

import pytest
from markdown_it import MarkdownIt

from splitbrain.bench.campaign.grouping.tally import Tally
from splitbrain.bench.campaign.output.markdown import markdown
from splitbrain.bench.campaign.tracking.triage import Triage
from splitbrain.reports.model.run_counts import RunCounts


@pytest.mark.parametrize(
    ("text", "code"),
    [
        ("~~gone~~ *a* _b_ <i> [c](d) &amp; $x$ a|b \\", []),
        ("my_kv:system: stale read", ["my_kv:system:"]),
        ("ask @octo-cat or @org/team, see #12", ["@octo-cat", "@org/team", "#12"]),
        (
            "`@a@b` :smile: http://127.0.0.1/a_b me@example.org",
            ["@a@b", ":smile:", "http://127.0.0.1/a_b", "me@example.org"],
        ),
    ],
)
def test_markup_and_mentions_are_inactive(text: str, code: list[str]) -> None:
    heading = MarkdownIt().enable("strikethrough").parse(markdown(text, Triage(Tally())))[1].children
    assert {token.type for token in heading} <= {"text", "code_inline"}
    assert "".join(token.content for token in heading).startswith(f"{text}: ")
    assert [token.content for token in heading if token.type == "code_inline"] == code


def test_own_sentences_are_not_cut(monkeypatch: pytest.MonkeyPatch) -> None:
    sentence = ", ".join(["68 messages.duplicate"] * 15)
    monkeypatch.setattr("splitbrain.bench.campaign.output.markdown.tested_sentence", lambda tested: sentence)
    tally = Tally(keep=1)
    tally.by_system["raft"] = RunCounts()
    assert sentence in markdown("nightly", Triage(tally))
