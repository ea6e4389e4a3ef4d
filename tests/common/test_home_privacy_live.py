"""Tests that other users of the machine can't read a region's files or connect to it."""

import os
import shutil
from pathlib import Path

import pytest

from aurora_lab.common.home import Home
from aurora_lab.course.kernel.kernel_connection import find_psql_folder
from aurora_lab.course.records.progress import ProgressLog
from support.commands import run_command
from support.live.region import (
    MASTER_USERNAME,
    PASSWORD,
    LocalRegion,
    make_short_temp_folder,
    start_local_region,
)
from support.other_user import run_as_user

pytestmark = pytest.mark.extended

IS_ROOT = os.geteuid() == 0
OTHER_UID = 4711

LIST_ACCESSIBLE = """import os, sys
for top in sys.argv[1:]:
    for folder, _, files in os.walk(top):
        if os.access(folder, os.W_OK):
            print(folder)
        for name in files:
            path = os.path.join(folder, name)
            if os.access(path, os.R_OK) or os.access(path, os.W_OK):
                print(path)
for path in sys.stdin.read().splitlines():
    if os.access(path, os.R_OK):
        print(path)
"""
"""Prints the readable or writable paths below the given folders, and the readable ones among those on stdin."""


CONNECT = """import socket, ssl, sys
host, port, name = sys.argv[1:]
client = socket.create_connection((host, int(port)), timeout=20)
client.sendall(bytes([0, 0, 0, 8, 4, 210, 22, 47]))
assert client.recv(1) == b"S"
context = ssl.create_default_context()
context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
client = context.wrap_socket(client, server_hostname=name)
startup = b"\\0\\3\\0\\0user\\0teacher\\0\\0"
client.sendall((len(startup) + 4).to_bytes(4, "big") + startup)
print(client.recv(4096))
"""
"""Sends a PostgreSQL startup packet, and prints the response."""

FETCH_CA = """import http.client, sys
connection = http.client.HTTPConnection("127.0.0.1", int(sys.argv[1]), timeout=20)
connection.request("GET", "/_lab/global-bundle.pem")
print(connection.getresponse().read().decode(), end="")
"""
"""Downloads the CA certificate, whose folder only the region's owner may enter."""


def log_in_directly(region: LocalRegion, user: int | None = None) -> str:
    """Log in at a server's port with the right password, bypassing the router, and return psql's output."""
    (file,) = region.home.data.glob("clusters/*/instances/*/postmaster.pid")
    port = file.read_text().splitlines()[3]
    psql = f"{find_psql_folder()}/psql"
    conninfo = f"host=127.0.0.1 port={port} user={MASTER_USERNAME} dbname=postgres sslmode=require"
    command = [psql, "--no-psqlrc", "-Atc", "SELECT 'in'", conninfo]
    environment = {"PGPASSWORD": PASSWORD, "PATH": os.environ["PATH"]}
    result = run_command(
        command, env=environment, cwd="/", user=user, group=user, extra_groups=None if user is None else []
    )
    return result.stdout.strip() or result.stderr


def accessible_to_other_user(folder: Path) -> set[str]:
    """Return the relative paths below `folder` that another user can read or write."""
    names = "\n".join(str(path) for path in folder.rglob("*") if path.is_file())
    output = run_as_user(OTHER_UID, LIST_ACCESSIBLE, str(folder), stdin=names)
    return {str(Path(line).relative_to(folder)) for line in output.splitlines()}


def is_public_file(name: str) -> bool:
    """Return whether a region that runs as root lets other users read this file.

    A user who started the region with sudo needs its certificates and the dummy AWS keys.
    """
    return name == "aws-config" or (name.startswith("certificates/") and name.endswith((".crt", ".pem")))


@pytest.mark.root
def test_other_user_cannot_read_files_or_connect_unless_listed_as_guest() -> None:
    with start_local_region() as region:
        name = region.create_cluster()
        region.boto_client("rds", "eu-west-1").describe_db_clusters()
        assert {
            name for name in accessible_to_other_user(region.home.folder) if not is_public_file(name)
        } == set()
        assert accessible_to_other_user(region.home.data) == set()

        endpoint = region.describe_cluster(name)["Endpoint"]
        address = (region.info.address, str(region.info.port))
        refused = "belongs to another user of this machine"
        assert f"{refused}, root" in run_as_user(OTHER_UID, CONNECT, *address, endpoint)
        assert "server closed the connection" in log_in_directly(region, OTHER_UID)
        assert log_in_directly(region) == "in"
        assert refused in run_as_user(OTHER_UID, FETCH_CA, region.info.url.rpartition(":")[2])
        region.home.guests_file.write_text("user 4711\n")
        assert "SCRAM-SHA-256" in run_as_user(OTHER_UID, CONNECT, *address, endpoint)
        certificate = run_as_user(OTHER_UID, FETCH_CA, region.info.url.rpartition(":")[2])
        assert certificate == region.home.ca_file.read_text()


@pytest.mark.user
def test_ensure_private_restricts_permissions_of_world_readable_home() -> None:
    folder = make_short_temp_folder()
    region = LocalRegion(folder / "home")
    home = region.home
    try:
        (home.folder / "course").mkdir(parents=True)
        for name in ("region.sqlite3", "region.json", "region.log", "region.log.1"):
            (home.folder / name).touch()
        ProgressLog(home).record_pass("00.1")
        for entry in home.folder.glob("*.*"):
            entry.chmod(0o644)
        home.folder.chmod(0o755)
        home.ensure_private()
        assert home.folder.stat().st_mode & 0o777 == (0o711 if IS_ROOT else 0o700)
        for entry in home.folder.iterdir():
            assert entry.stat().st_mode & 0o077 == 0, entry
    finally:
        shutil.rmtree(folder)


@pytest.mark.user
def test_ensure_private_leaves_unrelated_files_and_their_folder_readable() -> None:
    folder = make_short_temp_folder()
    try:
        (folder / "index.html").touch()
        (folder / "index.html").chmod(0o644)
        (folder / "region.sqlite3").touch(mode=0o644)
        Home(folder).ensure_private()
        assert folder.stat().st_mode & 0o777 == 0o755
        assert (folder / "index.html").stat().st_mode & 0o777 == 0o644
        assert (folder / "region.sqlite3").stat().st_mode & 0o777 == 0o600
    finally:
        shutil.rmtree(folder)


@pytest.mark.root
def test_shared_memory_folder_owned_by_other_user_is_rejected(monkeypatch: pytest.MonkeyPatch) -> None:
    folder = make_short_temp_folder()
    foreign_folder = folder / f"aurora-lab-{os.geteuid()}"
    try:
        foreign_folder.mkdir()
        os.chown(foreign_folder, 4711, 4711)
        monkeypatch.setenv("AURORA_LAB_MEMORY", "1")
        monkeypatch.setattr("aurora_lab.common.home.SHARED_MEMORY_DIR", folder)
        with pytest.raises(PermissionError, match="belongs to another user"):
            Home(folder / "home").ensure_private()
    finally:
        shutil.rmtree(folder)
