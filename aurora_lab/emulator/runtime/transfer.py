"""Fetches archives over HTTP, resumes them with range requests, and verifies their checksums.

It runs in a child of `downloads.run_download`. As a program, it fetches one archive with urllib:

    python -m aurora_lab.emulator.runtime.transfer FOLDER URL NAME SHA256 SIZE

py-rattler, uv and pip all discard an unfinished download, so they only resolve and unpack. Requests to conda-forge go
through py-rattler's client, which applies the user's mirrors, proxies and certificates. A channel's index isn't
resumed.
"""

import hashlib
import json
import os
import sys
import urllib.error
import urllib.request
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from http import HTTPStatus
from http.client import HTTPException
from io import BufferedRandom
from pathlib import Path
from time import monotonic, sleep
from typing import BinaryIO, NoReturn

from aurora_lab.common.wording import one_line
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.emulator.runtime.downloads import ARCHIVES_FOLDER, MANIFEST_FILE, DownloadInterruptedError

READ_TIMEOUT_SECONDS = 30.0
"""When a silent connection is replaced with a new one."""
RETRY_SECONDS = 60.0
"""How long to reconnect without getting any further."""
MIN_BACKOFF_SECONDS = 0.05
MAX_BACKOFF_SECONDS = 5.0
FIRST_ATTEMPTS = 2
"""The attempts before anything has arrived. They are few, so that a machine without a network fails quickly."""
CHUNK_BYTES = 1 << 16
HEAD_BYTES = 256
"""How much of a response is compared with the start of the file."""
_TRANSIENT_STATUSES = (HTTPStatus.REQUEST_TIMEOUT, HTTPStatus.TOO_MANY_REQUESTS)


@dataclass(frozen=True, slots=True)
class Archive:
    url: str
    name: str
    sha256: str
    size: int
    """0 if the index doesn't say."""


class RequestError(Exception):
    """A request failed, or its response was cut off. `status` is 0 unless the server sent an error."""

    def __init__(self, cause: object, status: int = 0) -> None:
        super().__init__(one_line(cause))
        self.status = status


class ResponseWriter:
    """Appends a response to a partial file, or starts the file again if the server has ignored the range.

    py-rattler doesn't reveal a response's status, so a whole archive is recognized by its first bytes.
    """

    def __init__(self, file: BinaryIO) -> None:
        self._file = file
        file.seek(0)
        self._file_head = file.read(HEAD_BYTES)
        self._response_head = b""
        if len(self._file_head) < HEAD_BYTES:
            self._file_head = b""
            file.truncate(0)
        self.offset = file.seek(0, os.SEEK_END)
        """The position in the archive at which the response starts."""
        self.received = 0
        self.error: OSError | None = None
        """A failure of the disk, which an HTTP client would report like one of the network."""

    def write(self, data: bytes) -> None:
        self.received += len(data)
        try:
            self._file.write(data)
            if len(self._response_head) < HEAD_BYTES:
                self._response_head += data
                if self.offset and self._response_head.startswith(self._file_head):
                    self.offset = self._file.truncate(0)
                    self._file.write(self._response_head)
            self._file.flush()
        except OSError as error:
            self.error = error
            raise

    def has_received_text(self) -> bool:
        """Whether the response starts with text, and so can't be a part of a compressed archive."""
        return "\ufffd" not in self._response_head[:HEAD_BYTES].decode(errors="replace")[:-1]


Transport = Callable[[str, dict[str, str], ResponseWriter], None]
"""Sends a GET with these headers, and streams the body into the writer. Raises RequestError."""


class Downloader:
    """Fetches archives into a download folder, one at a time."""

    def __init__(self, folder: Path, transport: Transport) -> None:
        self._folder = folder
        self._transport = transport
        self._has_received = False

    def fetch(self, archives: Sequence[Archive]) -> list[Path]:
        """Return the verified files. Raises RuntimeUnavailableError or OSError."""
        paths = [self._folder / ARCHIVES_FOLDER / Path(archive.name).name for archive in archives]
        sizes = {path.name: archive.size for path, archive in zip(paths, archives, strict=True)}
        (self._folder / MANIFEST_FILE).write_text(json.dumps(sizes), encoding="utf-8")
        (self._folder / ARCHIVES_FOLDER).mkdir(exist_ok=True)
        for path, archive in zip(paths, archives, strict=True):
            with path.open("a+b") as file:
                self._fetch_verified(archive, file)
        return paths

    def _fetch_verified(self, archive: Archive, file: BufferedRandom) -> None:
        if _sha256(file) == archive.sha256:
            return
        for _ in range(2):  # the part that was resumed may be the damaged one
            was_resumed = self._complete(archive, file)
            if (actual := _sha256(file)) == archive.sha256:
                return
            file.truncate(0)
            if not was_resumed:
                break
        raise RuntimeUnavailableError(
            f"{archive.name} is damaged: its SHA-256 is {actual}, not {archive.sha256}"
        )

    def _complete(self, archive: Archive, file: BinaryIO) -> bool:
        """Request the rest of the file until it has arrived. Return whether it was pieced together.

        Some firewalls refuse or reset range requests. So the last attempt before giving up asks for the whole file.
        """
        furthest = file.seek(0, os.SEEK_END)
        advanced_at = monotonic()
        failures = 0
        use_range = True
        while True:
            writer = ResponseWriter(file)
            try:
                self._request(archive, file, writer, use_range)
            except RequestError as error:
                if writer.offset and error.status == HTTPStatus.REQUESTED_RANGE_NOT_SATISFIABLE:
                    return True
                if (size := file.seek(0, os.SEEK_END)) > furthest:
                    furthest = size
                    advanced_at = monotonic()
                    failures = 0
                    self._has_received = True
                    use_range = True
                failures += 1
                is_refused = error.status // 100 == 4 and error.status not in _TRANSIENT_STATUSES
                is_exhausted = monotonic() - advanced_at > RETRY_SECONDS or (
                    failures >= FIRST_ATTEMPTS and not self._has_received
                )
                if (is_refused or is_exhausted) and use_range and writer.offset:
                    use_range = False
                elif is_refused or (is_exhausted and not size):
                    raise RuntimeUnavailableError(f"{archive.name}: {error}") from error
                elif is_exhausted:
                    raise DownloadInterruptedError(
                        f"{archive.name} stopped after {size:,} bytes, and the next attempt resumes there ({error})"
                    ) from error
                sleep(min(MIN_BACKOFF_SECONDS * 2**failures, MAX_BACKOFF_SECONDS))
            else:
                self._has_received = True
                return writer.offset > 0

    def _request(self, archive: Archive, file: BinaryIO, writer: ResponseWriter, use_range: bool) -> None:
        headers = {"Range": f"bytes={writer.offset}-"} if writer.offset and use_range else {}
        try:
            self._transport(archive.url, headers, writer)
        finally:
            if writer.error:
                raise writer.error
        if writer.offset + writer.received >= archive.size:
            return
        if headers and not writer.has_received_text():  # RFC 9110, 15.3.7
            raise RequestError("the server sent only a part of the range")
        file.truncate(writer.offset)  # it is something else, such as a Wi-Fi's login page
        raise RequestError(f"the server sent {writer.received:,} bytes that aren't this archive")


def _sha256(file: BufferedRandom) -> str:
    file.seek(0)
    return hashlib.file_digest(file, "sha256").hexdigest()


def urllib_transport(url: str, headers: dict[str, str], writer: ResponseWriter) -> None:
    """A `Transport` with the proxies and certificates that the environment names."""
    try:
        request = urllib.request.Request(url, headers=headers)
        with urllib.request.build_opener().open(request, timeout=READ_TIMEOUT_SECONDS) as response:
            while chunk := response.read1(CHUNK_BYTES):
                writer.write(chunk)
            if response.length:
                raise RequestError("the server closed the connection")
    except urllib.error.HTTPError as error:
        with error:
            raise RequestError(error, error.code) from error
    except (OSError, HTTPException) as error:
        raise RequestError(error) from error


def _ask_size(url: str) -> int:
    with suppress(OSError, HTTPException, ValueError):
        request = urllib.request.Request(url, method="HEAD")
        with urllib.request.urlopen(request, timeout=READ_TIMEOUT_SECONDS) as response:
            return int(response.headers.get("Content-Length", 0))
    return 0


def run_and_exit(job: Callable[[], object]) -> NoReturn:
    """Run a child's job, and report its failure in the way that `downloads.run_download` expects."""
    status = 0
    try:
        job()
    except Exception as error:
        sys.stderr.write(str(error) or repr(error))
        sys.stderr.flush()
        status = getattr(error, "exit_code", 1)
    # Skip interpreter shutdown, which sometimes crashes because py-rattler's threads are still running.
    os._exit(status)


def main(folder: str, url: str, name: str, sha256: str, size: str) -> None:
    Downloader(Path(folder), urllib_transport).fetch(
        [Archive(url, name, sha256, int(size) or _ask_size(url))]
    )


if __name__ == "__main__":
    run_and_exit(lambda: main(*sys.argv[1:]))
