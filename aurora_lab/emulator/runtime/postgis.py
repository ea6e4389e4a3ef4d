"""Downloads PostGIS from conda-forge into a separate folder when a database first needs it.

- A session runs CREATE EXTENSION or a PostGIS function. If `rdsutils` finds no PostGIS folder, it creates
  REQUEST_FILE in the data directory and waits.
- The region sees the file, downloads PostGIS, writes its response into the file, and removes it.
- The session continues, or fails with the error in the response.

The server can't do the download, because it runs as `nobody` when the region runs as root. Since any session can send a
request, nothing tracks which clusters use PostGIS. A reader, a clone, or a cluster on a machine with an empty cache
requests it on demand.

PostgreSQL's own folder stays unchanged, so no server restarts, and all users of a machine can share root's.
"""

import hashlib
import os
import threading
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from aurora_lab.common.wording import one_line
from aurora_lab.emulator.runtime import package_cache
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.emulator.runtime.downloads import NoBuildError
from aurora_lab.emulator.runtime.folder_watcher import FolderWatcher
lazy from aurora_lab.emulator.runtime import installer

POSTGIS_VERSIONS = {17: "3.6.0", 18: "3.6.3"}
"""The latest PostGIS on conda-forge for each major version of PostgreSQL."""
EXTENSIONS = (
    *("address_standardizer", "address_standardizer_data_us"),
    *("postgis", "postgis_raster", "postgis_tiger_geocoder", "postgis_topology"),
)
REQUEST_FILE = "pg_stat_tmp/postgis_wanted"
DISABLE_VARIABLE = "AURORA_LAB_NO_POSTGIS"
"""Disables PostGIS in a region that runs other people's notebooks.

PostGIS's scripts run as a superuser on tables that the master user may own, and privilege escalation hasn't been
ruled out.
"""
_REQUIRED_FILES = (
    *("lib/lib*.so*", "lib/postgis*.so", "lib/address_standardizer*.so", "share/gdal/*", "share/proj/*"),
    *("share/extension/postgis*", "share/extension/address_standardizer*"),
    "share/extension/fuzzystrmatch*",  # CASCADE expects it next to the geocoder
)
_TRANSFER_OWNERSHIP_SQL = """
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
"""Gives an extension's tables to `rds_superuser`.

In AWS's guide, a member of that role transfers two extensions' schemas and tables to another role, so it must own
them.
"""
_GRANTS = {
    "postgis": "GRANT SELECT, INSERT, UPDATE, DELETE ON spatial_ref_sys TO rds_superuser WITH GRANT OPTION;",
    "postgis_tiger_geocoder": f"{_TRANSFER_OWNERSHIP_SQL} ALTER SCHEMA tiger_data OWNER TO rds_superuser;",
    "postgis_topology": _TRANSFER_OWNERSHIP_SQL,
}
"""SQL that is appended to each extension's install script."""


class PostgisUnavailableError(RuntimeUnavailableError):
    """PostGIS can't be provided. The message is one sentence, and `detail` has the underlying error."""

    def __init__(self, message: str, detail: object) -> None:
        super().__init__(message)
        self.detail = one_line(detail)


class NoPostgisBuildError(PostgisUnavailableError, NoBuildError):
    """conda-forge has no PostGIS for this system, as for Linux on ARM."""


def server_environment() -> dict[str, str]:
    """Return the variables with which a server finds PostGIS. The server appends its major version to the path."""
    return {
        "AURORA_LAB_POSTGIS": f"{os.devnull}/postgis"
        if DISABLE_VARIABLE in os.environ
        else _path_prefix(package_cache.cache_folder()),
        # PostGIS enables no GDAL driver by default. Enable only these, because others can be made to read the
        # server's files.
        "POSTGIS_GDAL_ENABLED_DRIVERS": "GTiff PNG JPEG",
    }


def _path_prefix(folder: Path) -> str:
    """Return the path of PostGIS in the cache `folder`, without the suffix for the major version.

    The name includes a hash of `folder`, because the library PROJ finds its data only where it was installed.
    """
    digest = hashlib.sha256(
        os.fsencode(f"{folder} {POSTGIS_VERSIONS} {_REQUIRED_FILES} {_GRANTS}")
    ).hexdigest()
    return str(folder / "packages" / f"postgis-{digest[:6]}")


def write_placeholder_controls(tree: Path, major: int) -> None:
    """Make `pg_available_extensions` list PostGIS before it is downloaded, because programs check that view first."""
    text = f"comment = 'A part of PostGIS, fetched at its first use'\ndefault_version = '{POSTGIS_VERSIONS[major]}'\n"
    for sibling in list(tree.rglob("plpgsql.control")):
        for name in EXTENSIONS:
            control = sibling.with_name(f"{name}.control")
            control.write_text(text, encoding="utf-8")
            control.chmod(0o644)


def ensure_postgis(major: int) -> Path:
    """Return the PostGIS folder for a major version, downloading it if needed. Raises PostgisUnavailableError."""
    if DISABLE_VARIABLE in os.environ:
        raise PostgisUnavailableError(
            "a region that grades a notebook has no PostGIS", "No exercise needs it."
        )
    target, shared = (
        Path(f"{_path_prefix(folder)}-{major}")
        for folder in (package_cache.cache_folder(), package_cache.SHARED_CACHE)
    )
    try:
        with package_cache.install_lock(target):
            if not target.is_dir():
                target.unlink(missing_ok=True)  # a dangling link into root's cache
                if os.access(shared, os.R_OK | os.X_OK):
                    target.symlink_to(shared)
                else:
                    _download_postgis(major, target)
    except OSError as error:
        message = (
            f"PostGIS could not be installed in {target.parent} ({error.strerror}): fix that, and try again"
        )
        raise PostgisUnavailableError(message, error) from error
    return target


def _download_postgis(major: int, target: Path) -> None:
    with package_cache.staging_folder(target) as staging:
        _install_packages(major, staging, target)
        full_tree = staging / "tree"
        pruned_tree = staging / "kept"
        for file in [path for pattern in _REQUIRED_FILES for path in full_tree.glob(pattern)]:
            destination = pruned_tree / file.relative_to(full_tree)
            destination.parent.mkdir(parents=True, exist_ok=True)
            file.rename(destination)
        _mark_extensions_trusted(pruned_tree / "share" / "extension", POSTGIS_VERSIONS[major])
        package_cache.deduplicate_libraries(pruned_tree, target.parent)
        package_cache.make_world_readable(pruned_tree)
        pruned_tree.rename(target)


def _install_packages(major: int, staging: Path, target: Path) -> None:
    no_build_message = (
        f"conda-forge has no PostGIS for PostgreSQL {major} on this system: use another version or system"
    )
    if major not in POSTGIS_VERSIONS:
        raise NoPostgisBuildError(
            no_build_message,
            f"PostGIS is available for PostgreSQL {' and '.join(map(str, POSTGIS_VERSIONS))}.",
        )
    # Without a constraint, the solver may pick an SQLite from 2020, whose library replaces the one that GDAL needs.
    packages = (f"postgis =={POSTGIS_VERSIONS[major]}", f"postgresql {major}.*", "sqlite >=3.45")
    try:
        package_cache.install_conda_packages(packages, staging, target)
    except NoBuildError as error:
        raise NoPostgisBuildError(no_build_message, error) from error
    except RuntimeUnavailableError as error:
        message = (
            f"PostGIS for PostgreSQL {major} is not on this machine yet, and could not be fetched from "
            f"conda-forge. {installer.download_advice(error)}"
        )
        if "No space left" in str(error):
            message = f"the disk that holds {target.parent} has no room for PostGIS: free 1 GB, and try again"
        raise PostgisUnavailableError(message, error) from error


def _mark_extensions_trusted(folder: Path, version: str) -> None:
    """Let non-superusers create the extensions. `rdsutils` restricts that to members of `rds_superuser`."""
    additions = {f"{name}.control": "superuser = true\ntrusted = true" for name in EXTENSIONS}
    additions |= {f"{name}--{version}.sql": grants for name, grants in _GRANTS.items()}
    for name, text in additions.items():
        with (folder / name).open("a", encoding="utf-8") as file:
            file.write(f"\n{text}\n")


class PostgisRequestHandler:
    """Handles PostGIS requests from this process's servers, in a thread that exits when no server is left."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._servers: dict[Path, Callable[[], bool]] = {}
        self._thread: threading.Thread | None = None
        self._watcher = FolderWatcher()

    def watch(self, data: Path, is_running: Callable[[], bool]) -> None:
        """Handle requests from the server on `data` for as long as `is_running` returns true."""
        with self._lock:
            self._servers[data] = is_running
            self._watcher.add_folder((data / REQUEST_FILE).parent)
            if self._thread is None or not self._thread.is_alive():
                self._thread = threading.Thread(target=self._run, name="postgis", daemon=True)
                self._thread.start()

    def _run(self) -> None:
        while True:
            self._watcher.wait()
            with self._lock:
                servers = dict(self._servers)
                if not servers:
                    self._thread = None
                    return
            for data, is_running in servers.items():
                if os.path.lexists(data / REQUEST_FILE):
                    with suppress(OSError, ValueError):  # the server's files are being removed
                        _handle_request(data)
                elif not os.path.lexists(data / "postmaster.pid"):
                    self._unwatch_if_stopped(data, is_running)

    def _unwatch_if_stopped(self, data: Path, is_running: Callable[[], bool]) -> None:
        with self._lock:
            if self._servers[data] is is_running and not is_running():
                del self._servers[data]


def _handle_request(data: Path) -> None:
    try:
        ensure_postgis(int((data / "PG_VERSION").read_text(encoding="ascii")))
        response = "here"
    except PostgisUnavailableError as error:
        response = f"{error}\n{error.detail}"
    # Root may be writing into a folder of the server user, so don't follow links.
    file = os.open(data / REQUEST_FILE, os.O_WRONLY | os.O_NOFOLLOW | os.O_NONBLOCK)
    try:
        os.write(file, response.encode("ascii", "replace"))
    finally:
        os.close(file)
        (data / REQUEST_FILE).unlink()


REQUEST_HANDLER = PostgisRequestHandler()
