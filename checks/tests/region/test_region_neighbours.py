"""Somebody else with a login on the machine finds nothing of a region: no file, no password, no answer."""

from __future__ import annotations

import os
import shutil
from pathlib import Path

import pytest

from aurora_lab.course.kernel_connection import find_psql_folder
from aurora_lab.emulator.controlplane.home import Home
from support.commands import run_command
from support.live.region import (
    MASTER_USERNAME,
    PASSWORD,
    LocalRegion,
    make_short_temp_folder,
    start_local_region,
)
from support.other_user import run_as_user

ROOT = os.geteuid() == 0
NEIGHBOUR = 4711

LOOK = """import os, sys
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
"""What it can read or write below folders, and of files whose names it has guessed."""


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
"""Asks for a login by PostgreSQL's protocol, and prints the answer."""

FETCH = """import http.client, sys
connection = http.client.HTTPConnection("127.0.0.1", int(sys.argv[1]), timeout=20)
connection.request("GET", "/_lab/global-bundle.pem")
print(connection.getresponse().read().decode(), end="")
"""
"""Gets the CA's certificate, which lies in a folder that only the region's owner may enter."""


def password_at_the_server(region: LocalRegion, user: int | None = None) -> str:
    """What psql says at a server's own port, past the router, with the right password."""
    (file,) = region.home.data.glob("clusters/*/instances/*/postmaster.pid")
    port = file.read_text().splitlines()[3]
    psql = f"{find_psql_folder()}/psql"
    where = f"host=127.0.0.1 port={port} user={MASTER_USERNAME} dbname=postgres sslmode=require"
    command = [psql, "--no-psqlrc", "-Atc", "SELECT 'in'", where]
    environment = {"PGPASSWORD": PASSWORD, "PATH": os.environ["PATH"]}
    done = run_command(
        command, env=environment, cwd="/", user=user, group=user, extra_groups=None if user is None else []
    )
    return done.stdout.strip() or done.stderr


def open_to_neighbours(folder: Path) -> set[str]:
    """What another user can read or write below a folder, by its path there."""
    names = "\n".join(str(path) for path in folder.rglob("*") if path.is_file())
    seen = run_as_user(NEIGHBOUR, LOOK, str(folder), stdin=names)
    return {str(Path(line).relative_to(folder)) for line in seen.splitlines()}


def without_secrets(name: str) -> bool:
    """What root's region shows: certificates and dummy keys, for who has started it by sudo."""
    return name == "aws-config" or (name.startswith("certificates/") and name.endswith((".crt", ".pem")))


@pytest.mark.root
def test_a_neighbour_reads_nothing_of_a_region_at_work() -> None:
    with start_local_region() as region:
        name = region.create_cluster()
        region.boto_client("rds", "eu-west-1").describe_db_clusters()
        assert {name for name in open_to_neighbours(region.home.folder) if not without_secrets(name)} == set()
        assert open_to_neighbours(region.home.data) == set()

        endpoint = region.describe_cluster(name)["Endpoint"]
        door = (region.info.address, str(region.info.port))
        refused = "belongs to another user of this machine"
        assert f"{refused}, root" in run_as_user(NEIGHBOUR, CONNECT, *door, endpoint)
        assert refused in password_at_the_server(region, NEIGHBOUR)
        assert password_at_the_server(region) == "in"
        assert refused in run_as_user(NEIGHBOUR, FETCH, region.info.url.rpartition(":")[2])
        region.home.guests_file.write_text("user 4711\n")
        assert "SCRAM-SHA-256" in run_as_user(NEIGHBOUR, CONNECT, *door, endpoint)
        certificate = run_as_user(NEIGHBOUR, FETCH, region.info.url.rpartition(":")[2])
        assert certificate == region.home.ca_file.read_text()


@pytest.mark.user
def test_a_home_that_was_open_is_closed_at_the_next_start() -> None:
    folder = make_short_temp_folder()
    region = LocalRegion(folder / "home")
    home = region.home
    try:
        (home.folder / "course").mkdir(parents=True)
        for name in (
            "region.sqlite3",
            "region.json",
            "region.log",
            "region.log.1",
            "progress.txt",
            "cli.log",
        ):
            (home.folder / name).touch()
            (home.folder / name).chmod(0o644)
        home.folder.chmod(0o755)
        home.ensure_private()
        assert home.folder.stat().st_mode & 0o777 == (0o711 if ROOT else 0o700)
        for entry in home.folder.iterdir():
            assert entry.stat().st_mode & 0o077 == 0, entry
    finally:
        shutil.rmtree(folder)


@pytest.mark.user
def test_in_a_folder_with_other_things_only_the_regions_own_are_closed() -> None:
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
def test_memory_that_a_neighbour_has_taken_first_is_not_used(monkeypatch: pytest.MonkeyPatch) -> None:
    folder = make_short_temp_folder()
    taken = folder / f"aurora-lab-{os.geteuid()}"
    try:
        taken.mkdir()
        os.chown(taken, 4711, 4711)
        monkeypatch.setenv("AURORA_LAB_MEMORY", "1")
        monkeypatch.setattr("aurora_lab.emulator.controlplane.home.SHARED_MEMORY_DIR", folder)
        with pytest.raises(PermissionError, match="belongs to another user"):
            Home(folder / "home").ensure_private()
    finally:
        shutil.rmtree(folder)
