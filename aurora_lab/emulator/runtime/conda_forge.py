"""Installs packages from conda-forge: a program of its own, because it alone needs conda's library py-rattler.

    python -I conda_forge.py LIBRARY CACHE FOLDER FINAL PACKAGE ...

LIBRARY is the folder with py-rattler. The packages are installed into FOLDER, which is later renamed to FINAL:
that path is written into them. There, PostgreSQL finds its time zones.

Who gets conda's packages from another server, or by a proxy, has set that up for pixi, in $CONDA_CHANNEL_ALIAS or in
$HTTPS_PROXY; all are followed here.
"""

from __future__ import annotations

import os
import sys
from pathlib import Path

BUILT_FOR = 255
"""The length of the path for which conda's packages are compiled.

Only with a path of this length does PostgreSQL work in copies of its folder, too: it compares the path with its
own place, by a length that the compiler has computed. Slashes at the end fill it up.
"""


def lead_by_proxies(http: str | None, https: str | None, without: list[str]) -> None:
    """Use the proxies of pixi's configuration, unless the environment has others: the library only reads that."""
    names = ("http_proxy", "https_proxy", "all_proxy")
    if not any(os.environ.get(name) or os.environ.get(name.upper()) for name in names):
        known = {"http_proxy": http, "https_proxy": https, "no_proxy": ",".join(without)}
        os.environ.update({name: value for name, value in known.items() if value})


async def install(cache: Path, folder: str, final: str, packages: list[str]) -> None:
    import rattler  # noqa: PLC0415 - found in LIBRARY

    config = rattler.Config.load_from_default_locations("pixi")
    lead_by_proxies(config.proxy_http, config.proxy_https, config.proxy_non_proxy_hosts)
    alias = os.environ.get("CONDA_CHANNEL_ALIAS")
    builds = await rattler.solve(
        [rattler.Channel("conda-forge", rattler.ChannelConfig(alias) if alias else None)],
        packages,
        gateway=rattler.Gateway.from_config(config, cache_dir=cache / "index"),
        virtual_packages=rattler.VirtualPackage.detect(),
    )
    await rattler.install(
        builds,
        folder,
        alternative_target_prefix=final.ljust(BUILT_FOR, "/"),
        cache_dir=cache / "packages",
        show_progress=False,
        config=config,
    )


def main(library: str, cache: str, folder: str, final: str, *packages: str) -> None:
    import asyncio  # noqa: PLC0415 - each `aurora-lab` command loads this file for its constant

    sys.path.insert(0, library)
    said = ""
    try:
        asyncio.run(install(Path(cache), folder, final, list(packages)))
    except Exception as error:
        said = str(error) or repr(error)
    sys.stderr.write(said)
    sys.stderr.flush()
    # Without Python's own ending, which crashes now and then, because the library's threads still run.
    os._exit(1 if said else 0)


if __name__ == "__main__":
    main(*sys.argv[1:])
