"""The GitHub workflows of this repository, and those that the manual gives to users."""

import re
import shlex
import shutil
import subprocess
from pathlib import Path

import pytest
import yaml

from splitbrain.bench.cli.commands import LazyGroup

ROOT = Path(__file__).parents[1]
PAGE = (ROOT / "docs/how-to/ci.md").read_text("utf-8")
MANUAL_FILES = dict(re.findall(r"```yaml\n# (\S+)\n(.*?)```", PAGE, re.DOTALL))
"""The page's files by path, which each has in its first line."""


def jobs_of(workflow: str) -> dict:
    return yaml.safe_load((ROOT / ".github/workflows" / workflow).read_text("utf-8"))["jobs"]


def test_each_file_in_the_manual_has_a_path() -> None:
    assert len(MANUAL_FILES) == PAGE.count("```yaml")


@pytest.mark.usefixtures("in_tmp_path")
@pytest.mark.parametrize("path", [path for path in MANUAL_FILES if "/workflows/" in path])
def test_the_commands_in_the_manual_parse(path: str) -> None:
    (job,) = yaml.safe_load(MANUAL_FILES[path])["jobs"].values()
    (line,) = (step["run"] for step in job["steps"] if step.get("run", "").startswith("splitbrain "))
    _, name, *arguments = shlex.split(line)
    LazyGroup().get_command(None, name).make_context(name, arguments)


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("actionlint"), reason="needs actionlint; run `bash .ci/run workflows`")
def test_actionlint_accepts_all_workflows(tmp_path: Path) -> None:
    (tmp_path / ".git").mkdir()  # It marks the project's root for actionlint.
    for path, text in MANUAL_FILES.items():
        (tmp_path / path).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / path).write_text(text)
    for project in (ROOT, tmp_path):
        result = subprocess.run(["actionlint"], cwd=project, capture_output=True, text=True)
        assert result.returncode == 0, result.stdout + result.stderr


@pytest.mark.parametrize(
    ("script", "workflow", "omitted"),
    [
        ("run", "ci.yml", {"install", "debian"}),  # Each job installs what it needs.
        ("long", "long.yml", {"install", "services", "arm64", "measure", "findings"}),  # See CONTRIBUTING.md.
        ("sanitize", "long.yml", set()),
    ],
)
def test_each_step_has_a_job(script: str, workflow: str, omitted: set[str]) -> None:
    steps = set(re.findall(r"^step_(\w+)\(\)", (ROOT / ".ci" / script).read_text("utf-8"), re.MULTILINE))
    with_job = set()
    for job in jobs_of(workflow).values():
        for argument in re.findall(
            rf"bash \.ci/{script} (.*)", "\n".join(step.get("run", "") for step in job["steps"])
        ):
            if argument == "${{ matrix.step }}":
                matrix = job["strategy"]["matrix"]
                with_job |= {*matrix["step"], *(entry["step"] for entry in matrix.get("include", ()))}
            else:
                with_job.add(argument)
    assert with_job == steps - omitted


def test_the_sweeps_have_a_job_for_each_part() -> None:
    matrix = jobs_of("long.yml")["sweeps"]["strategy"]["matrix"]
    assert matrix == {"part": list(range(1, len(matrix["part"]) + 1))}
