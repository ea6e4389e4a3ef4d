"""PostGIS from conda-forge, which is fetched when a database first needs it, into a folder of its own.

    session    runs CREATE EXTENSION, or a function of PostGIS, and `rdsutils` finds no folder: it makes the file
               WANTED in its data directory, and waits
    region     sees the file, fetches PostGIS, writes its answer into the file, and removes it
    session    goes on with the folder, or fails with the answer

The server can't fetch it itself: root's servers run as `nobody`. And since any session may ask, nothing has to remember
which clusters have PostGIS: a reader, a clone, or a cluster on a machine with an empty cache asks when it needs it.
"""

from __future__ import annotations

import hashlib
import os
import shutil
import threading
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from filelock import FileLock

from aurora_lab.emulator.runtime import building, owned
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.emulator.runtime.bell import Bell

VERSIONS = {17: "3.6.0", 18: "3.6.3"}
"""conda-forge's last PostGIS for each major version of PostgreSQL."""
EXTENSIONS = (
    *("address_standardizer", "address_standardizer_data_us"),
    *("postgis", "postgis_raster", "postgis_tiger_geocoder", "postgis_topology"),
)
WANTED = "pg_stat_tmp/postgis_wanted"
WITHHELD = "AURORA_LAB_NO_POSTGIS"
"""Set for a region that runs other people's notebooks. PostGIS's scripts run as a superuser, on tables that the master
user may own, and nobody has shown that this leads nowhere."""
_KEPT = (
    *("lib/lib*.so*", "lib/postgis*.so", "lib/address_standardizer*.so", "share/gdal/*", "share/proj/*"),
    *("share/extension/postgis*", "share/extension/address_standardizer*"),
    "share/extension/fuzzystrmatch*",  # CASCADE looks for it beside the geocoder
)
_HANDED_OVER = """
DO $rds$
DECLARE
    member record;
BEGIN
    FOR member IN
        SELECT c.oid::pg_catalog.regclass AS name
        FROM pg_catalog.pg_class c
        JOIN pg_catalog.pg_depend d ON d.classid = 'pg_catalog.pg_class'::pg_catalog.regclass AND d.objid = c.oid
        WHERE d.deptype = 'e' AND c.relnamespace = '@extschema@'::pg_catalog.regnamespace
          AND c.relkind IN ('r', 'v', 'S')
        ORDER BY c.relkind = 'S'
    LOOP
        EXECUTE pg_catalog.format('ALTER TABLE %s OWNER TO rds_superuser', member.name);
        -- This makes the new owner's rights a part of the extension, so that pg_dump leaves them out.
        EXECUTE pg_catalog.format('GRANT ALL ON %s TO rds_superuser', member.name);
    END LOOP;
END
$rds$;"""
"""In AWS's guide, a member of `rds_superuser` gives two extensions' schemas and tables to another role."""
_RIGHTS = {
    "postgis": "GRANT SELECT, INSERT, UPDATE, DELETE ON spatial_ref_sys TO rds_superuser WITH GRANT OPTION;",
    "postgis_tiger_geocoder": f"{_HANDED_OVER} ALTER SCHEMA tiger_data OWNER TO rds_superuser;",
    "postgis_topology": _HANDED_OVER,
}
"""What is appended to the scripts that create extensions."""


class NotFetchedError(RuntimeUnavailableError):
    """PostGIS can't be had. The message is one sentence; `detail` has the words of whatever has failed."""

    def __init__(self, sentence: str, detail: object) -> None:
        super().__init__(sentence)
        self.detail = " ".join(str(detail).split())


def environment() -> dict[str, str]:
    """What a server needs to find PostGIS. It adds its major version to the path."""
    return {
        "AURORA_LAB_POSTGIS": f"{os.devnull}/postgis"
        if WITHHELD in os.environ
        else _stem(building.own_folder()),
        # None are on by default, and others than these can be made to read the server's files.
        "POSTGIS_GDAL_ENABLED_DRIVERS": "GTiff PNG JPEG",
    }


def _stem(folder: Path) -> str:
    """PROJ finds its data only in the place for which it was installed, so the name depends on that."""
    digest = hashlib.sha256(os.fsencode(f"{folder} {VERSIONS} {_KEPT} {_RIGHTS}")).hexdigest()
    return str(folder / "packages" / f"postgis-{digest[:6]}")


def announce(tree: Path, major: int) -> None:
    """Let `pg_available_extensions` of the PostgreSQL in `tree` show PostGIS: programs look there first."""
    text = f"comment = 'A part of PostGIS, fetched at its first use'\ndefault_version = '{VERSIONS[major]}'\n"
    for neighbour in list(tree.rglob("plpgsql.control")):
        for name in EXTENSIONS:
            control = neighbour.with_name(f"{name}.control")
            control.write_text(text, encoding="utf-8")
            control.chmod(0o644)


def provide(major: int) -> Path:
    """PostGIS's folder for a major version of PostgreSQL, fetched now if needed. Raises NotFetchedError."""
    if WITHHELD in os.environ:
        raise NotFetchedError("a region that grades a notebook has no PostGIS", "No exercise needs it.")
    target, roots = (Path(f"{_stem(folder)}-{major}") for folder in (building.own_folder(), building.SHARED))
    try:
        building.make_place(target)
        with FileLock(target.with_name(f".{target.name}.lock")):  # another region may be fetching it
            if not target.is_dir():
                target.unlink(missing_ok=True)  # a link to root's, which is gone
                if os.access(roots, os.R_OK | os.X_OK):
                    target.symlink_to(roots)
                else:
                    _fetch(major, target)
    except OSError as error:
        why = f"PostGIS could not be put into {target.parent} ({error.strerror}): mend that, and try again"
        raise NotFetchedError(why, error) from error
    return target


def _fetch(major: int, target: Path) -> None:
    building.remove_unfinished(target)
    making = owned.unfinished(target)
    making.mkdir()
    try:
        _install(major, making, target)
        whole, kept = making / "tree", making / "kept"
        for file in [path for pattern in _KEPT for path in whole.glob(pattern)]:
            place = kept / file.relative_to(whole)
            place.parent.mkdir(parents=True, exist_ok=True)
            file.rename(place)
        _offer(kept / "share" / "extension", VERSIONS[major])
        building.share_libraries(kept, target.parent)
        building.open_to_all(kept)
        kept.rename(target)
    finally:
        shutil.rmtree(making, ignore_errors=True)


def _install(major: int, making: Path, target: Path) -> None:
    missing = (
        f"conda-forge has no PostGIS for PostgreSQL {major} on this system: use another version or system"
    )
    if major not in VERSIONS:
        raise NotFetchedError(missing, f"There is one for {' and '.join(map(str, VERSIONS))}.")
    # Left to itself, the solver may take an SQLite of 2020, whose library then replaces the one that GDAL needs.
    wanted = (f"postgis =={VERSIONS[major]}", f"postgresql {major}.*", "sqlite >=3.45")
    try:
        building.install(wanted, making, target)
    except RuntimeUnavailableError as error:
        failed = (
            f"PostGIS for PostgreSQL {major} is not on this machine yet, and could not be fetched from conda-forge, "
            "which needs the network once: connect to it, and try again"
        )
        if not building.has_installer():
            failed = "PostGIS is not on this machine yet, and fetching it needs uv or pip: install uv, and try again"
        if "No space left" in str(error):
            failed = f"the disk of {target.parent} has no room for PostGIS: free 1 GB, and try again"
        raise NotFetchedError(missing if "Cannot solve" in str(error) else failed, error) from error


def _offer(folder: Path, version: str) -> None:
    """Let others than superusers create the extensions; `rdsutils` lets only members of `rds_superuser` try."""
    additions = {f"{name}.control": "superuser = true\ntrusted = true" for name in EXTENSIONS}
    additions |= {f"{name}--{version}.sql": rights for name, rights in _RIGHTS.items()}
    for name, text in additions.items():
        with (folder / name).open("a", encoding="utf-8") as file:
            file.write(f"\n{text}\n")


class Requests:
    """Answers the servers of this process that ask for PostGIS, by a thread that ends with the last of them."""

    def __init__(self) -> None:
        self._guard = threading.Lock()
        self._servers: dict[Path, Callable[[], bool]] = {}
        self._thread: threading.Thread | None = None
        self._bell = Bell()

    def watch(self, data: Path, running: Callable[[], bool]) -> None:
        """Answer the server on a data directory for as long as it is `running`."""
        with self._guard:
            self._servers[data] = running
            self._bell.listen_to((data / WANTED).parent)
            if self._thread is None or not self._thread.is_alive():
                self._thread = threading.Thread(target=self._run, name="postgis", daemon=True)
                self._thread.start()

    def _run(self) -> None:
        while True:
            self._bell.wait()
            with self._guard:
                servers = dict(self._servers)
                if not servers:
                    self._thread = None
                    return
            for data, running in servers.items():
                if os.path.lexists(data / WANTED):
                    with suppress(OSError, ValueError):  # the server's files are being removed
                        _answer(data)
                elif not os.path.lexists(data / "postmaster.pid"):
                    self._forget(data, running)

    def _forget(self, data: Path, running: Callable[[], bool]) -> None:
        with self._guard:
            if self._servers[data] is running and not running():
                del self._servers[data]


def _answer(data: Path) -> None:
    try:
        provide(int((data / "PG_VERSION").read_text(encoding="ascii")))
        answer = "here"
    except NotFetchedError as error:
        answer = f"{error}\n{error.detail}"
    # Root writes here into a folder of the servers' user.
    file = os.open(data / WANTED, os.O_WRONLY | os.O_NOFOLLOW | os.O_NONBLOCK)
    try:
        os.write(file, answer.encode("ascii", "replace"))
    finally:
        os.close(file)
        (data / WANTED).unlink()


REQUESTS = Requests()
