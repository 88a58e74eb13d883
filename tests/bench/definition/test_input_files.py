"""Bundles and hashes cover the files that servers read, and leave out secrets."""

import os
import shutil
import stat
import sys

import pytest
from kv_project import splitbrain
from msgspec.structs import replace
from traced import needs_tracer

from splitbrain import Outline, Plan, Test, UsageError
from splitbrain.bench.campaign.execution.bundling import Bundler
from splitbrain.bench.campaign.execution.job import Job
from splitbrain.bench.campaign.execution.pool import Limits
from splitbrain.bench.cli.recorded_runs import in_bundle
from splitbrain.bench.definition.input_files import current_hashes, input_hashes
from splitbrain.bench.definition.user_files import file_at
from splitbrain.bench.exit_codes import BAD_INPUT
from splitbrain.bench.runtimes.bundle import bundle_of
from splitbrain.bench.setup.setup import setup_of
from splitbrain.bench.storage.run_directory import RunDirectory, StoredTest
from splitbrain.bench.storage.stored_bundles import find_bundle, store_bundle

ADAPTER = """
from splitbrain import Lines, store

client = Lines(write="SET {{key}} {{value}}", read="GET {{key}}", ok="OK", missing="NONE")
system = store({command!r}, port=7000, servers=1, durable=False, client=client)
"""
NODE = {
    "kv.py": ADAPTER.format(command="node server.js"),
    "server.js": """
require("fs").readFile(__dirname + "/.env", () => {});
require("net").createServer(socket => {
  socket.on("error", () => {});
  socket.on("data", line => socket.write(require("./lib/table.js")(...String(line).trim().split(" ")) + "\\n"));
}).listen(7000);
""",
    "lib/table.js": """
const data = {};
let writes = 0;
module.exports = (verb, key, value) => {
  if (verb == "GET") return data[key] ?? "NONE";
  if (++writes < 20) data[key] = value;
  return "OK";
};
""",
}
SHELL = {
    "kv.py": ADAPTER.format(command="sh start.sh"),
    "start.sh": f'cd "$(dirname "$0")" && exec {sys.executable} -S lib/server.py\n',
    "lib/server.py": """
import socketserver

data, writes = {}, []

class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        for line in self.rfile:
            verb, key, *value = line.split()
            writes.extend(value)
            if value and (len(writes) < 20 or open("lib/late.conf").read() != "drop"):
                data[key] = value[0]
            self.wfile.write((b"OK" if value else data.get(key, b"NONE")) + b"\\n")

socketserver.ThreadingTCPServer(("", 7000), Handler).serve_forever()
""",
    "lib/late.conf": "drop",
}
needs_node = pytest.mark.skipif(shutil.which("node") is None, reason="Node.js is not installed")


def write(folder, files):
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)


@pytest.fixture
def project(tmp_path, monkeypatch):
    write(tmp_path / "project", {".env": "PASSWORD=1"})
    monkeypatch.chdir(tmp_path / "project")
    return tmp_path / "project"


@pytest.mark.slow
@pytest.mark.long
@needs_tracer
@pytest.mark.parametrize(
    ("files", "edited"), [pytest.param(NODE, "lib/table.js", marks=needs_node), (SHELL, "lib/late.conf")]
)
def test_a_file_that_only_the_server_names_is_bundled_and_hashed(project, tmp_path, files, edited):
    write(project, files)
    campaign = ("campaign", "kv.py", "--faults=none", "--operations=80", "--no-shrink", "--keep-bundle", "--seeds=1")
    done = splitbrain(project, *campaign)
    assert done.returncode == 1, done.stderr
    assert "--include" not in done.stderr

    (project / edited).write_text("changed")
    for command in (("replay", "--exact"), (*campaign, "--resume")):
        refused = splitbrain(project, *command)
        assert refused.returncode == BAD_INPUT
        assert f"{edited} has changed" in refused.stderr

    shutil.copytree(project / "runs", tmp_path / "download" / "runs")
    shutil.rmtree(project)
    replayed = splitbrain(tmp_path / "download", "replay", "--bundle")
    assert replayed.returncode == 1, replayed.stderr
    unpacked = tmp_path / "download" / "runs" / "bundles"
    assert [path.read_text() for path in unpacked.glob(f"*/{edited}")] == [files[edited]]
    assert not list(unpacked.rglob(".env"))


def test_an_included_folder_keeps_its_modes_links_and_empty_folders(project, tmp_path):
    write(project, {"conf/cluster.key": "key", "conf/.env": "", "common/a.conf": "a"})
    (project / "conf/cluster.key").chmod(0o600)
    (project / "conf/empty").mkdir(0o700)
    (project / "conf/linked").symlink_to("../common")
    (project / "conf/cycle").symlink_to(".")

    conf = bundle_of([Test("raft", seed=1, include="conf")]).unpack(tmp_path / "unpacked") / "conf"
    assert sorted(os.listdir(conf)) == ["cluster.key", "empty", "linked"]
    assert (conf / "linked/a.conf").read_text() == "a"
    assert [stat.S_IMODE((conf / name).stat().st_mode) for name in ("cluster.key", "empty")] == [0o600, 0o700]


@pytest.mark.parametrize("pattern", [".", "*", "**/*"])
def test_including_everything_skips_secrets_and_generated_folders(project, pattern):
    skipped = [".git/config", "runs/a.html", "out/night/campaign.json", "env/pyvenv.cfg", "id_rsa", "db_password.txt"]
    write(project, dict.fromkeys([*skipped, "kv.conf", "token.js"], "") | {"tls.pem": "-----BEGIN PRIVATE KEY-----"})
    assert set(bundle_of([Test("raft", seed=1, include=pattern)]).manifest.files) == {"kv.conf", "token.js"}


@pytest.mark.parametrize(
    "name",
    [
        *(".env", ".htpasswd", ".config/tool.json", ".git/config", "vendor/lib/.git/hooks/check.sh", ".hg/hgrc"),
        *("db.password", "jwt.token", "credentials.xml", "secrets/prod/db.json", "dbPasswordProd.csv"),
    ],
)
def test_a_secret_is_bundled_only_on_request(project, name):
    write(project, {name: "placeholder"})
    (project / "link").symlink_to(name)
    assert not bundle_of([Test("raft", seed=1)], [file_at(name), file_at("link")]).manifest.files
    assert set(bundle_of([Test("raft", seed=1, include=name)]).manifest.files) == {name}


def test_code_and_the_name_of_the_project_are_not_secrets(tmp_path, monkeypatch):
    names = ("kv.conf", "tokenizer.json", "token/Token.class", "node_modules/.pnpm/js-tokens/package.json")
    files = dict.fromkeys(names, "") | {".build/token-ring": "#!/bin/sh"}
    write(tmp_path / ".cache/token-service", files)
    monkeypatch.chdir(tmp_path / ".cache/token-service")
    assert set(bundle_of([Test("raft", seed=1)], map(file_at, files)).manifest.files) == set(files)


def test_added_data_and_withheld_files_are_listed_once(project):
    names = ("kv.conf", "../shared.conf", "table.js", "chosen.conf", ".git/config", ".git/HEAD", "jwt.token")
    write(project, dict.fromkeys((*names, "late.conf"), ""))
    notes = []
    bundler = Bundler([Job(test=Test("raft", include="chosen.conf"))], Limits(), notes.append)
    bundler.extend(names)
    bundler.extend(["kv.conf", "late.conf"])
    listed = [{os.path.basename(path) for path in note.rpartition(": ")[2].split(",")} for note in notes]
    assert listed == [{"kv.conf", "shared.conf"}, {".git", "jwt.token"}, {"late.conf"}]


def test_a_project_in_the_home_folder_excludes_its_toolchains(project, monkeypatch):
    monkeypatch.setenv("HOME", str(project))
    write(project, {".nvm/node": "", "table.js": ""})
    opened = [str(project / name) for name in ("", ".nvm/node", "table.js")]
    assert list(input_hashes(Test("raft", seed=1), opened)) == ["table.js"]


def stored_run(project):
    test = Test("raft", seed=1, include="named")
    provenance = replace(setup_of(test).provenance(), inputs=current_hashes({"read": ""}))
    run = RunDirectory(project / "runs/night/run", StoredTest(test=test, provenance=provenance), Plan((), Outline(0)))
    run.journal.close()
    bundle = bundle_of([test], [file_at("read")])
    store_bundle(project / "runs", bundle)
    return run.path, bundle.digest


@pytest.mark.parametrize("edited", ["named", "read"])
def test_each_run_finds_the_bundle_with_its_own_files(project, edited):
    write(project, {"named": "1", "read": "1"})
    first = stored_run(project)
    write(project, {edited: "2"})
    for run, digest in (first, stored_run(project)):
        assert find_bundle(run).stem == digest


def test_a_truncated_bundle_is_reported_as_damaged(project):
    write(project, {"named": "1", "read": "1"})
    run, _ = stored_run(project)
    os.truncate(find_bundle(run), 100)
    with pytest.raises(UsageError, match="damaged"), in_bundle(run):
        pass


@pytest.mark.parametrize(
    ("pattern", "target"),
    [(".", ".env"), (".", "prod.env"), ("conf", ".env"), ("conf", ".git"), ("conf", ".git/config")],
)
def test_a_link_does_not_bring_a_secret_into_a_bundle(project, pattern, target):
    write(project, {"conf/kv.conf": "", "prod.env": "", ".git/config": ""})
    (project / "conf/settings").symlink_to(project / target)
    assert set(bundle_of([Test("raft", seed=1, include=pattern)]).manifest.files) == {"conf/kv.conf"}


def test_a_campaign_names_the_secrets_of_an_included_folder(project):
    write(project, {"conf/kv.conf": "", "conf/server.key": ""})
    notes = []
    Bundler([Job(test=Test("raft", seed=1, include="conf"))], Limits(), notes.append)
    assert notes == ["--include adds these likely secrets to the bundle: conf/server.key"]
