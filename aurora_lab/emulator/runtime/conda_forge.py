"""Installs packages from conda-forge. It is a standalone script, because only it needs py-rattler.

    python -I conda_forge.py LIBRARY CACHE FOLDER FINAL PACKAGE ...

LIBRARY is the folder with py-rattler. The packages are installed into FOLDER, which is later renamed to FINAL. FINAL
is written into the packages as their prefix, and PostgreSQL finds its time zones there.

Mirrors and proxies are taken from pixi's configuration, $CONDA_CHANNEL_ALIAS and $HTTPS_PROXY.
"""

from __future__ import annotations

import os
import sys
from pathlib import Path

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


async def install_packages(cache: Path, folder: str, final_prefix: str, packages: list[str]) -> None:
    import rattler  # noqa: PLC0415 - only importable once LIBRARY is on sys.path

    config = rattler.Config.load_from_default_locations("pixi")
    export_proxy_settings(config.proxy_http, config.proxy_https, config.proxy_non_proxy_hosts)
    alias = os.environ.get("CONDA_CHANNEL_ALIAS")
    records = await rattler.solve(
        [rattler.Channel("conda-forge", rattler.ChannelConfig(alias) if alias else None)],
        packages,
        gateway=rattler.Gateway.from_config(config, cache_dir=cache / "index"),
        virtual_packages=rattler.VirtualPackage.detect(),
    )
    await rattler.install(
        records,
        folder,
        alternative_target_prefix=final_prefix.ljust(PREFIX_LENGTH, "/"),
        cache_dir=cache / "packages",
        show_progress=False,
        config=config,
    )


def main(library: str, cache: str, folder: str, final_prefix: str, *packages: str) -> None:
    import asyncio  # noqa: PLC0415 - slow, and every `aurora-lab` command imports this module

    sys.path.insert(0, library)
    message = ""
    try:
        asyncio.run(install_packages(Path(cache), folder, final_prefix, list(packages)))
    except Exception as error:
        message = str(error) or repr(error)
    sys.stderr.write(message)
    sys.stderr.flush()
    # Skip interpreter shutdown, which sometimes crashes because py-rattler's threads are still running.
    os._exit(1 if message else 0)


if __name__ == "__main__":
    main(*sys.argv[1:])
