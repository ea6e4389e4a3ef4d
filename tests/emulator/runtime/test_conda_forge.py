"""Tests downloads with the real py-rattler, from a channel on loopback."""

import hashlib
import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from aurora_lab.emulator.runtime import downloads, installer, package_cache
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from support.fakes.package_mirror import CONTENT, PackageMirror, serve_mirror

ARCHIVE = "noarch/server-1.0-0.tar.bz2"

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def library(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("rattler") / "library"
    installer.download_package(package_cache.RATTLER_PACKAGE, folder)
    return folder


@pytest.fixture
def mirror(library: Path, monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> Iterator[PackageMirror]:
    for name in list(os.environ):
        if name.lower().endswith("_proxy"):
            monkeypatch.delenv(name)
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setattr(installer, "download_package", lambda _name, folder, *_: folder.symlink_to(library))
    with serve_mirror() as server:
        server.add_conda_package("server")
        monkeypatch.setenv("CONDA_CHANNEL_ALIAS", server.url)
        yield server


def install(target: Path, package: str = "server") -> bytes:
    with package_cache.staging_folder(target) as staging:
        package_cache.install_conda_packages([package], staging, target)
        return (staging / "tree/share/server").read_bytes()


@pytest.mark.parametrize(("supports_ranges", "last_offset"), [(True, 80_000), (False, 20_000)])
def test_package_resumes_from_an_earlier_run_and_after_a_cut(
    mirror: PackageMirror, tmp_path: Path, supports_ranges: bool, last_offset: int
) -> None:
    folder = downloads.download_folder(tmp_path / "target")
    (archives := folder / downloads.ARCHIVES_FOLDER).mkdir(parents=True)
    (archives / Path(ARCHIVE).name).write_bytes(mirror.files[f"/conda-forge/{ARCHIVE}"][:10_000])
    mirror.supports_ranges, mirror.cuts = supports_ranges, [last_offset - 10_000 * supports_ranges]
    assert install(tmp_path / "target") == CONTENT
    assert mirror.offsets == [10_000, last_offset]
    assert not folder.exists()


def test_pinned_archive_resumes(mirror: PackageMirror, tmp_path: Path) -> None:
    archive, mirror.cuts = mirror.files[f"/conda-forge/{ARCHIVE}"], [30_000]
    pin = package_cache.PinnedArchive(ARCHIVE, hashlib.sha256(archive).hexdigest(), len(archive))
    package_cache.unpack_conda_archive(pin, "a server", tmp_path, tmp_path / "target")
    assert ((tmp_path / "tree/share/server").read_bytes(), mirror.offsets) == (CONTENT, [0, 30_000])


def test_package_that_differs_from_the_index_is_refused(mirror: PackageMirror, tmp_path: Path) -> None:
    mirror.files[f"/conda-forge/{ARCHIVE}"] += b"\0"
    with pytest.raises(RuntimeUnavailableError, match=r"tar\.bz2 is damaged"):
        install(tmp_path / "target")


@pytest.mark.usefixtures("mirror")
def test_package_that_the_channel_lacks_is_told_from_a_network_failure(tmp_path: Path) -> None:
    with pytest.raises(downloads.NoBuildError):
        install(tmp_path / "target", "postgis")
    assert not downloads.download_folder(tmp_path / "target").exists()


@pytest.mark.parametrize("setting", ["proxy", "mirror"])
def test_index_and_archives_follow_pixis_configuration(
    mirror: PackageMirror, tmp_path: Path, setting: str
) -> None:
    with serve_mirror() as other:
        other.files, other.cuts, mirror.files = mirror.files, [30_000], {}
        configurations = {
            "proxy": f'[proxy-config]\nhttp = "{other.url}"\n',
            "mirror": f'[mirrors]\n"{mirror.url}/conda-forge" = ["{other.url}/conda-forge"]\n',
        }
        (tmp_path / ".pixi").mkdir()
        (tmp_path / ".pixi/config.toml").write_text(configurations[setting])
        assert install(tmp_path / "target") == CONTENT
    assert (other.offsets, bool(other.proxied)) == ([0, 30_000], setting == "proxy")
