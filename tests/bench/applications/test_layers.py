"""Unpacking the layers of an image."""

import hashlib
import io
import json
import os
from compression import zstd
from pathlib import Path

import pytest
from compose_files import layer, save

from splitbrain import UsageError
from splitbrain.bench.applications.image_store import find_image
from splitbrain.bench.applications.layers import unpack


def unpacked(root: Path, *layers: dict[str, str]) -> dict[str, str]:
    root.mkdir()
    for each in layers:
        unpack(io.BytesIO(layer(each)), root)
    files = (path for path in root.rglob("*") if path.is_symlink() or path.is_file())
    return {
        str(each.relative_to(root)): f"-> {os.readlink(each)}" if each.is_symlink() else each.read_text()
        for each in files
    }


def test_whiteouts_hide_only_what_earlier_layers_have(tmp_path: Path) -> None:
    lower = {"a/old": "1", "a/deep/old": "2", "b/gone/x": "3", "b/stays": "4", "again": "5"}
    upper = {"a/new": "6", "a/.wh..wh..opq": "", "b/.wh.gone": "", "again": "7", ".wh.again": ""}
    assert unpacked(tmp_path / "root", lower, upper) == {"a/new": "6", "b/stays": "4", "again": "7"}


def test_a_folder_that_replaces_a_link_leaves_its_target_alone(tmp_path: Path) -> None:
    layers = {"usr/lib/x": "1", "lib": "-> usr/lib"}, {"lib/": "", "lib/.wh..wh..opq": "", "lib/y": "2"}
    assert unpacked(tmp_path / "root", *layers) == {"usr/lib/x": "1", "lib/y": "2"}


def test_a_replaced_file_keeps_its_other_name(tmp_path: Path) -> None:
    assert unpacked(tmp_path / "root", {"a": "1", "b": "=> a"}, {"a": "2"}) == {"a": "2", "b": "1"}


@pytest.mark.parametrize("is_absolute", [True, False])
def test_no_link_leads_out_of_the_image(tmp_path: Path, is_absolute: bool) -> None:
    outside = tmp_path / "outside"
    outside.mkdir()
    (outside / "kept").write_text("mine")
    target = str(outside) if is_absolute else "../outside"
    links = {"folder": f"-> {target}", "file": f"-> {target}/kept"}
    files = unpacked(tmp_path / "root", links, {"folder/.wh.kept": "", "folder/new": "1", "file": "2"})
    assert files == {"folder": f"-> {target}", f"{target.lstrip('./')}/new": "1", "file": "2"}
    assert [(each.name, each.read_text()) for each in outside.iterdir()] == [("kept", "mine")]


@pytest.mark.parametrize("entry", [{"../x": "1"}, {"a/../../x": "1"}, {".wh...": ""}, {".wh.": ""}, {"a": "=> ../x"}])
def test_a_name_outside_the_image_is_refused(tmp_path: Path, entry: dict[str, str]) -> None:
    with pytest.raises(UsageError, match="is outside the image"):
        unpacked(tmp_path / "root", entry)


def test_an_archive_gives_files_and_settings(project: Path) -> None:
    config = {"Cmd": ["run"], "Env": ["A=b=c"], "ExposedPorts": {"80/tcp": {}, "53/udp": {}}, "Volumes": {"/d/": {}}}
    save(project / "images.tar", "app:latest", config, layer({"etc/name": "app"}))
    image = find_image("docker.io/library/app", [project / "images.tar"])
    assert image is not None
    assert (image.command, image.environment, image.ports, image.volumes) == (("run",), {"A": "b=c"}, (80,), ("/d",))
    assert Path(image.root, "etc/name").read_text() == "app"
    assert find_image("app:2", [project / "images.tar"]) is None


def test_a_damaged_archive_leaves_nothing_in_the_cache(project: Path, tmp_path: Path) -> None:
    save(project / "images.tar", "app:1", {}, layer({"a": "1"}), b"no layer" * 100)
    with pytest.raises(UsageError, match=r"^the archive images\.tar cannot be unpacked: [^\n]*$"):
        find_image("app:1", [project / "images.tar"])
    assert not list((tmp_path / "cache/splitbrain/images").iterdir())


@pytest.mark.parametrize(("host", "other"), [("amd64", "arm64"), ("arm64", "amd64")])
def test_an_image_for_another_processor_is_refused(
    project: Path, host: str, other: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("platform.machine", lambda: host)
    save(project / "images.tar", "app:1", {}, architecture=other)
    with pytest.raises(UsageError, match=f"built for {other}, but this machine needs linux/{host}"):
        find_image("app:1", [project / "images.tar"])


@pytest.mark.parametrize(("machine", "chosen"), [("x86_64", "amd64"), ("aarch64", "arm64")])
def test_an_archive_with_only_an_index_and_zstd_is_found_by_tag_and_digest(
    project: Path, machine: str, chosen: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("platform.machine", lambda: machine)
    files: dict[str, str | bytes] = {}

    def blob(content: object, **more: object) -> dict[str, object]:
        data = content if isinstance(content, bytes) else json.dumps(content).encode()
        files[f"blobs/sha256/{(digest := hashlib.sha256(data).hexdigest())}"] = data
        return {"digest": f"sha256:{digest}", **more}

    def image(architecture: str) -> dict[str, object]:
        platform, packed = {"architecture": architecture}, zstd.compress(layer({"name": architecture}))
        return blob({"config": blob(platform), "layers": [blob(packed)]}, platform=platform)

    platforms = [image("arm64"), image("amd64"), image("unknown"), {"digest": "sha256:absent"}]
    top = blob({"manifests": platforms}, annotations={"io.containerd.image.name": "docker.io/library/app:1"})
    archive = project / "images.tar"
    archive.write_bytes(layer(files | {"index.json": json.dumps({"manifests": [top]})}))
    for name in ("app:1", f"app@{top['digest']}", f"app:2@{top['digest']}"):
        assert Path(find_image(name, [archive]).root, "name").read_text() == chosen
    assert find_image("app@sha256:other", [archive]) is None
