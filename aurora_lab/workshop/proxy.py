"""JupyterHub's own proxy, from conda-forge. It needs Node.js, which a teacher shouldn't have to install.

`python -m aurora_lab.workshop.proxy` downloads it ahead of time.
"""

import asyncio
import sys
from pathlib import Path

import psutil
from jupyterhub.proxy import ConfigurableHTTPProxy  # type: ignore[import-untyped]

from aurora_lab.emulator.runtime import package_cache
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.emulator.runtime.progress_bar import show_progress
from aurora_lab.workshop.https import is_loopback

PROGRAM = "configurable-http-proxy"
VERSION = "5.2.0"


class DownloadedProxy(ConfigurableHTTPProxy):  # type: ignore[misc]
    """Runs the downloaded proxy, unless the configuration has a command of its own."""

    command: list[str]
    public_url: str

    async def start(self) -> None:
        if self.ssl_cert:
            # JupyterHub announces `http` if its command line has a port.
            self.public_url = self.public_url.replace("http:", "https:")
        elif not is_loopback(self.public_url):
            sys.exit(
                "Without a certificate, passwords would travel in clear text. Add one, or --ip=127.0.0.1."
            )
        if self.command == [PROGRAM]:
            try:
                self.command = await asyncio.to_thread(ensure_proxy)
            except (RuntimeUnavailableError, OSError) as error:
                advice = "To use an installed one, set c.ConfigurableHTTPProxy.command to its full path."
                raise RuntimeError(f"{PROGRAM} can't be downloaded: {error} {advice}") from None
        remove_stale_pid_file(Path(self.pid_file))
        await super().start()
        # The hub adds these routes later. Until then, it would tell running servers' tabs that they have stopped.
        await self.add_all_users(self.app.users)


def remove_stale_pid_file(path: Path) -> None:
    """JupyterHub kills whatever has that pid. After a reboot, or in a restarted container, it may be the hub itself."""
    try:
        # The hub passes this option to any proxy that it starts.
        is_proxy = "--error-target" in psutil.Process(int(path.read_text())).cmdline()
    except OSError:
        return
    except ValueError, psutil.Error:
        is_proxy = False
    if not is_proxy:
        path.unlink()


def ensure_proxy() -> list[str]:
    """Return the proxy's command. Raises RuntimeUnavailableError and OSError."""
    package = f"{PROGRAM}-{VERSION}"
    folders = [
        package_cache.install_path(cache, package)
        for cache in (package_cache.cache_folder(), package_cache.SHARED_CACHE)
    ]
    if not any(folder.is_dir() for folder in folders):
        target = folders[0]
        with package_cache.install_lock(target), show_progress(target.parent, "", sys.stderr):
            if not target.is_dir():
                with package_cache.staging_folder(target) as staging:
                    package_cache.install_conda_packages([f"{PROGRAM}={VERSION}"], staging, target)
                    package_cache.make_world_readable(staging / "tree")
                    (staging / "tree").rename(target)
    programs = next(folder for folder in folders if folder.is_dir()) / "bin"
    return [str(programs / "node"), str(programs / PROGRAM)]


if __name__ == "__main__":
    ensure_proxy()
