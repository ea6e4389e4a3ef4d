"""Installs packages from conda-forge. It is a standalone script, because only it needs py-rattler.

    python -I conda_forge.py LIBRARY CACHE FOLDER FINAL PACKAGE ...
    python -I conda_forge.py --pinned LIBRARY CACHE FOLDER PLATFORM/ARCHIVE=SHA256 ...

LIBRARY is the folder with py-rattler. The packages are installed into FOLDER, which is later renamed to FINAL. FINAL
is written into the packages as their prefix, and PostgreSQL finds its time zones there.

With `--pinned`, exactly these archives are downloaded into CACHE, verified, and unpacked into FOLDER.

Mirrors and proxies are taken from pixi's configuration, $CONDA_CHANNEL_ALIAS and $HTTPS_PROXY.
"""

from __future__ import annotations

import hashlib
import importlib
import os
import sys
from pathlib import Path
from typing import Any

PREFIX_LENGTH = 255
"""The length of the placeholder prefix that conda's packages are compiled with.

A copy of PostgreSQL's folder works only with a prefix of this length, because PostgreSQL compares the prefix with its
own location using a length computed at compile time. The prefix is padded with slashes.
"""


def export_proxy_settings(http: str | None, https: str | None, no_proxy: list[str]) -> None:
    """Export pixi's proxies unless the environment sets its own. py-rattler reads only the environment."""
    names = ("http_proxy", "https_proxy", "all_proxy")
    if not any(os.environ.get(name) or os.environ.get(name.upper()) for name in names):
        settings = {"http_proxy": http, "https_proxy": https, "no_proxy": ",".join(no_proxy)}
        os.environ.update({name: value for name, value in settings.items() if value})


def load_settings() -> tuple[Any, Any]:
    """Return py-rattler's configuration and the channel conda-forge, with the user's mirrors and proxies."""
    import rattler  # noqa: PLC0415 - only importable once LIBRARY is on sys.path

    config = rattler.Config.load_from_default_locations("pixi")
    export_proxy_settings(config.proxy_http, config.proxy_https, config.proxy_non_proxy_hosts)
    alias = os.environ.get("CONDA_CHANNEL_ALIAS")
    return config, rattler.Channel("conda-forge", rattler.ChannelConfig(alias) if alias else None)


async def unpack_pinned(cache: str, folder: str, *pins: str) -> None:
    import rattler  # noqa: PLC0415 - only importable once LIBRARY is on sys.path

    config, channel = load_settings()
    streaming = importlib.import_module("rattler.package_streaming")
    client = rattler.Client.from_config(config)
    for pin in pins:
        name, _, expected = pin.partition("=")
        archive = Path(cache, Path(name).name)
        with archive.open("w+b") as file:
            await streaming.download_to_writer(client, f"{channel.base_url}{name}", file)
            file.seek(0)
            if (actual := hashlib.file_digest(file, "sha256").hexdigest()) != expected:
                raise ValueError(f"{archive.name} is damaged: its SHA-256 is {actual}, not {expected}")
        streaming.extract(archive, Path(folder, archive.stem))


async def install_packages(cache: str, folder: str, final_prefix: str, *packages: str) -> None:
    import rattler  # noqa: PLC0415 - only importable once LIBRARY is on sys.path

    config, channel = load_settings()
    records = await rattler.solve(
        [channel],
        list(packages),
        gateway=rattler.Gateway.from_config(config, cache_dir=Path(cache, "index")),
        virtual_packages=rattler.VirtualPackage.detect(),
    )
    await rattler.install(
        records,
        folder,
        alternative_target_prefix=final_prefix.ljust(PREFIX_LENGTH, "/"),
        cache_dir=Path(cache, "packages"),
        show_progress=False,
        config=config,
    )


def main(*arguments: str) -> None:
    import asyncio  # noqa: PLC0415 - slow, and every `aurora-lab` command imports this module

    is_pinned = arguments[0] == "--pinned"
    library, *rest = arguments[1:] if is_pinned else arguments
    sys.path.insert(0, library)
    message = ""
    try:
        asyncio.run(unpack_pinned(*rest) if is_pinned else install_packages(*rest))
    except Exception as error:
        message = str(error) or repr(error)
    sys.stderr.write(message)
    sys.stderr.flush()
    # Skip interpreter shutdown, which sometimes crashes because py-rattler's threads are still running.
    os._exit(1 if message else 0)


if __name__ == "__main__":
    main(*sys.argv[1:])
