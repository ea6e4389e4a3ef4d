"""The PostgreSQL engines: Aurora PostgreSQL, and RDS for PostgreSQL."""

import re
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import ClassVar, Final

from aurora_lab.common.type_aliases import Document
from aurora_lab.emulator.controlplane.engines.engine import Engine, SupportDates, WaitEventNames
from aurora_lab.emulator.dataplane.layout import volume_major_version
from aurora_lab.emulator.runtime.versions import UNLISTED_VERSIONS, parse_version
lazy from aurora_lab.emulator.controlplane.engines.versions import ParameterCatalogue, VersionManager
lazy from aurora_lab.emulator.dataplane.global_plane import GlobalPlane
lazy from aurora_lab.emulator.dataplane.plane import ClusterPlane
lazy from aurora_lab.emulator.dataplane.rds_plane import RdsInstancePlane
lazy from aurora_lab.emulator.dataplane.template import PostgreSqlTemplate

_WORDS = """all analyse analyze and any array as asc asymmetric both case cast check collate column constraint create
    current_catalog current_date current_role current_time current_timestamp current_user default deferrable desc
    distinct do else end except false fetch for foreign from grant group having in initially intersect into lateral
    leading limit localtime localtimestamp not null offset on only or order placing primary references returning select
    session_user some symmetric system_user table then to trailing true union unique user using variadic when where
    window with"""
RESERVED_WORDS = frozenset(_WORDS.split()) | {"admin", "catalog", "control", "db", "flag", "identity"}
"""PostgreSQL's reserved keywords (`pg_get_keywords()`, catcode R), and SQL's keywords that users saw RDS refuse."""

# For each major version, the first minor version that can pause at 0 ACUs, or scale to 256 or 384 (FACTS 5.2).
MIN_MINOR_FOR_AUTO_PAUSE: Final[Mapping[int, int]] = {13: 15, 14: 12, 15: 7, 16: 3}
MIN_MINOR_FOR_256_ACUS: Final[Mapping[int, int]] = {13: 13, 14: 10, 15: 5, 16: 1}
MIN_MINOR_FOR_384_ACUS: Final[Mapping[int, int]] = {14: 23, 15: 18, 16: 14, 17: 10, 18: 4}


class AuroraPostgreSql(Engine):
    name = "aurora-postgresql"
    display_name = "Aurora PostgreSQL"
    description = "Aurora (PostgreSQL)"
    client_program = "psql"
    license = "postgresql-license"
    character_set = ("UTF8", "Unicode, 8-bit")
    # All dates are from the release calendar in the release notes (FACTS 1.21). Version 18 went GA in June 2026
    # (FACTS 1.23), but its end of support isn't published.
    support_dates: ClassVar[Mapping[str, SupportDates]] = {
        "14": ("2022-02-24", "2027-02-28", "2030-02-28"),
        "15": ("2023-02-08", "2028-02-29", "2031-02-28"),
        "16": ("2024-01-31", "2029-02-28", "2032-02-28"),
        "17": ("2025-05-01", "2030-02-28", "2033-02-28"),
    }
    default_database = "postgres"
    reserved_users = RESERVED_WORDS | {"rdsadmin", "rds_superuser", "rdsrepladmin", "public", "none"}
    reserved_databases = RESERVED_WORDS | {"rdsadmin", "template0", "template1"}
    reserved_user_prefixes = ("pg_",)
    unsupported_by_aws: ClassVar[Mapping[str, str]] = {
        "BacktrackWindow": "Backtrack is not supported for the aurora-postgresql engine."
    }
    log_types: ClassVar[tuple[str, ...]] = ("instance", "postgresql", "iam-db-auth-error")
    log_entry_pattern = re.compile(rb"^(\d{4}-\d\d-\d\d \d\d:\d\d:\d\d) UTC:", re.MULTILINE)
    log_stream_template = "{}.0"
    # The query excludes its own session.
    active_sessions_query = """
select coalesce(wait_event, 'CPU'), coalesce(wait_event_type, 'CPU'), query, usename,
  coalesce(host(client_addr), ''), datname, application_name, backend_type
from pg_stat_activity
where state = 'active' and backend_type in ('client backend', 'parallel worker') and usename <> current_user
"""
    # A commit that waits for the storage nodes shows as SyncRep here, and as XactSync on Aurora.
    wait_event_names: ClassVar[WaitEventNames] = {("SyncRep", "IPC"): ("XactSync", "IO")}

    def data_plane_class(self) -> Callable[..., ClusterPlane]:
        return GlobalPlane

    def owns_version(self, version: str) -> bool:
        """Return whether the version is not 8.x. Those versions are MySQL's, since PostgreSQL 8 predates Aurora."""
        return not version.startswith("8.")

    def major_version(self, version: str) -> str:
        return version.split(".", maxsplit=1)[0]

    def offered_versions(self, version_manager: VersionManager) -> Sequence[str]:
        return version_manager.offered_versions()

    def supported_versions(self, version_manager: VersionManager) -> Sequence[str]:
        return sorted({*UNLISTED_VERSIONS, *self.offered_versions(version_manager)}, key=parse_version)

    def latest_version(self, version_manager: VersionManager, version: str | None) -> str | None:
        if version is None:
            return version_manager.default.version
        unlisted = (item for item in UNLISTED_VERSIONS if self.major_version(item) == version)
        return version_manager.latest_minor_version(version) or next(unlisted, None)

    def substitute_version(self, version_manager: VersionManager, version: str) -> str | None:
        supported = self.supported_versions(version_manager)
        if version in supported or not re.fullmatch(r"[1-9][0-9]\.[1-9][0-9]?", version):
            return None
        requested = parse_version(version)
        return next(
            (item for item in supported if requested < parse_version(item) < (requested[0] + 1,)), None
        )

    def _install(self, version_manager: VersionManager, version: str) -> str:
        return version_manager.get_or_install(version).version

    def effective_version(self, version_manager: VersionManager, version: str) -> str:
        installed = version_manager.get_or_default(version).version
        return installed if self.major_version(installed) == self.major_version(version) else version

    def parameter_catalogue(self, version_manager: VersionManager, version: str) -> ParameterCatalogue:
        return version_manager.get_or_default(version).catalogue

    def version_description(self, version: str) -> str:
        return f"Aurora PostgreSQL (compatible with PostgreSQL {version})"

    def capacity_limits(self, version: str) -> Document:
        major_number = int(self.major_version(version))
        minor = int(f"{version}.0".split(".")[1])

        def is_at_least(first_minors: Mapping[int, int]) -> bool:
            return major_number > max(first_minors) or minor >= first_minors.get(major_number, minor + 1)

        maximum = 256.0 if is_at_least(MIN_MINOR_FOR_256_ACUS) else 128.0
        return {
            "MinCapacity": 0.0 if is_at_least(MIN_MINOR_FOR_AUTO_PAUSE) else 0.5,
            "MaxCapacity": 384.0 if is_at_least(MIN_MINOR_FOR_384_ACUS) else maximum,
        }

    def volume_template(
        self, version_manager: VersionManager, version: str, folder: Path
    ) -> PostgreSqlTemplate:
        """Return the template for `version`, or for the data directory's major version if that differs.

        They differ after an upgrade has converted the volume, until the new version is stored in the document. They
        also differ for resources without a version in their document, if the home was created when another version was
        the default.
        """
        data_major = volume_major_version(folder)
        if data_major is not None and data_major != self.major_version(version):
            version = version_manager.latest_minor_version(data_major) or data_major
        return version_manager.get_or_default(version).template

    def list_log_files(self, log_path: Path) -> None:
        """Return None, because RDS splits PostgreSQL's log into hourly files."""

    def exportable_logs(self, log_path: Path) -> Mapping[str, Path]:
        return {"postgresql": log_path}


class RdsPostgreSql(AuroraPostgreSql):
    """RDS for PostgreSQL: DB instances outside Aurora. DSQL clusters use the same servers."""

    name = "postgres"
    display_name = description = "PostgreSQL"
    is_aurora = False
    max_user_name_length = 63
    # From `postgresql-release-calendar` in the release notes of RDS for PostgreSQL.
    support_dates: ClassVar[Mapping[str, SupportDates]] = {
        "14": ("2022-02-03", "2027-02-28", "2030-02-28"),
        "15": ("2023-02-27", "2028-02-29", "2031-02-28"),
        "16": ("2023-11-20", "2029-02-28", "2032-02-29"),
        "17": ("2024-11-14", "2030-02-28", "2033-02-28"),
        "18": ("2025-11-14", "2031-02-28", "2034-02-28"),
    }
    log_types = ("postgresql", "upgrade", "iam-db-auth-error")
    wait_event_names: ClassVar[WaitEventNames] = {}

    def data_plane_class(self) -> Callable[..., ClusterPlane]:
        return RdsInstancePlane

    def version_description(self, version: str) -> str:
        return f"PostgreSQL {version}"
