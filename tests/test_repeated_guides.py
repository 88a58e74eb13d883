"""Follows the README and the campaign guide twice in one folder: without their planted bugs, and then with them."""

import re
import runpy
import shlex
from pathlib import Path

import pytest

from splitbrain import campaign_results
from splitbrain.bench.cli import main
from splitbrain.bench.exit_codes import BAD_INPUT

ROOT = Path(__file__).parents[1]
README = (ROOT / "README.md").read_text("utf-8")
GUIDE = (ROOT / "docs/how-to/campaigns.md").read_text("utf-8")


def command_in(page, start):
    """The arguments of the page's first command that starts with these words."""
    return re.search(rf"splitbrain ({re.escape(start)}[^`#\n]*)", page)[1]


def file_in_guide(name):
    return re.search(rf"this as `{name}`:\n\n```\w*\n(.*?)```", GUIDE, re.DOTALL)[1]


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.timeout(900)
def test_each_command_uses_the_newest_result(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("webbrowser.open", lambda _: True)
    monkeypatch.setenv("SPLITBRAIN_JOBS", "1")
    Path("analyze.py").write_text(file_in_guide("analyze.py"))

    def output_of(arguments, exit_code):
        capsys.readouterr()
        assert main.run(shlex.split(arguments)) == exit_code
        return capsys.readouterr().out

    def chosen_by(arguments, exit_code=0):
        return Path(re.match(r"(?:Run|Campaign): (\S+)", output_of(arguments, exit_code))[1])

    def created_by(arguments, exit_code):
        return Path(re.search(r"Inspect: +splitbrain show (\S+)", output_of(arguments, exit_code))[1])

    def follow_readme_campaign():
        campaign = created_by(command_in(README, "campaign"), 0)
        assert chosen_by("show") == campaign
        output_of("explain", BAD_INPUT)
        return campaign

    def follow_guide(campaign_file, exit_code):
        Path("stores.toml").write_text(campaign_file)
        campaign = created_by(command_in(GUIDE, "campaign stores.toml"), exit_code)
        assert chosen_by("show") == chosen_by(command_in(GUIDE, "show stores")) == campaign
        assert runpy.run_path("analyze.py")["runs"].passed.all() == (exit_code == 0)
        return campaign

    first = follow_readme_campaign()
    passed = follow_guide(re.sub(r', bug = ".*?"', "", file_in_guide("stores.toml")), 0)

    assert follow_readme_campaign() != first
    failure = created_by(command_in(README, "run primary_backup") + " --shrink", 1)
    assert chosen_by("show") == failure
    for start in ("replay  ", "shrink --emit-test"):
        assert chosen_by(command_in(README, start), 1) == failure

    failed = follow_guide(file_in_guide("stores.toml"), 1)
    for arguments in ("replay", "explain --no-shrink", "explain stores --no-shrink"):
        assert chosen_by(arguments, 1).parent == failed
    with pytest.warns(UserWarning, match=failed.name):
        assert campaign_results(passed).passed.all()
