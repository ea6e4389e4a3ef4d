"""Tools for a region that is started for one purpose and then removed: `drill`, `bench`, `torture`, pytest.

boto3 takes half as long to load as a region to start, so it's imported only when somebody needs it.
"""

from __future__ import annotations

import contextlib
import os
import shutil
import tempfile
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from functools import lru_cache
from pathlib import Path
from typing import IO, Any

import psutil
from filelock import FileLock

from aurora_lab.emulator.client import client
from aurora_lab.emulator.client.cleanup import clean_up_orphans
from aurora_lab.emulator.controlplane.home import (
    DEFAULT_REGION,
    DUMMY_KEY,
    DUMMY_SECRET,
    SHARED_MEMORY_DIR,
    Home,
    RegionInfo,
)
from aurora_lab.emulator.controlplane.orphans import kill_orphans
from aurora_lab.emulator.endpoints.certificates import create_shared_ca
from aurora_lab.emulator.runtime import ownership
from aurora_lab.emulator.runtime.package_cache import cache_folder


def new_home(name: str, *, memory: bool) -> Home:
    """An empty home in a temporary folder; in memory, if asked for and possible."""
    clean_up_orphans()
    base = str(SHARED_MEMORY_DIR) if memory and SHARED_MEMORY_DIR.is_dir() else tempfile.gettempdir()
    folder = Path(tempfile.mkdtemp(prefix=ownership.temp_prefix(name, base), dir=base))
    folder.chmod(0o755)
    return Home(folder / "home")


def remove_home(home: Home) -> None:
    """Remove what `new_home` has made."""
    ownership.terminate_owned_processes(home.folder.parent)  # a region that was still starting
    kill_orphans(home.data)  # the servers of a region that has crashed
    shutil.rmtree(home.data, ignore_errors=True)
    shutil.rmtree(home.folder.parent, ignore_errors=True)


def info_of(home: Home) -> RegionInfo:
    """The running region's addresses. Raises OSError if none runs."""
    info = home.info()
    if info is None:
        raise OSError("the region is not there")
    return info


def aws(home: Home, service: str = "rds", region: str = "") -> Any:
    """A boto3 client for the running region, in its own AWS Region or another one. Raises OSError."""
    info = info_of(home)
    return _client(service, region or info.region, info.url)


@lru_cache(maxsize=16)
def _client(service: str, region: str, url: str) -> Any:
    import boto3  # type: ignore[import-untyped]  # noqa: PLC0415
    from botocore.config import Config  # noqa: PLC0415

    return boto3.client(
        service,
        region_name=region,
        endpoint_url=url,
        aws_access_key_id=DUMMY_KEY,
        aws_secret_access_key=DUMMY_SECRET,
        config=Config(retries={"max_attempts": 1}),
    )


def way_to(home: Home, host: str, user: str, password: str) -> dict[str, Any]:
    """psycopg's options to connect to an endpoint by name, with TLS checked. Raises OSError."""
    info = info_of(home)
    return {
        "host": host,
        "hostaddr": info.address,
        "port": info.port,
        "user": user,
        "password": password,
        "dbname": "postgres",
        "sslmode": "verify-full",
        "sslrootcert": str(home.ca_file),
        "autocommit": True,
    }


def _templates() -> Path:
    """Where all such regions share their template, which takes a second or two to make."""
    return cache_folder() / "templates"


def _launch(
    arguments: Sequence[str], folder: Path, environment: Mapping[str, str], errors: IO[bytes]
) -> client.RegionProcess:
    """Start a region that ends with this process, even if that is killed."""
    own = ("--short-lived", "--owner", str(os.getpid()))
    return client.launch_subprocess(
        [*arguments, *own], folder, {**environment, **ownership.owner_environment()}, errors
    )


@contextmanager
def own_region(name: str, progress: Callable[[str], None] = lambda _step: None) -> Iterator[Home]:
    """A region in memory, if there is memory-backed disk, or in a temporary folder. It is removed afterwards."""
    templates = _templates()
    with own_home(name, memory=True) as home:
        with (
            contextlib.suppress(OSError),
            FileLock(f"{templates}.lock"),
        ):  # without a spare, it makes its own CA
            create_shared_ca(templates, DEFAULT_REGION)
        client.start_region(home, "embedded", progress=progress, templates=templates, launcher=_launch)
        yield home


@contextmanager
def own_home(name: str, *, memory: bool) -> Iterator[Home]:
    """As `new_home`. A region that was started on it is stopped afterwards, and nothing stays."""
    home = new_home(name, memory=memory)
    try:
        yield home
    finally:
        try:
            with contextlib.suppress(client.RegionError, OSError, psutil.Error):
                client.stop_region(home)
        finally:
            remove_home(home)


@contextmanager
def starting_region(name: str, progress: Callable[[str], None]) -> Iterator[Callable[[], Home]]:
    """Like `own_region`, but it goes on while the region starts; the function that it yields waits for that."""
    with ExitStack() as stack, ThreadPoolExecutor(1) as thread:
        region = thread.submit(stack.enter_context, own_region(name, progress))
        _client("rds", DEFAULT_REGION, "http://localhost")  # the first one takes longest, and asks nobody
        yield region.result
