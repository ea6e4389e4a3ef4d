"""Opens a Data API session: finds the cluster by its ARN, and the user and password in their secret."""

from aurora_lab.emulator.controlplane.api.errors import AwsError, aws_error
from aurora_lab.emulator.controlplane.clusters.auto_pause import resume_for_admin_action
from aurora_lab.emulator.controlplane.clusters.documents import get_instance
from aurora_lab.emulator.controlplane.data_api.errors import SERVICE, validation_error
from aurora_lab.emulator.controlplane.data_api.session import (
    STATEMENT_TIMEOUT_SECONDS,
    ConnectionParams,
    DataApiSession,
)
from aurora_lab.emulator.controlplane.engines.registry import get_engine
from aurora_lab.emulator.controlplane.schema.documents import (
    CLUSTER,
    Cluster,
    is_replica_cluster,
)
from aurora_lab.emulator.controlplane.secrets_manager import (
    InvalidSecretError,
    SecretNotFoundError,
    read_secret_credentials,
)
from aurora_lab.emulator.controlplane.state.arns import resolve_resource_name
from aurora_lab.emulator.controlplane.state.auto_pause import pause_state
from aurora_lab.emulator.controlplane.state.databases import find_writer
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import CURRENT_AUTHOR, USER
lazy from aurora_lab.emulator.controlplane.data_api.mysql import MySqlSession
lazy from aurora_lab.emulator.controlplane.data_api.postgresql import PostgreSqlSession


def open_data_api_session(
    region: RegionState,
    cluster_arn: str,
    secret_arn: str,
    database: str | None,
    *,
    timeout_seconds: float = STATEMENT_TIMEOUT_SECONDS,
) -> DataApiSession:
    """Open an autocommit session on a cluster's writer, as the user in the secret. Raises AwsError.

    `timeout_seconds` limits each statement; 0 means no limit.
    """
    cluster = _require_usable_cluster(region, cluster_arn)
    user, password = _read_credentials(region, secret_arn)
    engine = get_engine(cluster)
    # The Data API reaches the writer from inside RDS, so neither security groups nor a cached DNS answer apply.
    record = region.dns_zone.find_record(cluster["Endpoint"])
    if record is None or not record.targets:
        raise aws_error("DatabaseUnavailableException", record.no_target_reason if record else "", SERVICE)
    target = record.targets[0]
    region.paused_instances.request_connection(target.instance)
    if CURRENT_AUTHOR.get() == USER:
        region.frontend.outside_clients.record_use(target.instance)
    host = target.host
    port = target.port
    if cluster.get("InternetAccessGatewayEnabled"):
        # The gateway accepts no passwords, but the Data API doesn't go through it either (FACTS 13.30).
        host = "127.0.0.1"
        port = get_instance(region, target.instance)["_lab"]["port"]
    database = database or cluster.get("DatabaseName") or engine.default_database
    return load_session_class(engine.name)(
        ConnectionParams(cluster["Endpoint"], host, port, user, password, database), timeout_seconds
    )


def _require_usable_cluster(region: RegionState, cluster_arn: str) -> Cluster:
    """Return the cluster. Raise AwsError if the Data API can't use it now, and resume it if it is paused."""
    if not cluster_arn.startswith("arn:"):
        raise validation_error(f"Invalid cluster arn: {cluster_arn}")
    cluster = region.store.get(CLUSTER, resolve_resource_name(region, "cluster", cluster_arn))
    if cluster is None or cluster["DBClusterArn"] != cluster_arn or not cluster["HttpEndpointEnabled"]:
        raise _not_enabled_error(cluster_arn)
    if cluster["_lab"].get("renamed"):
        raise _not_enabled_error(cluster_arn).with_advice(
            "The HTTP endpoint still has the cluster's old name. Disable it, and enable it again."
        )
    name = cluster["DBClusterIdentifier"]
    writer = find_writer(region.store, cluster)
    if writer is None:
        problem = (
            "is a read replica, and has no writer" if is_replica_cluster(cluster) else "has no DB instance"
        )
        raise aws_error("DatabaseNotFoundException", f"DB cluster {name} {problem}.", SERVICE)
    if pause_state(writer) is not None:
        resume_for_admin_action(region, cluster)
        region.wake_cluster(name)
        raise aws_error(
            "DatabaseResumingException",
            f"The Aurora DB instance {writer['DBInstanceIdentifier']} is resuming after being auto-paused. "
            "Please wait a few seconds and try again.",
            SERVICE,
        )
    return cluster


def _not_enabled_error(cluster_arn: str) -> AwsError:
    return aws_error(
        "HttpEndpointNotEnabledException",
        f"HttpEndpoint is not enabled for resource {cluster_arn}.",
        SERVICE,
    )


def _read_credentials(region: RegionState, secret_arn: str) -> tuple[str, str]:
    try:
        return read_secret_credentials(region, secret_arn)
    except SecretNotFoundError as error:
        if not secret_arn.startswith("arn:"):  # The API takes a secret's name, too.
            raise validation_error(f"Invalid secret arn: {secret_arn}") from error
        raise aws_error("SecretsErrorException", f"The secret {secret_arn} wasn't found.", SERVICE) from error
    except InvalidSecretError as error:
        raise aws_error("InvalidSecretException", str(error), SERVICE) from error


def load_session_class(engine: str) -> type[DataApiSession]:
    return MySqlSession if engine == "aurora-mysql" else PostgreSqlSession
