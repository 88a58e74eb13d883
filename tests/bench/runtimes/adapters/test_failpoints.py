"""The failpoint example of docs/how-to/own-server.md, with the real gofail."""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from traced import needs_tracer

from splitbrain.bench.exit_codes import INVALID

PAGE = Path(__file__).parents[4] / "docs/how-to/own-server.md"
DEBIAN_PACKAGES = Path("/usr/share/gocode")
SERVER = """package main

import ("errors"; "io"; "net/http"; "os"; "sync")

var values sync.Map

func writeFile(key string, value []byte) error { values.Store(key, value); return nil }

func save(key string, value []byte) error {
	// gofail: var beforeSave string
	// return errors.New(beforeSave)

	return writeFile(key, value)
}

func main() {
	http.ListenAndServe(os.Args[1], http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == "PUT" {
			value, _ := io.ReadAll(r.Body)
			if save(r.URL.Path, value) != nil && CHECKS_ERROR {
				w.WriteHeader(500)
			}
		} else if value, ok := values.Load(r.URL.Path); ok {
			w.Write(value.([]byte))
		} else {
			w.WriteHeader(404)
		}
	}))
}
"""
SCHEDULE = '[{"family": "admin", "type": "save_fails", "at": "1s", "lasts": "1s"}]'


@needs_tracer
@pytest.mark.slow
@pytest.mark.sample
@pytest.mark.servers
@pytest.mark.skipif(
    not (shutil.which("gofail") and (DEBIAN_PACKAGES / "src/go.etcd.io/gofail").exists()),
    reason="needs Debian's gofail",
)
@pytest.mark.parametrize(("checks_error", "exit_code"), [("true", 0), ("false", INVALID)])
def test_a_failpoint_finds_an_ignored_error(tmp_path, checks_error, exit_code):
    section = PAGE.read_text().partition("## Add your own faults")[2]
    declaration, *_ = re.findall(r"```\w+\n(.*?)```", section, re.DOTALL)
    project = tmp_path / "main"  # gofail names the package after its folder.
    project.mkdir()
    (project / "main.go").write_text(SERVER.replace("CHECKS_ERROR", checks_error))
    (project / "kv.py").write_text(declaration)
    (project / "faults.json").write_text(SCHEDULE)
    environment = {**os.environ, "GO111MODULE": "off", "GOPATH": str(DEBIAN_PACKAGES)}
    subprocess.run("gofail enable && go build -o kvd", shell=True, cwd=project, env=environment, check=True)
    arguments = "-m splitbrain run kv.py --faults faults.json --time 3s --rate 30 --keys 1 --seed 1 --no-shrink"
    result = subprocess.run([sys.executable, *arguments.split()], cwd=project, capture_output=True, text=True)
    assert result.returncode == exit_code, result.stdout + result.stderr
