"""Installs packages from conda-forge. It runs in a child process, because only it needs py-rattler.

    python -m aurora_lab.emulator.runtime.conda_forge STAGING DOWNLOADS install FINAL PACKAGE ...
    python -m aurora_lab.emulator.runtime.conda_forge STAGING DOWNLOADS unpack PLATFORM/ARCHIVE SHA256 SIZE

STAGING/library has py-rattler. Archives are kept in the folder DOWNLOADS, and the result is STAGING/installed.

`install` resolves the packages' dependencies. It writes FINAL into them as their prefix, because the result is later
renamed to it, and PostgreSQL finds its time zones there. `unpack` takes exactly one archive, and reads no index.

Every request goes through py-rattler's client. So mirrors, proxies, certificates and credentials are taken from
pixi's configuration, $CONDA_CHANNEL_ALIAS, $HTTPS_PROXY and $SSL_CERT_FILE, which `company_network.py` sets.
"""

import asyncio
import os
import re
import sys
from contextlib import suppress
from importlib import import_module
from pathlib import Path
from time import monotonic
from typing import Any

from aurora_lab.emulator.runtime import transfer
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.emulator.runtime.downloads import POLL_SECONDS, NoBuildError
from aurora_lab.emulator.runtime.transfer import Archive, Downloader, RequestError, ResponseWriter

PREFIX_LENGTH = 255
"""The length of the placeholder prefix that conda's packages are compiled with.

A copy of PostgreSQL's folder works only with a prefix of this length, because PostgreSQL compares the prefix with its
own location using a length computed at compile time. The prefix is padded with slashes.
"""
_HTTP_STATUS = re.compile(r"HTTP status \w+ error \((\d{3})")


def export_proxy_settings(http: str | None, https: str | None, no_proxy: list[str]) -> None:
    """Export pixi's proxies unless the environment sets its own. py-rattler reads only the environment."""
    names = ("http_proxy", "https_proxy", "all_proxy")
    if not any(os.environ.get(name) or os.environ.get(name.upper()) for name in names):
        settings = {"http_proxy": http, "https_proxy": https, "no_proxy": ",".join(no_proxy)}
        os.environ.update({name: value for name, value in settings.items() if value})


class CondaForge:
    """The channel, as the user's mirrors and proxies present it."""

    def __init__(self, staging: Path, downloads: Path) -> None:
        sys.path.insert(0, str(staging / "library"))
        self._rattler = rattler = import_module("rattler")
        self._streaming = import_module("rattler.package_streaming")
        self._staging = staging
        self._downloads = downloads
        self._config = config = rattler.Config.load_from_default_locations("pixi")
        export_proxy_settings(config.proxy_http, config.proxy_https, config.proxy_non_proxy_hosts)
        alias = os.environ.get("CONDA_CHANNEL_ALIAS")
        self._channel = rattler.Channel("conda-forge", rattler.ChannelConfig(alias) if alias else None)
        self._client = rattler.Client.from_config(config)
        self._downloader = Downloader(downloads, lambda *request: asyncio.run(self._get(*request)))

    def unpack(self, path: str, sha256: str, size: str) -> None:
        try:
            (file,) = self._downloader.fetch(
                [Archive(f"{self._channel.base_url}{path}", path, sha256, int(size))]
            )
        except RuntimeUnavailableError as error:
            cause = error.__cause__
            if (
                type(error) is RuntimeUnavailableError
                and isinstance(cause, RequestError)
                and not cause.status
            ):
                # py-rattler says why it can't connect only when it reads an index.
                with suppress(NoBuildError):
                    asyncio.run(self._solve(["no-such-package"]))
            raise
        self._streaming.extract(file, self._staging / "installed")

    def install(self, final_prefix: str, *packages: str) -> None:
        records = asyncio.run(self._solve(list(packages)))
        # py-rattler itself reads a channel on disk, and verifies an old package by its MD5.
        remote = [record for record in records if record.sha256 and not record.url.startswith("file:")]
        files = self._downloader.fetch(
            [
                Archive(record.url, record.file_name, record.sha256.hex(), record.size or 0)
                for record in remote
            ]
        )
        for record, file in zip(remote, files, strict=True):
            record.url = file.absolute().as_uri()
        asyncio.run(
            self._rattler.install(
                records,
                self._staging / "installed",
                alternative_target_prefix=final_prefix.ljust(PREFIX_LENGTH, "/"),
                cache_dir=self._staging / "packages",
                show_progress=False,
                config=self._config,
            )
        )

    async def _solve(self, packages: list[str]) -> Any:
        rattler = self._rattler
        try:
            return await rattler.solve(
                [self._channel],
                packages,
                gateway=rattler.Gateway.from_config(self._config, cache_dir=self._downloads / "index"),
                virtual_packages=rattler.VirtualPackage.detect(),
            )
        except Exception as error:
            if "Cannot solve" in str(error):
                raise NoBuildError(str(error)) from error
            raise

    async def _get(self, url: str, headers: dict[str, str], writer: ResponseWriter) -> None:
        # Only a client can have headers. Requests without any share one, and with it a connection.
        client = self._rattler.Client.from_config(self._config, headers=headers) if headers else self._client
        request = asyncio.create_task(self._streaming.download_to_writer(client, url, writer))
        received = 0
        received_at = monotonic()
        while not request.done():
            if writer.received != received:
                received = writer.received
                received_at = monotonic()
            elif monotonic() - received_at > transfer.READ_TIMEOUT_SECONDS:
                raise RequestError("timed out")  # `asyncio.run` cancels the request
            await asyncio.wait([request], timeout=POLL_SECONDS)
        if error := request.exception():
            status = _HTTP_STATUS.search(str(error))
            raise RequestError(error, int(status[1]) if status else 0)


def main(staging: str, downloads: str, action: str, *arguments: str) -> None:
    channel = CondaForge(Path(staging), Path(downloads))
    if action == "unpack":
        channel.unpack(*arguments)
    else:
        channel.install(*arguments)


if __name__ == "__main__":
    transfer.run_and_exit(lambda: main(*sys.argv[1:]))
