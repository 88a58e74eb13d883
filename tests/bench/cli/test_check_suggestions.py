"""The options and commands that `splitbrain check` suggests can be pasted into a shell, and lead to a verdict."""

import csv
import json
import re
import shutil
import subprocess
from pathlib import Path

import pytest

pytestmark = [pytest.mark.usefixtures("in_tmp_path"), pytest.mark.skipif(not shutil.which("sh"), reason="needs sh")]

FILE = "my history.csv"
NAMES = ["db->sync", "sync(a, b)", "Expected (old)", "a=b", "a+b", "it's", 'say "hi"', "$HOME;*"]
ARGUMENT = r"""(?:'[^']*'|"[^"]*"|[^\s'"])+"""


def shell_words(line: str) -> list[str]:
    """Return the arguments that a shell passes to `splitbrain`."""
    script = f"splitbrain() {{ printf '%s\\0' \"$@\"; }}; {line}"
    return subprocess.run(["sh", "-c", script], capture_output=True, text=True, check=True).stdout.split("\0")[:-1]


def write_table(*rows: list[object]) -> None:
    with open(FILE, "w", newline="") as file:
        csv.writer(file).writerows(rows)


def last_option(error: str) -> str:
    return re.findall(rf"--(?:f|fields|level) {ARGUMENT}", error)[-1].removesuffix(",")


@pytest.fixture
def paste(cli):
    def paste(options: str):
        result = cli("", *shell_words(f"splitbrain check '{FILE}' {options}"))
        assert [path.name for path in Path().iterdir()] == [FILE]  # Nothing was redirected.
        return result

    return paste


HEADER = ["client", "op", "key", "value", "start", "end"]
WRITE, READ = ["a", "write", "x", 1, 1, 2], ["b", "read", "x", 1, 3, 4]


@pytest.mark.parametrize("name", NAMES)
def test_ignoring_an_operation(paste, name):
    write_table(HEADER, WRITE, READ, ["b", name, "x", "", 5, 6])
    result = paste(f"--model register {last_option(paste('--model register').error)}")
    assert result.exit_code == 0
    assert paste(re.search("Read as (.*): 3 records", result.stdout)[1]).exit_code == 0


@pytest.mark.parametrize("name", ["Expected (old)", "Expected, old", "expected a+b", "expected > 'old'"])
def test_ignoring_a_condition(paste, name):
    write_table([*HEADER, name], [*WRITE, 7], [*READ, ""])
    assert paste(last_option(paste("").error)).exit_code == 0


@pytest.mark.parametrize("name", NAMES)
def test_replacing_an_option_without_effect(paste, cli, name):
    write_table([*HEADER, name], [*WRITE, 7], [*READ, 8])
    assert paste(last_option(cli("check", FILE, "--fields", f"fence={json.dumps(name)}").error)).exit_code == 0


@pytest.mark.parametrize("name", [name for name in NAMES if "Expected" not in name])
def test_each_alternative_has_the_verdict_shown(paste, cli, name):
    rows = [[1, "write", "x", 1, 1, 2, "s"], [2, "read", "x", "", 3, 4, "s"], [3, "sync, all", "x", "", 5, 6, "t"]]
    write_table(["tid", *HEADER[1:], name], *rows)
    output = paste("""--level sequential --f '"sync, all"=none'""").stdout
    alternatives = re.findall(r"→ (valid|invalid) +(splitbrain .*)", output)
    assert [verdict for verdict, _ in alternatives] == ["valid", "invalid"]
    assert [cli("", *shell_words(command)).exit_code for _, command in alternatives] == [0, 1]


@pytest.mark.parametrize(
    "text",
    [
        "client,op,key,value\na,write,x,1\nb,read,x,1\na,write,x,2\nb,read,x,1\n",
        "client,op,key,value,time\na,write,x,1,1\nb,read,x,1,2\na,write,x,2,3\nb,read,x,1,4\n",
        "client,op,value\na,enqueue,1\nb,dequeue,1\n",
        '{"session": 1, "ops": [["w", "x", 1]]}\n{"session": 2, "ops": [["r", "x", null]]}\n',
    ],
    ids=["no times", "one time", "queue", "transactions"],
)
def test_a_file_without_times(paste, text):
    Path(FILE).write_text(text)
    refusal = paste("")
    assert refusal.exit_code == 254
    assert paste(last_option(refusal.error)).exit_code == 0
