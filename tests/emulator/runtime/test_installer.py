"""Tests the download of a wheel with the real uv, from an index on loopback."""

import os
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from aurora_lab.emulator.runtime import downloads, installer
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from support.fakes.package_mirror import CONTENT, PackageMirror, serve_mirror

WHEEL = "server-1.0-py3-none-any.whl"

pytestmark = pytest.mark.slow


@pytest.fixture
def mirror(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> Iterator[PackageMirror]:
    uv = os.environ.get("UV") or shutil.which("uv")
    if uv is None:
        pytest.skip("there is no uv on this machine")
    for name in list(os.environ):
        if name.lower().endswith("_proxy") or name.startswith("UV_"):
            monkeypatch.delenv(name)
    monkeypatch.setattr(installer, "_installer_command", lambda: [uv, "pip"])
    with serve_mirror() as server:
        server.add_wheel("server")
        (tmp_path / "uv.toml").write_text(f'index-url = "{server.url}/simple"\n')
        monkeypatch.setenv("UV_CONFIG_FILE", str(tmp_path / "uv.toml"))
        yield server


def download(folder: Path) -> bytes:
    installer.download_package("server==1.0", folder / "library", folder / "downloads")
    return (folder / "library/server/data").read_bytes()


def test_wheel_resumes_from_an_earlier_run_and_after_a_cut(mirror: PackageMirror, tmp_path: Path) -> None:
    (archives := tmp_path / "downloads" / downloads.ARCHIVES_FOLDER).mkdir(parents=True)
    (archives / WHEEL).write_bytes(mirror.files[f"/files/{WHEEL}"][:60_000])
    mirror.cuts = [20_000]
    assert download(tmp_path) == CONTENT
    assert mirror.offsets == [60_000, 80_000]


def test_wheel_that_differs_from_the_index_is_refused(mirror: PackageMirror, tmp_path: Path) -> None:
    # A zip file stays valid with another comment, so only the hash tells.
    mirror.files[f"/files/{WHEEL}"] = mirror.files[f"/files/{WHEEL}"][:-2] + b"\1\0x"
    with pytest.raises(RuntimeUnavailableError, match=r"(?i)hash mismatch"):
        download(tmp_path)
    assert not (tmp_path / "library/server").exists()


@pytest.mark.parametrize("place", ["environment", "uv.toml"])
def test_wheel_comes_through_the_users_proxy(
    mirror: PackageMirror, monkeypatch: pytest.MonkeyPatch, tmp_path: Path, place: str
) -> None:
    with serve_mirror() as proxy:
        proxy.files = mirror.files
        if place == "environment":
            monkeypatch.setenv("http_proxy", proxy.url)
        else:
            with (tmp_path / "uv.toml").open("a") as file:
                file.write(f'http-proxy = "{proxy.url}"\n')
        assert download(tmp_path) == CONTENT
    assert (mirror.offsets, proxy.offsets) == ([], [0])


@pytest.mark.parametrize(
    ("variables", "settings"),
    [
        (
            {"UV_NO_BINARY": "1", "UV_EXCLUDE_NEWER": "7 days", "UV_REQUIRE_HASHES": "1", "UV_PYTHON": "3.8"},
            "",
        ),
        ({"UV_CONSTRAINT": "no-such-file", "UV_WORKING_DIR": "no-such-folder"}, ""),
        ({}, 'no-binary = true\nexclude-newer = "7 days"\n[pip]\nrequire-hashes = true\n'),
    ],
)
@pytest.mark.usefixtures("mirror")
def test_settings_for_the_users_own_packages_are_ignored(monkeypatch, tmp_path, variables, settings):
    for name, value in variables.items():
        monkeypatch.setenv(name, value)
    with (tmp_path / "uv.toml").open("a") as file:
        file.write(settings)
    assert download(tmp_path) == CONTENT


@pytest.mark.usefixtures("mirror")
def test_advice_names_the_setting_that_keeps_uv_offline(monkeypatch, tmp_path):
    monkeypatch.setenv("UV_OFFLINE", "1")
    with pytest.raises(RuntimeUnavailableError) as caught:
        download(tmp_path)
    assert "Unset UV_OFFLINE" in installer.download_advice(caught.value)
