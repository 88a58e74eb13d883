"""The user's own commands stay with the contexts of the run's start. Nothing here connects to a cluster."""

import json
import os
import shutil
import subprocess
from pathlib import Path

import pytest

from splitbrain.bench.runtimes.live_cluster.contexts import current_contexts, with_pinned_contexts


def output(line: str, environment: dict[str, str]) -> str:
    return subprocess.check_output(line.split(), env=environment, text=True, stderr=subprocess.DEVNULL).strip()


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("kubectl"), reason="there is no kubectl")
def test_kubectl_keeps_its_context(tmp_path: Path) -> None:
    environment = {"PATH": os.environ["PATH"], "HOME": str(tmp_path), "KUBECONFIG": str(tmp_path / "config")}
    contexts = [{"name": name, "context": {}} for name in ("staging", "production")]
    (tmp_path / "config").write_text(json.dumps({"contexts": contexts, "current-context": "staging"}))
    start = current_contexts(environment)
    assert with_pinned_contexts(environment, start, tmp_path) == environment
    output("kubectl config use-context production", environment)
    assert output("kubectl config current-context", with_pinned_contexts(environment, start, tmp_path)) == "staging"


@pytest.mark.skipif(not shutil.which("docker"), reason="there is no docker")
def test_docker_keeps_its_context(tmp_path: Path) -> None:
    environment = {"PATH": os.environ["PATH"], "DOCKER_CONFIG": str(tmp_path)}
    start = current_contexts(environment)
    output(f"docker context create other --docker host=unix://{tmp_path}/none", environment)
    output("docker context use other", environment)
    assert (
        output("docker context inspect --format {{.Name}}", with_pinned_contexts(environment, start, tmp_path))
        == "default"
    )
