"""MasterUserAuthenticationType: whether a cluster's master user signs in with a password or with IAM auth tokens.

With `iam-db-auth`, the master user is a member of `rds_iam` and has no password (FACTS 13.30).
"""

from aurora_lab.common.type_aliases import Document
from aurora_lab.emulator.controlplane.api.errors import (
    aws_error,
    invalid_parameter_combination,
    invalid_parameter_value,
)
from aurora_lab.emulator.controlplane.schema.documents import IAM_DB_AUTH, Cluster, master_uses_iam
from aurora_lab.emulator.controlplane.state.common import AURORA_POSTGRESQL
from aurora_lab.emulator.controlplane.state.global_databases import secondary_storage_server
from aurora_lab.emulator.controlplane.state.validation import require_not_replica

PASSWORD = "password"
PASSWORD_PARAMS = ("MasterUserPassword", "ManageMasterUserPassword")


def validate_master_authentication(engine: str, params: Document, iam_enabled: bool) -> None:
    """Validate a request's MasterUserAuthenticationType. `iam_enabled` is the cluster's setting after the request."""
    requested = params.get("MasterUserAuthenticationType")
    if requested in (None, PASSWORD):
        return
    if requested != IAM_DB_AUTH:
        raise invalid_parameter_value(
            f"Invalid MasterUserAuthenticationType {requested}: it must be {PASSWORD} or {IAM_DB_AUTH}."
        )
    subject = f"MasterUserAuthenticationType {IAM_DB_AUTH}"
    if engine != AURORA_POSTGRESQL:
        raise invalid_parameter_combination(f"{subject} is only valid for {AURORA_POSTGRESQL}, not {engine}.")
    if not iam_enabled:
        raise invalid_parameter_combination(f"{subject} requires EnableIAMDatabaseAuthentication to be true.")
    for name in PASSWORD_PARAMS:
        if params.get(name):
            raise invalid_parameter_combination(f"You can't specify {name} with {subject}.")


def format_lockout_advice(cluster: Cluster) -> str:
    """Return advice if the master user has no password and tokens are off, as after a restore. Otherwise ""."""
    if not master_uses_iam(cluster) or cluster["IAMDatabaseAuthenticationEnabled"]:
        return ""
    return (
        f"The master user {cluster['MasterUsername']} has no password, and IAM database authentication is off, so it "
        f"can't sign in. Run: aws rds modify-db-cluster --db-cluster-identifier {cluster['DBClusterIdentifier']} "
        "--enable-iam-database-authentication --apply-immediately"
    )


def modify_master_authentication(cluster: Cluster, params: Document) -> None:
    """Record ModifyDBCluster's change of the authentication type, for the controller to apply. Raise AwsError.

    Call this after the request's EnableIAMDatabaseAuthentication has been applied to `cluster`.
    """
    validate_master_authentication(cluster["Engine"], params, cluster["IAMDatabaseAuthenticationEnabled"])
    requested = params.get("MasterUserAuthenticationType")
    sets_password = any(params.get(name) for name in PASSWORD_PARAMS)
    if requested == IAM_DB_AUTH:
        # This isn't skipped if the type is unchanged, because it is how a revoked `rds_iam` is granted again.
        _switch_to_iam(cluster, params)
    elif not master_uses_iam(cluster):
        return
    elif requested == PASSWORD and sets_password:
        _request_change(cluster, uses_iam=False)
    elif requested == PASSWORD or sets_password or params.get("EnableIAMDatabaseAuthentication") is False:
        raise invalid_parameter_combination(
            f"The master user of {cluster['DBClusterIdentifier']} uses IAM authentication and has no password. To "
            f"change that, specify MasterUserAuthenticationType {PASSWORD} together with MasterUserPassword or "
            "ManageMasterUserPassword."
        )


def _switch_to_iam(cluster: Cluster, params: Document) -> None:
    require_not_replica(cluster, "Changing the master user's authentication type")
    if secondary_storage_server(cluster) is not None:
        raise aws_error(
            "InvalidDBClusterStateFault",
            "A secondary cluster uses the primary's master user: change it on the primary cluster.",
        )
    if "MasterUserSecret" in cluster:
        if params.get("ManageMasterUserPassword") is not False:
            raise invalid_parameter_combination(
                f"RDS manages the master password. To use {IAM_DB_AUTH}, also set ManageMasterUserPassword to false."
            )
        del cluster["MasterUserSecret"]
    cluster["_lab"].pop("new_password", None)
    cluster["PendingModifiedValues"].pop("MasterUserPassword", None)
    _request_change(cluster, uses_iam=True)


def _request_change(cluster: Cluster, *, uses_iam: bool) -> None:
    cluster["_lab"]["new_master_iam"] = uses_iam
    cluster["Status"] = "modifying"
