"""The interface of a database engine. `registry.py` lists the engines, and finds the one for a document."""

import re
from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any, ClassVar

from aurora_lab.common.type_aliases import Document
from aurora_lab.emulator.controlplane.api.errors import invalid_parameter_combination, invalid_parameter_value
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
lazy from aurora_lab.emulator.controlplane.engines.versions import ParameterCatalogue, VersionManager
lazy from aurora_lab.emulator.dataplane.plane import ClusterPlane
lazy from aurora_lab.emulator.dataplane.wal_archive import BackupArchive
lazy from aurora_lab.emulator.runtime.base import Runtime

SupportDates = tuple[str, str, str | None]
"""The dates of release, end of standard support, and end of Extended Support (None if not announced)."""

WaitEventNames = Mapping[tuple[str, str], tuple[str, str]]


class Engine(ABC):
    """One database engine. It is stateless: `VersionManager` tracks the versions installed on this machine."""

    # Names and descriptions.

    name: ClassVar[str]
    """AWS's name, such as `aurora-mysql`."""
    display_name: ClassVar[str]
    """The name to use in messages."""
    description: ClassVar[str]
    """The API's `DBEngineDescription`."""
    client_program: ClassVar[str]
    """The interactive client, which is also the name of the lab's command that runs it."""
    license: ClassVar[str]
    character_set: ClassVar[tuple[str, str]]
    """The default character set and its description."""
    support_dates: ClassVar[Mapping[str, SupportDates]]
    """By major version."""
    is_aurora: ClassVar[bool] = True
    """Whether its instances belong to clusters."""

    # Databases and connections.

    default_port: ClassVar[int | None] = None
    """The port of a new cluster, or None for the region's default port."""
    server_speaks_first: ClassVar[bool] = False
    """Whether the server sends the first handshake packet, before the client can name its endpoint."""
    default_database: ClassVar[str]
    """The database of a cluster that was created without DatabaseName."""
    max_user_name_length: ClassVar[int] = 16
    """The API model's limit. The user guide allows more (FACTS 1.27)."""
    max_database_name_length: ClassVar[int] = 63
    reserved_users: ClassVar[frozenset[str]]
    reserved_databases: ClassVar[frozenset[str]]
    reserved_user_prefixes: ClassVar[tuple[str, ...]] = ()
    passes_only_user_parameters: ClassVar[bool] = False
    """Whether a server gets only the parameters that users have set. If so, a built-in table describes all
    parameters.
    """

    # Unsupported features.

    unsupported_by_aws: ClassVar[Mapping[str, str]] = {}
    """AWS's error messages for request parameters that it refuses for this engine."""
    unsupported_locally: ClassVar[Mapping[str, str]] = {}
    """Features that AWS has but the emulator lacks: the reason, by request parameter or feature name."""

    # Logs and sessions.

    log_types: ClassVar[tuple[str, ...]]
    """The valid values of `EnableCloudwatchLogsExports` (API `CreateDBCluster`)."""
    log_entry_pattern: ClassVar[re.Pattern[bytes]]
    """Matches the start of a server log entry. The first group is its timestamp."""
    log_stream_template: ClassVar[str] = "{}"
    """The name of an instance's stream in CloudWatch Logs."""
    active_sessions_query: ClassVar[str]
    """The query that samples sessions for Performance Insights.

    Its columns are: wait event, wait event type, statement, user, host, database, application, session type.
    """
    wait_event_names: ClassVar[WaitEventNames] = {}
    """Maps the wait events that a local server reports to AWS's names for them."""

    # Versions.

    @abstractmethod
    def owns_version(self, version: str) -> bool:
        """Return whether a version number belongs to this engine."""

    @abstractmethod
    def major_version(self, version: str) -> str:
        """Return the major version, such as `17` or `8.4`."""

    @abstractmethod
    def offered_versions(self, version_manager: VersionManager) -> Sequence[str]:
        """Return the versions that the region lists, oldest first."""

    def supported_versions(self, version_manager: VersionManager) -> Sequence[str]:
        """Return the offered versions and those that a request has to name, oldest first."""
        return self.offered_versions(version_manager)

    @abstractmethod
    def latest_version(self, version_manager: VersionManager, version: str | None) -> str | None:
        """Return the offered version for a major version, or the default version for None."""

    @abstractmethod
    def substitute_version(self, version_manager: VersionManager, version: str) -> str | None:
        """Return the version whose servers run an older minor version that the lab lacks. Return None for others.

        Configurations pin minor versions, and tools such as Terraform expect to read back the one that they set.
        """

    def find_versions(self, version_manager: VersionManager, version: str | None) -> Sequence[str]:
        """Return the offered versions, and the one that `version` names if the region runs it without listing it."""
        offered = self.offered_versions(version_manager)
        named = self.latest_version(version_manager, version) or version
        if (
            named
            and named not in offered
            and (
                named in self.supported_versions(version_manager)
                or self.substitute_version(version_manager, named)
            )
        ):
            return [named, *offered]
        return offered

    def resolve_and_install(self, version_manager: VersionManager, version: str | None) -> str:
        """Return the full version for a request, installed if necessary. An older minor version keeps its number.

        Raise InvalidParameterCombination if the region can't run it.
        """
        resolved = self.latest_version(version_manager, version) or version
        if resolved is None or resolved not in self.find_versions(version_manager, resolved):
            raise invalid_parameter_combination(
                f"Cannot find version {version} for {self.name}. This local region has "
                f"{', '.join(self.supported_versions(version_manager))}, and runs their older minor versions on them."
            )
        if substitute := self.substitute_version(version_manager, resolved):
            version_manager.set_substitute(resolved, substitute)
        try:
            installed = self._install(version_manager, resolved)
        except RuntimeUnavailableError as error:
            raise invalid_parameter_combination(str(error)) from error
        return resolved if substitute else installed

    @abstractmethod
    def _install(self, version_manager: VersionManager, version: str) -> str:
        """Install an offered version, and return the version that will actually run.

        An engine may defer the installation until its first server starts.
        """

    @abstractmethod
    def effective_version(self, version_manager: VersionManager, version: str) -> str:
        """Return the version that will run data that was written by `version`.

        This can be a later minor version, if an update of the lab has replaced the binaries.
        """

    @abstractmethod
    def parameter_catalogue(self, version_manager: VersionManager, version: str) -> ParameterCatalogue:
        """Return the parameter catalogue of a version."""

    @abstractmethod
    def version_description(self, version: str) -> str:
        """Return the API's `DBEngineVersionDescription`."""

    @abstractmethod
    def capacity_limits(self, version: str) -> Document:
        """Return the minimum and maximum ACUs that a version supports."""

    def validate_capacity_range(self, version: str, scaling: Mapping[str, float]) -> None:  # noqa: B027 - optional hook
        """Raise InvalidParameterValue if this version doesn't support an otherwise valid capacity range."""

    # Servers.

    @abstractmethod
    def data_plane_class(self) -> Callable[..., ClusterPlane]:
        """Return the data plane's class. Most programs don't need it, so it is imported only now."""

    @abstractmethod
    def volume_template(self, version_manager: VersionManager, version: str, folder: Path) -> Any:
        """Return the template for the volume in `folder`. The template also holds the runtime for its servers."""

    def create_data_plane(
        self,
        version_manager: VersionManager,
        version: str,
        folder: Path,
        backup_folder: Path,
        secrets: tuple[Path, Path, str],
    ) -> ClusterPlane:
        """Create the data plane of a cluster or RDS instance.

        `secrets` holds the TLS certificate, its key, and the administrator's password.
        """
        template = self.volume_template(version_manager, version, folder)
        return self.data_plane_class()(template.runtime, folder, template, *secrets, backup_folder)

    def open_archive(self, runtime: Runtime, folder: Path) -> BackupArchive:
        """Return the backup archive in `folder`, for a cluster that has been deleted."""
        return BackupArchive(runtime, folder)

    def has_injected_crash(self, folder: Path) -> bool:  # noqa: ARG002 - unused: a crashed PostgreSQL server restarts itself
        """Return whether a fault injection query has crashed the cluster's writer. In that case, AWS doesn't fail
        over.
        """
        return False

    def server_log_path(self, folder: Path, resource_id: str) -> Path:
        """Return the path of a server's log within its cluster's folder."""
        return folder / "instances" / f"{resource_id}.log"

    @abstractmethod
    def list_log_files(self, log_path: Path) -> Mapping[str, Path] | None:
        """Return a server's log files by their RDS names, or None if RDS splits its log into hourly files."""

    @abstractmethod
    def exportable_logs(self, log_path: Path) -> Mapping[str, Path]:
        """Return the log files that can be exported to CloudWatch Logs, by log type."""

    # Validation that is common to all engines.

    def validate_supported_params(self, params: Mapping[str, Any]) -> None:
        """Raise InvalidParameterCombination if a cluster or instance request uses an unsupported feature."""
        for name, message in self.unsupported_by_aws.items():
            if params.get(name):
                raise invalid_parameter_combination(message)
        for name in self.unsupported_locally:
            if params.get(name):
                self.require_feature(name)

    def require_feature(self, feature: str, subject: str = "") -> None:
        """Raise InvalidParameterCombination if the emulator lacks a feature for this engine.

        `subject` replaces the feature's name at the start of the message.
        """
        if reason := self.unsupported_locally.get(feature):
            raise invalid_parameter_combination(
                f"{subject or feature} is not offered by this local region for {self.name}: {reason}."
            )

    def validate_log_types(self, version: str, names: Sequence[str]) -> None:
        """Raise InvalidParameterCombination for log types that this engine can't export."""
        if unknown := [name for name in names if name not in self.log_types]:
            listed = ", ".join(f"'{name}'" for name in unknown)
            raise invalid_parameter_combination(
                f"You cannot use the log types {listed} with engine version {self.name} {version}. "
                "For supported log types, see the documentation."
            )

    def validate_master_username(self, name: str) -> None:
        """Raise InvalidParameterValue for an invalid or reserved name."""
        if len(name) > self.max_user_name_length or not re.fullmatch(r"[A-Za-z][A-Za-z0-9_]*", name):
            raise invalid_parameter_value("Invalid master user name").with_advice(
                f"Use 1 to {self.max_user_name_length} letters, digits and underscores, and begin with a letter."
            )
        if name.lower() in self.reserved_users or name.lower().startswith(self.reserved_user_prefixes):
            raise invalid_parameter_value(
                f"MasterUsername {name} cannot be used as it is a reserved word used by the engine"
            )

    def validate_database_name(self, name: str, param: str = "DatabaseName") -> None:
        """Raise InvalidParameterValue for an invalid or reserved name."""
        if len(name) > self.max_database_name_length or not re.fullmatch(r"[A-Za-z][A-Za-z0-9_]*", name):
            raise invalid_parameter_value(
                f"{param} must begin with a letter and contain only alphanumeric characters, at most "
                f"{self.max_database_name_length} of them: {name}"
            )
        if name.lower() in self.reserved_databases:
            raise invalid_parameter_value(
                f"{param} {name} cannot be used.  It is a reserved word for this engine"
            )
