"""Starts, connects to and removes temporary regions for `drill`, `bench`, `torture` and pytest.

boto3 is imported lazily, because loading it takes half as long as starting a region.
"""

import contextlib
import os
import shutil
import tempfile
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from functools import lru_cache
from pathlib import Path
from typing import IO, Any

import psutil
from filelock import FileLock
lazy import boto3  # type: ignore[import-untyped]
lazy from botocore.config import Config

from aurora_lab.common.home import (
    DEFAULT_REGION,
    DUMMY_KEY,
    DUMMY_SECRET,
    SHARED_MEMORY_DIR,
    Home,
    RegionInfo,
)
from aurora_lab.common.type_aliases import Environment, LineWriter
from aurora_lab.emulator.client import client
from aurora_lab.emulator.client.cleanup import clean_up_orphans
from aurora_lab.emulator.controlplane.orphans import kill_orphans
from aurora_lab.emulator.endpoints.certificates import create_shared_ca
from aurora_lab.emulator.runtime import ownership
from aurora_lab.emulator.runtime.package_cache import cache_folder

ConnectParams = dict[str, Any]
"""Keyword arguments for `psycopg.connect`."""


def create_temporary_home(name: str, *, in_memory: bool) -> Home:
    """Create an empty home in a temporary folder. With `in_memory`, use a tmpfs if there is one."""
    clean_up_orphans()
    base = str(SHARED_MEMORY_DIR) if in_memory and SHARED_MEMORY_DIR.is_dir() else tempfile.gettempdir()
    folder = Path(tempfile.mkdtemp(prefix=ownership.temp_prefix(name, base), dir=base))
    folder.chmod(0o755)
    return Home(folder / "home")


def remove_temporary_home(home: Home) -> None:
    """Stop the processes that still use a temporary home, and delete it."""
    ownership.terminate_owned_processes(home.folder.parent)  # a region that was still starting
    kill_orphans(home.data)  # the servers of a region that has crashed
    shutil.rmtree(home.data, ignore_errors=True)
    shutil.rmtree(home.folder.parent, ignore_errors=True)


def require_region_info(home: Home) -> RegionInfo:
    """Return the addresses of the running region. Raise OSError if it isn't running."""
    info = home.info()
    if info is None:
        raise OSError("the region isn't running")
    return info


def aws_client(home: Home, service: str = "rds", region: str = "") -> Any:
    """Return a boto3 client for the running region, by default in its main AWS Region. May raise OSError."""
    info = require_region_info(home)
    return _cached_client(service, region or info.region, info.url)


@lru_cache(maxsize=16)
def _cached_client(service: str, region: str, url: str) -> Any:
    return boto3.client(
        service,
        region_name=region,
        endpoint_url=url,
        aws_access_key_id=DUMMY_KEY,
        aws_secret_access_key=DUMMY_SECRET,
        config=Config(retries={"max_attempts": 1}),
    )


def psycopg_options(home: Home, host: str, user: str, password: str) -> ConnectParams:
    """Return psycopg's options for connecting to an endpoint by name, verifying TLS. May raise OSError."""
    info = require_region_info(home)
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


def _launch_owned_region(
    arguments: Sequence[str], folder: Path, environment: Environment, stderr: IO[bytes]
) -> client.RegionProcess:
    """Start a region that exits with this process, even if this process is killed."""
    owner_options = ("--short-lived", "--owner", str(os.getpid()))
    return client.launch_subprocess(
        [*arguments, *owner_options], folder, {**environment, **ownership.owner_environment()}, stderr
    )


@contextmanager
def temporary_region(name: str, progress: LineWriter = lambda _step: None) -> Iterator[Home]:
    """Start a region in a temporary home, in memory if possible, and remove it afterwards."""
    # Temporary regions share the template for new volumes, because it takes a second or two to build.
    templates = cache_folder() / "templates"
    with temporary_home(name, in_memory=True) as home:
        # Without a spare CA, the region creates one itself.
        with (
            contextlib.suppress(OSError),
            FileLock(f"{templates}.lock"),
        ):
            create_shared_ca(templates, DEFAULT_REGION)
        client.start_region(
            home, "embedded", progress=progress, templates=templates, launcher=_launch_owned_region
        )
        yield home


@contextmanager
def temporary_home(name: str, *, in_memory: bool) -> Iterator[Home]:
    """Yield a temporary home. Afterwards, stop any region that runs in it and delete it."""
    home = create_temporary_home(name, in_memory=in_memory)
    try:
        yield home
    finally:
        try:
            with contextlib.suppress(client.RegionError, OSError, psutil.Error):
                client.stop_region(home)
        finally:
            remove_temporary_home(home)


@contextmanager
def start_region_in_background(name: str, progress: LineWriter) -> Iterator[Callable[[], Home]]:
    """Start a `temporary_region` in another thread, and yield a function that waits for it and returns its home."""
    with ExitStack() as stack, ThreadPoolExecutor(1) as executor:
        future = executor.submit(stack.enter_context, temporary_region(name, progress))
        _cached_client("rds", DEFAULT_REGION, "http://localhost")  # warms up boto3; sends no request
        yield future.result
