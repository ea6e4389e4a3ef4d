"""What the region says of PostgreSQL's engines: Aurora PostgreSQL, and RDS for PostgreSQL."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any, ClassVar, Final

from aurora_lab.emulator.controlplane.engines.engine import Engine, Lifecycle
from aurora_lab.emulator.dataplane.layout import volume_major_version

if TYPE_CHECKING:
    from aurora_lab.emulator.controlplane.engines.versions import Catalogue, Engines
    from aurora_lab.emulator.dataplane.template import PostgreSqlTemplate

_WORDS = """all analyse analyze and any array as asc asymmetric both case cast check collate column constraint create
    current_catalog current_date current_role current_time current_timestamp current_user default deferrable desc
    distinct do else end except false fetch for foreign from grant group having in initially intersect into lateral
    leading limit localtime localtimestamp not null offset on only or order placing primary references returning select
    session_user some symmetric system_user table then to trailing true union unique user using variadic when where
    window with"""
RESERVED_WORDS = frozenset(_WORDS.split())
"""PostgreSQL's reserved key words (`pg_get_keywords()`, catcode R): a role's name would need quotes."""

# The minor versions from which Aurora pauses at 0 ACUs, or scales to 256 or 384 (FACTS 5.2).
PAUSES_FROM: Final[Mapping[int, int]] = {13: 15, 14: 12, 15: 7, 16: 3}
TO_256_FROM: Final[Mapping[int, int]] = {13: 13, 14: 10, 15: 5, 16: 1}
TO_384_FROM: Final[Mapping[int, int]] = {14: 23, 15: 18, 16: 14, 17: 10, 18: 4}


class AuroraPostgreSql(Engine):
    name = "aurora-postgresql"
    product = "Aurora PostgreSQL"
    title = "Aurora (PostgreSQL)"
    client = "psql"
    license = "postgresql-license"
    character_set = ("UTF8", "Unicode, 8-bit")
    # Release and end of standard support: RN release calendar (FACTS 1.21); 18 went GA in June 2026 (FACTS 1.23),
    # its end is not published. Then the end of RDS Extended Support: the same calendar.
    lifecycles: ClassVar[Mapping[str, Lifecycle]] = {
        "14": ("2022-02-24", "2027-02-28", "2030-02-28"),
        "15": ("2023-02-08", "2028-02-29", "2031-02-28"),
        "16": ("2024-01-31", "2029-02-28", "2032-02-28"),
        "17": ("2025-05-01", "2030-02-28", "2033-02-28"),
    }
    first_database = "postgres"
    reserved_users = RESERVED_WORDS | {"rdsadmin", "rds_superuser", "rdsrepladmin", "admin", "public", "none"}
    reserved_databases = RESERVED_WORDS | {"rdsadmin", "template0", "template1"}
    reserved_prefixes = ("pg_",)
    never: ClassVar[Mapping[str, str]] = {
        "BacktrackWindow": "Backtrack is not supported for the aurora-postgresql engine."
    }
    log_types: ClassVar[tuple[str, ...]] = ("instance", "postgresql", "iam-db-auth-error")
    log_entry = re.compile(rb"^(\d{4}-\d\d-\d\d \d\d:\d\d:\d\d) UTC:", re.MULTILINE)
    log_stream = "{}.0"
    plane_kind = "aurora_lab.emulator.dataplane.global_plane:GlobalPlane"
    # It leaves out its own session.
    active_sessions = """
select coalesce(wait_event, 'CPU'), coalesce(wait_event_type, 'CPU'), query, usename,
  coalesce(host(client_addr), ''), datname, application_name, backend_type
from pg_stat_activity
where state = 'active' and backend_type in ('client backend', 'parallel worker') and usename <> current_user
"""
    # A commit's wait for storage; here, PostgreSQL reports a wait for the storage nodes.
    waits: ClassVar[Mapping[tuple[str, str], tuple[str, str]]] = {("SyncRep", "IPC"): ("XactSync", "IO")}

    def has(self, version: str) -> bool:
        """PostgreSQL 8 is older than Aurora."""
        return not version.startswith("8.")

    def major(self, version: str) -> str:
        return version.split(".", maxsplit=1)[0]

    def versions(self, engines: Engines) -> Sequence[str]:
        return engines.versions()

    def latest(self, engines: Engines, version: str | None) -> str | None:
        return engines.default.version if version is None else engines.latest(version)

    def _install(self, engines: Engines, version: str) -> str:
        return engines.of(version).version

    def present(self, engines: Engines, version: str) -> str:
        now = engines.of_or_default(version).version
        return now if self.major(now) == self.major(version) else version

    def catalogue(self, engines: Engines, version: str) -> Catalogue:
        return engines.of_or_default(version).catalogue

    def describe(self, version: str) -> str:
        return f"Aurora PostgreSQL (compatible with PostgreSQL {version})"

    def capacity(self, version: str) -> dict[str, Any]:
        number, minor = int(self.major(version)), int(f"{version}.0".split(".")[1])

        def from_minor(table: Mapping[int, int]) -> bool:
            return number > max(table) or minor >= table.get(number, minor + 1)

        return {
            "MinCapacity": 0.0 if from_minor(PAUSES_FROM) else 0.5,
            "MaxCapacity": 384.0 if from_minor(TO_384_FROM) else 256.0 if from_minor(TO_256_FROM) else 128.0,
        }

    def template(self, engines: Engines, version: str, folder: Path) -> PostgreSqlTemplate:
        """Of the files' version, if that is another major one than the document's.

        They differ while an upgrade has not been recorded yet and, for resources without a version in their
        document, in a home that was made when another version was the default.
        """
        made = volume_major_version(folder)
        if made is not None and made != self.major(version):
            version = engines.latest(made) or made
        return engines.of_or_default(version).template

    def log_files(self, log: Path) -> None:
        """None: RDS has hourly files."""

    def exports(self, log: Path) -> Mapping[str, Path]:
        return {"postgresql": log}


class PostgreSql(AuroraPostgreSql):
    """RDS for PostgreSQL: DB instances outside Aurora. The servers of DSQL clusters are the same."""

    name = "postgres"
    product = title = "PostgreSQL"
    of_aurora = False
    plane_kind = "aurora_lab.emulator.dataplane.rds_plane:RdsInstancePlane"
    # Its release notes, `postgresql-release-calendar`.
    lifecycles: ClassVar[Mapping[str, Lifecycle]] = {
        "14": ("2022-02-03", "2027-02-28", "2030-02-28"),
        "15": ("2023-02-27", "2028-02-29", "2031-02-28"),
        "16": ("2023-11-20", "2029-02-28", "2032-02-29"),
        "17": ("2024-11-14", "2030-02-28", "2033-02-28"),
        "18": ("2025-11-14", "2031-02-28", "2034-02-28"),
    }
    log_types = ("postgresql", "upgrade", "iam-db-auth-error")
    waits: ClassVar[Mapping[tuple[str, str], tuple[str, str]]] = {}

    def describe(self, version: str) -> str:
        return f"PostgreSQL {version}"
