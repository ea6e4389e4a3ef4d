"""Express configuration: CreateDBCluster with presets, which also creates a serverless writer (FACTS 13.28).

The presets are ordinary parameters, so the cluster has no mark of its origin. What distinguishes it afterwards is its
internet access gateway (`network_access.py`) and its master user's IAM authentication (`master_authentication.py`).
"""

from itertools import count

from aurora_lab.common.type_aliases import Document
from aurora_lab.emulator.controlplane.api.errors import invalid_parameter_combination
from aurora_lab.emulator.controlplane.clusters.instance_actions import InstanceActions
from aurora_lab.emulator.controlplane.clusters.network_access import is_default_port
from aurora_lab.emulator.controlplane.schema.documents import IAM_DB_AUTH, INSTANCE, Cluster
from aurora_lab.emulator.controlplane.simple_resources.instance_classes import SERVERLESS_CLASS
from aurora_lab.emulator.controlplane.state.common import AURORA_POSTGRESQL
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.state.validation import EMPTY_VALUES

DEFAULT_MASTER_USERNAME = "postgres"
DEFAULT_CAPACITY = {"MinCapacity": 0.0, "MaxCapacity": 16.0}
MAX_IDENTIFIER_LENGTH = 63

MODIFY_LATER = "Leave it out, and set it with ModifyDBCluster once the cluster is available."
TOKENS_ONLY = "The master user has no password, and signs in with a token from generate-db-auth-token."
AWS_OWNED_KEY = "The cluster is encrypted with a key that AWS owns. For another key, use full configuration."
PRESETS: dict[str, tuple[object, str]] = {
    "AutoMinorVersionUpgrade": (True, MODIFY_LATER),
    "AvailabilityZones": (None, "The zones are chosen for you."),
    "BackupRetentionPeriod": (1, MODIFY_LATER),
    "DatabaseInsightsMode": ("standard", MODIFY_LATER),
    "DatabaseName": (None, "Leave it out, connect to the database postgres, and run CREATE DATABASE."),
    "DBClusterParameterGroupName": (None, MODIFY_LATER),
    "EnableHttpEndpoint": (False, "Leave it out, and call EnableHttpEndpoint once the cluster is available."),
    "EnableIAMDatabaseAuthentication": (True, TOKENS_ONLY),
    "EnablePerformanceInsights": (False, MODIFY_LATER),
    "EngineLifecycleSupport": ("open-source-rds-extended-support-disabled", "It has no Extended Support."),
    "EngineVersion": (None, "The cluster gets the default version, and you can upgrade it afterwards."),
    "KmsKeyId": (None, AWS_OWNED_KEY),
    "ManageMasterUserPassword": (False, TOKENS_ONLY),
    "MasterUserAuthenticationType": (IAM_DB_AUTH, TOKENS_ONLY),
    "MasterUserPassword": (None, TOKENS_ONLY),
    "MonitoringInterval": (0, MODIFY_LATER),
    "MonitoringRoleArn": (None, MODIFY_LATER),
    "PerformanceInsightsKMSKeyId": (None, MODIFY_LATER),
    "PerformanceInsightsRetentionPeriod": (None, MODIFY_LATER),
    "PreferredBackupWindow": (None, MODIFY_LATER),
    "StorageEncrypted": (False, AWS_OWNED_KEY),
    "StorageType": ("aurora", MODIFY_LATER),
}
"""The only value that each of these parameters may have (None: no value), and the advice if a request has another."""


def apply_express_presets(region: RegionState, engine: str, params: Document) -> None:
    """Add the presets to CreateDBCluster's parameters. Raise InvalidParameterCombination if one contradicts them."""
    if engine != AURORA_POSTGRESQL:
        raise invalid_parameter_combination(
            f"Express configuration supports only the engine {AURORA_POSTGRESQL}, not {engine}."
        )
    for name, (preset, advice) in PRESETS.items():
        if params.get(name) not in (*EMPTY_VALUES, preset):
            setting = name if preset is None else f"{name}={params[name]}"
            raise invalid_parameter_combination(f"Express configuration doesn't support {setting}. {advice}")
        if preset:
            params[name] = preset
    if not is_default_port(region, params.pop("Port", None)):
        raise invalid_parameter_combination(
            "Express configuration supports only the default port. Leave Port out."
        )
    params["MasterUsername"] = params.get("MasterUsername") or DEFAULT_MASTER_USERNAME
    params["ServerlessV2ScalingConfiguration"] = DEFAULT_CAPACITY | (
        params.get("ServerlessV2ScalingConfiguration") or {}
    )
    params.setdefault("EnableVPCNetworking", False)
    params.setdefault("EnableInternetAccessGateway", True)


def create_express_writer(region: RegionState, cluster: Cluster) -> None:
    """Create the writer NAME-instance-1, or with the next number if that name is taken. Call this in a transaction."""
    names = (_instance_name(cluster["DBClusterIdentifier"], number) for number in count(1))
    InstanceActions(region).create_db_instance(
        DBInstanceIdentifier=next(name for name in names if region.store.get(INSTANCE, name) is None),
        DBInstanceClass=SERVERLESS_CLASS,
        Engine=cluster["Engine"],
        DBClusterIdentifier=cluster["DBClusterIdentifier"],
    )


def _instance_name(cluster_identifier: str, number: int) -> str:
    suffix = f"-instance-{number}"
    return cluster_identifier[: MAX_IDENTIFIER_LENGTH - len(suffix)].rstrip("-") + suffix
