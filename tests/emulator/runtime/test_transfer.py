"""Tests that an archive arrives whole over a connection that is cut, silent or misbehaving."""

import errno
import hashlib
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from aurora_lab.emulator.runtime import transfer
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.emulator.runtime.downloads import ARCHIVES_FOLDER, DownloadInterruptedError
from aurora_lab.emulator.runtime.transfer import (
    Archive,
    Downloader,
    RequestError,
    ResponseWriter,
    urllib_transport,
)
from support.fakes.package_mirror import CONTENT, PackageMirror, serve_mirror

pytestmark = pytest.mark.extended


@pytest.fixture
def mirror(monkeypatch: pytest.MonkeyPatch) -> Iterator[PackageMirror]:
    monkeypatch.setattr(transfer, "MAX_BACKOFF_SECONDS", 0.01)
    monkeypatch.setenv("no_proxy", "127.0.0.1")
    with serve_mirror() as server:
        server.files["/a.conda"] = CONTENT
        yield server


@pytest.fixture
def archive(mirror: PackageMirror) -> Archive:
    return Archive(f"{mirror.url}/a.conda", "a.conda", hashlib.sha256(CONTENT).hexdigest(), len(CONTENT))


def fetch(folder: Path, archive: Archive) -> bytes:
    (file,) = Downloader(folder, urllib_transport).fetch([archive])
    return file.read_bytes()


def write_partial(folder: Path, data: bytes) -> Path:
    (folder / ARCHIVES_FOLDER).mkdir()
    (file := folder / ARCHIVES_FOLDER / "a.conda").write_bytes(data)
    return file


@pytest.mark.parametrize("size", [len(CONTENT), 0], ids=["known size", "unknown size"])
def test_cut_connections_resume_and_a_complete_archive_is_not_requested_again(
    mirror: PackageMirror, archive: Archive, tmp_path: Path, size: int
) -> None:
    mirror.cuts = [30_000, 0, 0, 0, 50_000]
    assert fetch(tmp_path, replace(archive, size=size)) == fetch(tmp_path, archive) == CONTENT
    assert mirror.offsets == [0, *[30_000] * 4, 80_000]


def test_silent_connection_is_replaced(
    mirror: PackageMirror, archive: Archive, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(transfer, "READ_TIMEOUT_SECONDS", 0.5)
    mirror.cuts, mirror.goes_silent = [30_000], True
    assert fetch(tmp_path, archive) == CONTENT
    assert mirror.offsets[-1] >= 30_000


def test_next_run_resumes_after_an_outage(
    mirror: PackageMirror, archive: Archive, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(transfer, "RETRY_SECONDS", 0.1)
    mirror.cuts = [90_000, *[0] * 1000]
    with pytest.raises(DownloadInterruptedError, match="stopped after 90,000 bytes"):
        fetch(tmp_path, archive)
    mirror.cuts, mirror.offsets = [], []
    assert fetch(tmp_path, archive) == CONTENT
    assert mirror.offsets == [90_000]


@pytest.mark.parametrize("cuts", [[], [100], [300, 5000]])
def test_server_that_ignores_ranges_sends_the_archive_once_more(
    mirror: PackageMirror, archive: Archive, tmp_path: Path, cuts: list[int]
) -> None:
    mirror.supports_ranges, mirror.cuts = False, [40_000]
    mirror.cuts += cuts
    assert fetch(tmp_path, archive) == CONTENT


@pytest.mark.parametrize("status", [400, 403, 501, 0])
def test_refused_range_falls_back_to_the_whole_archive(
    mirror: PackageMirror, archive: Archive, tmp_path: Path, status: int
) -> None:
    write_partial(tmp_path, CONTENT[:50_000])
    mirror.range_status = status
    assert fetch(tmp_path, archive) == CONTENT


def test_parts_of_a_range_are_kept(mirror: PackageMirror, archive: Archive, tmp_path: Path) -> None:
    write_partial(tmp_path, CONTENT[:50_000])
    mirror.max_range_bytes = 20_000
    assert fetch(tmp_path, archive) == CONTENT
    assert mirror.offsets == [50_000, 70_000, 90_000]


def test_server_that_ignores_ranges_and_always_cuts_is_given_up(
    mirror: PackageMirror, archive: Archive, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(transfer, "RETRY_SECONDS", 0.1)
    mirror.supports_ranges, mirror.cuts = False, [40_000] * 1000
    with pytest.raises(DownloadInterruptedError):
        fetch(tmp_path, archive)
    assert mirror.cuts


@pytest.mark.parametrize("length", [10, 50_000, len(CONTENT), len(CONTENT) + 1])
def test_damaged_partial_file_is_replaced(archive: Archive, tmp_path: Path, length: int) -> None:
    write_partial(tmp_path, bytes(length))
    assert fetch(tmp_path, archive) == CONTENT


def test_archive_with_another_hash_is_refused_and_discarded(
    mirror: PackageMirror, archive: Archive, tmp_path: Path
) -> None:
    with pytest.raises(RuntimeUnavailableError, match=r"a\.conda is damaged"):
        fetch(tmp_path, replace(archive, sha256="0" * 64))
    assert (mirror.offsets, (tmp_path / ARCHIVES_FOLDER / "a.conda").read_bytes()) == ([0], b"")


def test_login_page_does_not_spoil_what_has_arrived(
    mirror: PackageMirror, archive: Archive, tmp_path: Path
) -> None:
    file = write_partial(tmp_path, CONTENT[:1000])
    mirror.files["/a.conda"], mirror.supports_ranges = b"<p>Sign in to the Wi-Fi</p>" * 100, False
    with pytest.raises(DownloadInterruptedError, match="aren't this archive"):
        fetch(tmp_path, archive)
    assert file.read_bytes() == CONTENT[:1000]


@pytest.mark.parametrize(("status", "attempts"), [(404, 1), (503, 2), (0, 2)])
def test_source_that_sends_nothing_fails_quickly(
    archive: Archive, tmp_path: Path, status: int, attempts: int
) -> None:
    requests = []

    def refuse(url: str, *_: object) -> None:
        requests.append(url)
        raise RequestError("refused", status)

    with pytest.raises(RuntimeUnavailableError, match=r"a\.conda: refused") as caught:
        Downloader(tmp_path, refuse).fetch([archive])
    assert (type(caught.value), len(requests)) == (RuntimeUnavailableError, attempts)


def test_full_disk_is_not_retried_as_a_network_failure(archive: Archive, tmp_path: Path) -> None:
    def fill_disk(_url: str, _headers: object, writer: ResponseWriter) -> None:
        writer.error = OSError(errno.ENOSPC, "No space left on device")
        raise RequestError("the writer failed")

    with pytest.raises(OSError, match="No space left"):
        Downloader(tmp_path, fill_disk).fetch([archive])
