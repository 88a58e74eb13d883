"""Writes projects and archives of images for the tests of applications."""

import io
import json
import re
import shutil
import subprocess
import tarfile
from collections.abc import Iterable, Mapping
from pathlib import Path
from textwrap import dedent
from typing import Any

from splitbrain import RunResult, run


def write(folder: Path, files: Mapping[str, str]) -> None:
    """Each file in a folder of tests becomes a shell script."""
    for name, text in files.items():
        path, is_test = folder / name, "tests" in Path(name).parts
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text("#!/bin/sh\n" * is_test + dedent(text).lstrip("\n"))
        path.chmod(0o755 if is_test else 0o644)


def simulated(project: Path, files: Mapping[str, str], **options: Any) -> RunResult:
    write(project, files)
    usual = {"mode": "simulated", "seed": 1, "faults": "none", "time": "2s", "directory": project.parent / "run"}
    return run("compose.yaml", trials=False, **usual | options)


def log_of(result: RunResult, node: str) -> list[str]:
    return (result.directory / "nodes" / f"{node}.log").read_text().splitlines()


def layer(entries: Mapping[str, str | bytes]) -> bytes:
    """A name that ends with a slash is a folder. `-> x` is a symbolic link to x, and `=> x` a hard link."""
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w") as archive:
        for name, content in entries.items():
            member, data = tarfile.TarInfo(name), content.encode() if isinstance(content, str) else content
            member.mode = 0o755
            if name.endswith("/"):
                member.type = tarfile.DIRTYPE
            elif data[:3] in (b"-> ", b"=> "):
                member.type = tarfile.SYMTYPE if data.startswith(b"-") else tarfile.LNKTYPE
                member.linkname = data[3:].decode()
            else:
                member.size = len(data)
            archive.addfile(member, io.BytesIO(data))
    return packed.getvalue()


def programs(names: Iterable[str]) -> dict[str, str | bytes]:
    """The entries of a layer with these programs of this machine in /bin, and with their libraries."""
    paths = {f"bin/{name}": str(shutil.which(name)) for name in names}
    listed = subprocess.run(["ldd", *paths.values()], capture_output=True, text=True).stdout
    paths |= {path[1:]: path for path in re.findall(r"(/\S+) \(", listed)}
    return {name: Path(path).read_bytes() for name, path in paths.items()}


def save(path: Path, name: str, config: Mapping[str, Any], *layers: bytes, architecture: str = "") -> None:
    """Write an archive as `docker save` does."""
    files = {f"{number}/layer.tar": each for number, each in enumerate(layers)}
    manifest = [{"Config": "config.json", "RepoTags": [name], "Layers": list(files)}]
    described = {"architecture": architecture, "config": config}
    path.write_bytes(layer({**files, "manifest.json": json.dumps(manifest), "config.json": json.dumps(described)}))
