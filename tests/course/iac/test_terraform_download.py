"""Tests the download of OpenTofu and the AWS provider, with a fake py-rattler."""

import hashlib
from dataclasses import replace
from pathlib import Path

import pytest

from aurora_lab.course.iac.terraform_download import Package, ensure_packages
from aurora_lab.emulator.runtime import installer, package_cache
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from support.fakes.script import patch_everywhere

PROVIDER = Package(
    "a provider", "provider-1", hashlib.sha256(b"x" * 2_000_000).hexdigest(), 2_000_000, 5_000_000
)
FAKE_RATTLER = """
from types import SimpleNamespace as Fake
settings = Fake(proxy_http=None, proxy_https=None, proxy_non_proxy_hosts=[])
Config = Fake(load_from_default_locations=lambda tool: settings)
Client = Fake(from_config=lambda config: None)
ChannelConfig = str
def Channel(name, config):
    return Fake(base_url="")
"""
FAKE_STREAMING = """
async def download_to_writer(client, url, writer):
    writer.write(b"x" * 2_000_000)
def extract(archive, folder):
    (folder / "plugins/registry.terraform.io").mkdir(parents=True)
    (folder / "plugins/registry.terraform.io/provider").write_text("program")
"""


@pytest.fixture(autouse=True)
def store(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> Path:
    def download_package(_package: str, folder: Path, _downloads: Path, _title: str) -> None:
        (folder / "rattler").mkdir(parents=True)
        (folder / "rattler/__init__.py").write_text(FAKE_RATTLER)
        (folder / "rattler/package_streaming.py").write_text(FAKE_STREAMING)

    patch_everywhere(monkeypatch, installer, download_package=download_package)
    patch_everywhere(monkeypatch, package_cache, cache_folder=lambda: tmp_path / "cache")
    return tmp_path / "cache/packages"


@pytest.mark.extended
def test_download_is_announced_and_happens_once(capsys: pytest.CaptureFixture[str]) -> None:
    (folder,) = ensure_packages([PROVIDER])
    announcement = capsys.readouterr().out.splitlines()[0]
    assert "a provider from conda-forge: 2 MB, and 5 MB on disk" in announcement
    assert (folder / "plugins/registry.opentofu.org/provider").read_text() == "program"
    assert ensure_packages([PROVIDER]) == [folder]
    assert capsys.readouterr().out == ""


@pytest.mark.extended
def test_archive_with_another_hash_is_not_installed(store: Path) -> None:
    with pytest.raises(RuntimeUnavailableError, match=r"provider-1\.conda is damaged"):
        ensure_packages([replace(PROVIDER, sha256="0" * 64)])
    assert [path for path in store.iterdir() if path.is_dir()] == []


def test_full_disk_is_reported_before_the_download(capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(RuntimeUnavailableError, match="Free some space"):
        ensure_packages([replace(PROVIDER, unpacked_bytes=10**18)])
    assert capsys.readouterr().out == ""
