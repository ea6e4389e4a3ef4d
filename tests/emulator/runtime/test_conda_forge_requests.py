"""Tests which archives the lab fetches for py-rattler, and how failures are classified, with a fake of that library."""

import hashlib
import os
import sys
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from aurora_lab.emulator.runtime import conda_forge, transfer
from aurora_lab.emulator.runtime.downloads import NoBuildError
from aurora_lab.emulator.runtime.transfer import Archive, RequestError
from support.fakes.script import patch_imports


@pytest.fixture
def rattler(monkeypatch: pytest.MonkeyPatch) -> SimpleNamespace:
    """Solves to `records`, and downloads without retries. An `error` fails both."""
    config = SimpleNamespace(proxy_http=None, proxy_https=None, proxy_non_proxy_hosts=[])
    fake = SimpleNamespace(config=config, records=[], error=None, fetched=[], installed=[])

    async def solve(*_arguments: Any, **_options: Any) -> list[SimpleNamespace]:
        if fake.error:
            raise fake.error
        return fake.records

    async def install(records: list[SimpleNamespace], _target: Path, **_options: Any) -> None:
        fake.installed += [record.url for record in records]

    async def download_to_writer(*_arguments: Any) -> None:
        if fake.error:
            raise fake.error

    def downloader(folder: Path, get: Any) -> SimpleNamespace:
        def fetch(archives: list[Archive]) -> list[Path]:
            fake.fetched += archives
            for archive in archives:
                get(archive.url, {"Range": "bytes=5-"}, SimpleNamespace(received=5))
            return [folder / f"archive-{index}" for index, _ in enumerate(archives)]

        return SimpleNamespace(fetch=fetch)

    library = SimpleNamespace(
        Config=SimpleNamespace(load_from_default_locations={"pixi": config}.__getitem__),
        ChannelConfig=lambda alias: alias,
        Channel=lambda name, alias: SimpleNamespace(base_url=f"{alias}/{name}/"),
        Client=SimpleNamespace(from_config=lambda config, headers=None: (config, headers)),
        Gateway=SimpleNamespace(from_config=lambda config, cache_dir: (config, cache_dir)),
        VirtualPackage=SimpleNamespace(detect=lambda: ["__glibc"]),
        solve=solve,
        install=install,
    )
    streaming = SimpleNamespace(download_to_writer=download_to_writer, extract=lambda *_paths: None)
    monkeypatch.setitem(sys.modules, "rattler", library)
    monkeypatch.setitem(sys.modules, "rattler.package_streaming", streaming)
    monkeypatch.setattr(sys, "path", list(sys.path))
    patch_imports(monkeypatch, conda_forge, transfer, Downloader=downloader)
    monkeypatch.setenv("CONDA_CHANNEL_ALIAS", "http://127.0.0.1")
    return fake


def test_remote_packages_with_a_checksum_are_fetched_by_the_lab(
    rattler: SimpleNamespace,
) -> None:
    digest = hashlib.sha256(b"")
    rattler.records = [
        SimpleNamespace(url=url, file_name=url[-1], sha256=sha256, size=size)
        for url, sha256, size in [
            ("http://127.0.0.1/a", digest.digest(), 7),
            ("file:///b", digest.digest(), 7),
            ("http://127.0.0.1/c", None, 7),
            ("http://127.0.0.1/d", digest.digest(), None),
        ]
    ]
    conda_forge.main("/staging", "/downloads", "install", "/final", "postgresql", "pgvector")
    assert rattler.fetched == [
        Archive("http://127.0.0.1/a", "a", digest.hexdigest(), 7),
        Archive("http://127.0.0.1/d", "d", digest.hexdigest(), 0),
    ]
    assert rattler.installed == [
        "file:///downloads/archive-0",
        "file:///b",
        "http://127.0.0.1/c",
        "file:///downloads/archive-1",
    ]


def test_pinned_archive_is_fetched_with_its_checksum(rattler: SimpleNamespace) -> None:
    conda_forge.main("/staging", "/downloads", "unpack", "noarch/a.conda", "abc", "7")
    assert rattler.fetched == [
        Archive("http://127.0.0.1/conda-forge/noarch/a.conda", "noarch/a.conda", "abc", 7)
    ]


@pytest.mark.parametrize(
    ("message", "error_type"), [("Cannot solve the request", NoBuildError), ("dns error", ValueError)]
)
def test_only_an_unsolvable_request_means_that_there_is_no_build(
    rattler: SimpleNamespace, message: str, error_type: type[Exception]
) -> None:
    rattler.error = ValueError(message)
    with pytest.raises(error_type, match=message):
        conda_forge.main("/staging", "/downloads", "install", "/final", "postgis")


@pytest.mark.parametrize(
    ("message", "status"), [("HTTP status client error (404 Not Found)", 404), ("reset", 0)]
)
def test_failed_request_carries_its_http_status(rattler: SimpleNamespace, message: str, status: int) -> None:
    rattler.error = ValueError(message)
    with pytest.raises(RequestError, match=message[:5]) as raised:
        conda_forge.main("/staging", "/downloads", "unpack", "a.conda", "abc", "7")
    assert raised.value.status == status


@pytest.mark.parametrize("variable", [None, "http_proxy", "HTTPS_PROXY", "all_proxy"])
def test_pixis_proxies_apply_unless_the_environment_has_one(
    monkeypatch: pytest.MonkeyPatch, variable: str | None
) -> None:
    environment = {variable: "mine"} if variable else {}
    with monkeypatch.context() as patch:
        patch.setattr(os, "environ", environment)
        conda_forge.export_proxy_settings("plain", "secure", ["a", "b"])
    pixis = {"http_proxy": "plain", "https_proxy": "secure", "no_proxy": "a,b"}
    assert environment == ({variable: "mine"} if variable else pixis)
