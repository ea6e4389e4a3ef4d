"""Master passwords that RDS manages and rotates in Secrets Manager (UG `rds-secrets-manager`).

The API shows only the `MasterUserSecret` of a cluster or an RDS instance. The password is stored in its document like
any other, and `secrets_manager.py` exposes its current value as a secret.
"""

import string
import uuid
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import Any

from aurora_lab.common.type_aliases import Document
from aurora_lab.emulator.controlplane.api.errors import AwsError, invalid_parameter_combination
from aurora_lab.emulator.controlplane.schema.documents import (
    CLUSTER,
    INSTANCE,
    Cluster,
    Instance,
    is_instance,
    resource_status,
)
from aurora_lab.emulator.controlplane.schema.shapes import MasterUserSecret
from aurora_lab.emulator.controlplane.state.clock import iso_timestamp
from aurora_lab.emulator.controlplane.state.component import ReconcilingComponent
from aurora_lab.emulator.controlplane.state.databases import resource_name
from aurora_lab.emulator.controlplane.state.global_databases import find_global_database
from aurora_lab.emulator.controlplane.state.identity import random_id
from aurora_lab.emulator.controlplane.state.kms_keys import (
    AWS_MANAGED_SECRETS_KEY,
    default_kms_key_arn,
    resolve_kms_key,
)
from aurora_lab.emulator.controlplane.state.region_state import RegionState

DEFAULT_ROTATION_DAYS = 7
"""The default number of lab days between rotations. Users can change it in Secrets Manager (UG
`rds-secrets-manager`).
"""
PASSWORD_CHARACTERS = string.ascii_letters + string.digits + "!#$%&()*+-.:<=>?[]^_{|}~"
"""All characters that a master password may have."""
GENERATED_PASSWORD_LENGTH = 28

POLL_SECONDS = 5.0
"""The maximum time between checks. The sleep is capped because the lab clock's scale may change meanwhile."""


@dataclass(frozen=True, slots=True)
class ManagedSecret:
    """A database's managed master password, with the details that Secrets Manager shows."""

    database: Cluster | Instance
    arn: str
    username: str
    password: str
    key_arn: str
    """The ARN of the secret's KMS key."""
    rotation_days: float
    rotation_rules: Mapping[str, Any]
    """The schedule as Secrets Manager shows it."""
    rotation_enabled: bool
    """Whether the password is rotated automatically."""
    rotated_at: datetime

    @property
    def name(self) -> str:
        """The name without the suffix that Secrets Manager adds in the ARN."""
        return self.arn.rpartition(":")[2].rpartition("-")[0]


def generate_password() -> str:
    return random_id(GENERATED_PASSWORD_LENGTH, PASSWORD_CHARACTERS)


def new_master_user_secret(region: RegionState, key: str | None, kind: str = "cluster") -> MasterUserSecret:
    """Return a new `MasterUserSecret` for a `cluster` or a `db`. Raises KMSKeyNotAccessibleFault."""
    region_and_account = f"{region.name}:{region.account}"
    suffix = random_id(6, string.ascii_letters)
    return {
        "SecretArn": f"arn:aws:secretsmanager:{region_and_account}:secret:rds!{kind}-{uuid.uuid4()}-{suffix}",
        "KmsKeyId": _resolve_key_arn(region, key),
    }


def _resolve_key_arn(region: RegionState, key: str | None) -> str:
    """Return the ARN of `key`, or of the default key. Raises KMSKeyNotAccessibleFault."""
    return resolve_kms_key(region, key) if key else default_kms_key_arn(region, AWS_MANAGED_SECRETS_KEY)


def secret_status(database: Cluster | Instance) -> str:
    """Return the API's status of a database's managed secret."""
    if resource_status(database) == "creating":
        return "creating"
    return "rotating" if database["_lab"].get("new_password") else "active"


def request_master_password(database: Cluster | Instance, password: str) -> None:
    database["_lab"]["new_password"] = password
    database["PendingModifiedValues"]["MasterUserPassword"] = "****"
    if is_instance(database):
        database["DBInstanceStatus"] = "modifying"
    else:
        database["Status"] = "modifying"


def begin_password_rotation(database: Cluster | Instance) -> None:
    """Put a new password in the database's document, for its controller to apply.

    Call this in a transaction, then store the document and wake the controller.
    """
    request_master_password(database, generate_password())
    database["_lab"]["rotated_at"] = iso_timestamp()


def list_managed_secrets(region: RegionState) -> list[ManagedSecret]:
    databases: list[Cluster | Instance] = [
        *region.store.view(CLUSTER).values(),
        *region.store.view(INSTANCE).values(),
    ]
    return [_build_managed_secret(item) for item in databases if "MasterUserSecret" in item]


def next_rotation_time(region: RegionState, secret: ManagedSecret) -> datetime:
    return secret.rotated_at + timedelta(days=secret.rotation_days) / region.clock.scale


def _build_managed_secret(database: Cluster | Instance) -> ManagedSecret:
    private = database["_lab"]
    secret = database["MasterUserSecret"]
    rotated_at = private.get("rotated_at") or str(database.get("ClusterCreateTime"))
    days = private.get("rotation_days", DEFAULT_ROTATION_DAYS)
    return ManagedSecret(
        database,
        secret["SecretArn"],
        database["MasterUsername"],
        private["master_password"] or "",
        secret["KmsKeyId"],
        days,
        private.get("rotation_rules") or {"AutomaticallyAfterDays": days},
        private.get("rotates", True),
        datetime.fromisoformat(rotated_at).astimezone(UTC),
    )


def generate_password_if_managed(params: Document) -> None:
    """Add a generated MasterUserPassword to `params` if RDS is to manage it. Raises InvalidParameterCombination."""
    if params.get("ManageMasterUserPassword"):
        if params.get("MasterUserPassword"):
            raise invalid_parameter_combination(
                "You can't specify MasterUserPassword when ManageMasterUserPassword is true."
            )
        params["MasterUserPassword"] = generate_password()
    elif params.get("MasterUserSecretKmsKeyId"):
        raise invalid_parameter_combination(
            "MasterUserSecretKmsKeyId requires ManageMasterUserPassword to be true."
        )


def global_database_error() -> AwsError:
    """Return the error for a managed password in a global database (FACTS 21.15). AWS doesn't document its text."""
    return invalid_parameter_combination(
        "Secrets Manager can't manage the master password of a DB cluster in a global database. Set "
        "ManageMasterUserPassword to false, and specify MasterUserPassword."
    )


def modify_password_management(region: RegionState, database: Cluster | Instance, params: Document) -> None:
    """Apply a Modify request's parameters for managed passwords. Call this in a transaction.

    Raises InvalidParameterCombination or KMSKeyNotAccessibleFault.
    """
    manage = params.get("ManageMasterUserPassword")
    password = params.get("MasterUserPassword")
    is_managed = "MasterUserSecret" in database
    if password and (manage or (is_managed and manage is None)):
        raise invalid_parameter_combination(
            "You can't specify MasterUserPassword for a database whose password RDS manages. To manage it yourself "
            "again, also specify ManageMasterUserPassword as false."
        )
    if is_managed and manage is False:
        if not password:
            raise invalid_parameter_combination(
                "Specify MasterUserPassword when you set ManageMasterUserPassword to false."
            )
        del database["MasterUserSecret"]
        return
    key = params.get("MasterUserSecretKmsKeyId")
    if (
        key
        and is_managed
        and manage
        and _resolve_key_arn(region, key) == database["MasterUserSecret"]["KmsKeyId"]
    ):
        key = None  # CloudFormation sends the key with each change.
    if key and (is_managed or not manage):
        raise invalid_parameter_combination(
            "MasterUserSecretKmsKeyId can only be specified when you turn on ManageMasterUserPassword."
        )
    if manage and not is_managed:
        if not is_instance(database) and find_global_database(region, database) is not None:
            raise global_database_error()
        database["MasterUserSecret"] = new_master_user_secret(
            region, key, "db" if is_instance(database) else "cluster"
        )
        begin_password_rotation(database)
    elif params.get("RotateMasterUserPassword"):
        if not is_managed or not params.get("ApplyImmediately"):
            raise invalid_parameter_combination(
                "RotateMasterUserPassword requires ApplyImmediately, and a database whose password RDS manages."
            )
        begin_password_rotation(database)


class PasswordRotator(ReconcilingComponent):
    """Rotates managed master passwords: on schedule in its own thread, and on request through `rotate`."""

    def __init__(self, region: RegionState) -> None:
        super().__init__(region, "managed passwords", POLL_SECONDS)

    def reconcile(self) -> float | None:
        managed_secrets = list_managed_secrets(self.region)
        now = datetime.now(UTC)
        for secret in managed_secrets:
            # Also rotate if the last rotation is dated in the future, which means that the system clock was ahead
            # when it was recorded.
            if secret.rotation_enabled and (
                next_rotation_time(self.region, secret) <= now or secret.rotated_at > now
            ):
                self.rotate(secret)
        return POLL_SECONDS if managed_secrets else None

    def rotate(self, secret: ManagedSecret) -> bool:
        """Start a rotation. Return False instead if the database is stopped or in transition."""
        started = False

        def begin(item: Cluster | Instance) -> None:
            nonlocal started
            if (
                resource_status(item) == "available"
                and not item["_lab"].get("failover")
                and "MasterUserSecret" in item
            ):
                begin_password_rotation(item)
                started = True

        self._update(secret.database, begin)
        return started

    def set_schedule(self, secret: ManagedSecret, days: float | None, rules: Mapping[str, Any]) -> None:
        """Set the days between two rotations, and the `rules` that they come from. None disables scheduled rotation."""

        def change(item: Cluster | Instance) -> None:
            item["_lab"]["rotates"] = days is not None
            if days is not None:
                item["_lab"]["rotation_days"] = days
                item["_lab"]["rotation_rules"] = dict(rules)

        self._update(secret.database, change)
        self.wake()

    def _update(self, database: Cluster | Instance, change: Callable[[Any], None]) -> None:
        region = self.region
        name = resource_name(database)
        if is_instance(database):
            region.update_document(INSTANCE, name, change)
            region.wake_controller(database["_lab"]["plane"])
        else:
            region.update_document(CLUSTER, name, change)
            region.wake_cluster(name)
