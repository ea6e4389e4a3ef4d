"""The actions that create an Aurora read replica of an RDS for PostgreSQL instance, and promote it (FACTS 19.1)."""

from typing import Any

from aurora_lab.emulator.controlplane.api.errors import (
    aws_error,
    invalid_parameter_combination,
    invalid_parameter_value,
)
from aurora_lab.emulator.controlplane.clusters.actions import ClusterActions
from aurora_lab.emulator.controlplane.clusters.documents import (
    edit_cluster,
    format_cluster,
    get_cluster,
    get_instance,
    put_cluster,
    require_cluster_available,
)
from aurora_lab.emulator.controlplane.rds_instances.aurora_replicas import source_server
from aurora_lab.emulator.controlplane.rds_instances.persistence import require_replication_source
from aurora_lab.emulator.controlplane.schema.documents import (
    IAM_DB_AUTH,
    Instance,
    find_replica_cluster,
    is_rds_instance,
    is_replica_cluster,
    replica_source,
)
from aurora_lab.emulator.controlplane.simple_resources.engines import (
    require_aurora_engine,
    resolve_engine_version,
)
from aurora_lab.emulator.controlplane.state.arns import parse_arn
from aurora_lab.emulator.controlplane.state.common import AURORA_POSTGRESQL, major_version
from aurora_lab.emulator.controlplane.state.component import Actions
from aurora_lab.emulator.controlplane.state.global_databases import allocate_storage_server
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.state.validation import unsupported_error
from aurora_lab.emulator.controlplane.store import Document
from aurora_lab.emulator.dataplane.types import NotReachableError
from aurora_lab.emulator.runtime.versions import parse_version

INHERITED_PARAMS = ("MasterUsername", "MasterUserPassword", "ManageMasterUserPassword", "DatabaseName")
"""The replica is a physical copy, so it has its source's users and databases."""
EXCLUSIVE_PARAMS = ("GlobalClusterIdentifier", "WithExpressConfiguration", "EnableInternetAccessGateway")


class ReplicaClusterActions(Actions):
    def create_db_cluster(
        self, *, DBClusterIdentifier: str, Engine: str, ReplicationSourceIdentifier: str, **params: Any
    ) -> Document:
        """Create a read-only cluster that replicates from an RDS instance. It has no instances yet."""
        region = self.region
        source = _get_source(region, ReplicationSourceIdentifier)
        _reject_conflicting_params(Engine, params)
        params |= _inherited_params(region, source, params)
        with region.store.transaction():
            # Read it again, so that it can't be deleted or get another replica before the cluster is stored.
            source = _get_source(region, ReplicationSourceIdentifier)
            _require_replicable(region, source)
            ClusterActions(region).create_db_cluster(
                DBClusterIdentifier=DBClusterIdentifier, Engine=Engine, **params
            )
            cluster = get_cluster(region, DBClusterIdentifier)
            cluster["_lab"]["replica"] = {
                "source": source["DbiResourceId"],
                "storage": allocate_storage_server(region),
            }
            put_cluster(region, cluster)
        return {"DBCluster": format_cluster(region, cluster)}

    def promote_read_replica_db_cluster(self, *, DBClusterIdentifier: str) -> Document:
        """End replication, and make the cluster's oldest instance its writer."""
        region = self.region
        with edit_cluster(region, DBClusterIdentifier) as cluster:
            if not is_replica_cluster(cluster):
                advice = (
                    " To promote a secondary cluster, remove it from its global cluster."
                    if "global" in cluster["_lab"]
                    else ""
                )
                raise aws_error(
                    "InvalidDBClusterStateFault",
                    "You cannot promote a DB cluster that is not a read replica.",
                ).with_advice(advice.strip())
            require_cluster_available(cluster)
            cluster["Status"] = "promoting"
        return {"DBCluster": format_cluster(region, cluster)}


def _get_source(region: RegionState, identifier: str) -> Instance:
    """Return the RDS instance with this ARN. Raise AwsError for anything else."""
    arn = parse_arn(identifier)
    if arn is None or arn.service != "rds" or arn.kind not in ("db", "cluster"):
        raise invalid_parameter_value(
            f"Invalid ReplicationSourceIdentifier {identifier}: it must be the ARN of a DB instance, such as "
            f"{region.arn('db', 'NAME')}."
        )
    if arn.kind == "cluster":
        raise invalid_parameter_combination(
            "A read replica of a DB cluster is not offered by this local region. For a copy in another Region, "
            "specify GlobalClusterIdentifier."
        )
    if (arn.region, arn.account) != (region.name, region.account):
        raise invalid_parameter_combination(
            f"An Aurora read replica must be in the Region and account of its source, {identifier}."
        )
    source = get_instance(region, identifier)
    if not is_rds_instance(source):
        raise invalid_parameter_combination(
            f"{source['DBInstanceIdentifier']} is a member of an Aurora cluster: the source must be an RDS for "
            "PostgreSQL instance."
        )
    return source


def _reject_conflicting_params(engine: str, params: Document) -> None:
    if engine != AURORA_POSTGRESQL:
        require_aurora_engine(engine)
        raise invalid_parameter_combination(
            f"A read replica of an RDS for PostgreSQL instance must have the engine {AURORA_POSTGRESQL}, not {engine}."
        )
    inherited = [name for name in INHERITED_PARAMS if params.get(name)]
    if params.get("MasterUserAuthenticationType") == IAM_DB_AUTH:
        inherited.append("MasterUserAuthenticationType")
    if inherited:
        raise invalid_parameter_combination(
            f"Cannot specify {', '.join(inherited)} for an Aurora read replica: it gets its master user, password "
            "and databases from its source."
        )
    for name in EXCLUSIVE_PARAMS:
        if params.get(name):
            raise invalid_parameter_combination(f"{name} can't be combined with ReplicationSourceIdentifier.")


def _inherited_params(region: RegionState, source: Instance, params: Document) -> Document:
    """Return the settings that come from the source. Raise AwsError if the version or encryption doesn't fit it."""
    name = source["DBInstanceIdentifier"]
    source_version = source["EngineVersion"]
    requested = params.get("EngineVersion")
    if not requested or requested == major_version(source_version):
        requested = source_version
    mismatch = invalid_parameter_combination(
        f"{name} runs PostgreSQL {source_version}, so its Aurora read replica needs that version or a higher minor "
        f"version, not {requested}."
    )
    # Compare the major versions first, because resolving another one would install it.
    if major_version(requested) != major_version(source_version):
        raise mismatch
    version = resolve_engine_version(region, AURORA_POSTGRESQL, requested)
    if parse_version(version) < parse_version(source_version):
        raise mismatch
    if version != source_version:
        _require_collations(region, source, version)
    inherited: Document = {
        "EngineVersion": version,
        "MasterUsername": source["MasterUsername"],
        "MasterUserPassword": source["_lab"]["master_password"],
        "DatabaseName": source.get("DBName"),
    }
    if source["StorageEncrypted"]:
        if not params.get("StorageEncrypted"):
            raise invalid_parameter_combination(
                f"{name} is encrypted, so its Aurora read replica must be encrypted, too: specify StorageEncrypted."
            )
        inherited["KmsKeyId"] = params.get("KmsKeyId") or source.get("KmsKeyId")
    return {key: value for key, value in inherited.items() if value is not None}


def _require_collations(region: RegionState, source: Instance, version: str) -> None:
    """Raise AwsError if the source uses collations that the replica's version lacks."""
    if region.engines.get_or_install(version).template.metadata().has_icu:
        return
    name = source["DBInstanceIdentifier"]
    try:
        usage = source_server(region, source).icu_usage()
    except NotReachableError as error:
        raise aws_error(
            "InvalidDBInstanceStateFault", f"{name} doesn't respond. Try again when it is available."
        ) from error
    if usage:
        raise invalid_parameter_combination(
            f"{'; '.join(usage)}, and the lab's PostgreSQL {version} has no ICU collations. Omit EngineVersion "
            f"to use the version of {name}."
        )


def _require_replicable(region: RegionState, source: Instance) -> None:
    name = source["DBInstanceIdentifier"]
    if replica_source(source) is not None:
        raise unsupported_error("An Aurora read replica of a read replica")
    if (existing := find_replica_cluster(region.store, source)) is not None:
        raise aws_error(
            "InvalidDBInstanceStateFault",
            f"{name} already has the Aurora read replica {existing['DBClusterIdentifier']}, and can have only one.",
        )
    require_replication_source(region, source)
