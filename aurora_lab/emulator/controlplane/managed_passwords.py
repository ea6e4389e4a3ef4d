"""Master passwords that RDS keeps in Secrets Manager, and rotates (UG `rds-secrets-manager`)."""

from __future__ import annotations

import functools
import importlib
import inspect
import json
import secrets
import string
import uuid
from base64 import b64decode, b64encode
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from functools import partial
from typing import Any, ClassVar, Final

from aurora_lab.emulator.controlplane.notifications import Keeping, note, plain, show
from aurora_lab.emulator.controlplane.resources.documents import CLUSTER, Cluster
from aurora_lab.emulator.controlplane.resources.shapes import MasterUserSecret
from aurora_lab.emulator.controlplane.state.clock import timestamp
from aurora_lab.emulator.controlplane.state.common import invalid_parameter_combination
from aurora_lab.emulator.controlplane.state.keys import name_key
from aurora_lab.emulator.controlplane.state.part import WatchingPart
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document, Kind

# How a cluster's document records a master password that RDS manages.
#
# `MasterUserSecret` is what the API shows. The password is stored where every cluster has it, and not in a secret:
# Secrets Manager shows the cluster's present one.

ROTATION_DAYS = 7
"""Days between two rotations, on the lab clock; Secrets Manager can change it (UG `rds-secrets-manager`)."""
CHARACTERS = string.ascii_letters + string.digits + "!#$%&()*+-.:<=>?[]^_{|}~"
"""All characters that a master password may have."""
LENGTH = 28
DEFAULT_KEY = "aws/secretsmanager"


@dataclass(frozen=True, slots=True)
class Managed:
    """A secret for Secrets Manager to show."""

    cluster: str
    """The cluster's identifier."""
    cluster_arn: str
    arn: str
    username: str
    password: str
    key: str
    """The ARN of the secret's KMS key."""
    days: int
    """The days between two rotations."""
    on_schedule: bool
    """Whether the password is rotated automatically."""
    rotated_at: datetime

    @property
    def name(self) -> str:
        """The name without the suffix that Secrets Manager adds in the ARN."""
        return self.arn.rpartition(":")[2].rpartition("-")[0]


def new_password() -> str:
    return "".join(secrets.choice(CHARACTERS) for _ in range(LENGTH))


def new_secret(region: RegionState, key: str | None) -> MasterUserSecret:
    """A cluster's `MasterUserSecret` for a new secret. Raises KMSKeyNotAccessibleFault."""
    own = f"{region.name}:{region.account}"
    end = "".join(secrets.choice(string.ascii_letters) for _ in range(6))
    return {
        "SecretArn": f"arn:aws:secretsmanager:{own}:secret:rds!cluster-{uuid.uuid4()}-{end}",
        "KmsKeyId": _key_arn(region, key),
    }


def _key_arn(region: RegionState, key: str | None) -> str:
    """The ARN of a named key, or of the default one. Raises KMSKeyNotAccessibleFault."""
    named: dict[str, Any] = {"KmsKeyId": key}
    name_key(region, named)
    return str(named["KmsKeyId"] or f"arn:aws:kms:{region.name}:{region.account}:alias/{DEFAULT_KEY}")


def status_of(cluster: Cluster) -> str:
    """The API's status for a cluster's secret."""
    if cluster["Status"] == "creating":
        return "creating"
    return "rotating" if cluster["_lab"].get("new_password") else "active"


def begin_rotation(cluster: Cluster) -> None:
    """Make a cluster's worker set a new password. In a transaction; the caller stores and wakes it."""
    private = cluster["_lab"]
    private["new_password"] = new_password()
    private["rotated_at"] = timestamp()
    cluster["PendingModifiedValues"]["MasterUserPassword"] = "****"
    cluster["Status"] = "modifying"


def managed(region: RegionState) -> list[Managed]:
    return [_managed(item) for item in region.store.all(CLUSTER) if "MasterUserSecret" in item]


def due(region: RegionState, secret: Managed) -> datetime:
    pause = region.clock.real(timedelta(days=secret.days).total_seconds())
    return secret.rotated_at + timedelta(seconds=pause)


def _managed(cluster: Cluster) -> Managed:
    private, shown = cluster["_lab"], cluster["MasterUserSecret"]
    rotated = private.get("rotated_at") or cluster["ClusterCreateTime"]
    return Managed(
        cluster["DBClusterIdentifier"],
        cluster["DBClusterArn"],
        shown["SecretArn"],
        cluster["MasterUsername"],
        private["master_password"],
        shown["KmsKeyId"],
        private.get("rotation_days", ROTATION_DAYS),
        private.get("rotates", True),
        datetime.fromisoformat(rotated).astimezone(UTC),
    )


def take_over(asked: dict[str, Any]) -> None:
    """Generate the password of a new cluster that has a managed one. Raises InvalidParameterCombination."""
    if asked.get("ManageMasterUserPassword"):
        if asked.get("MasterUserPassword"):
            raise invalid_parameter_combination(
                "You can't specify MasterUserPassword when ManageMasterUserPassword is true."
            )
        asked["MasterUserPassword"] = new_password()
    elif asked.get("MasterUserSecretKmsKeyId"):
        raise invalid_parameter_combination(
            "MasterUserSecretKmsKeyId requires ManageMasterUserPassword to be true."
        )


def change_management(region: RegionState, cluster: Cluster, asked: dict[str, Any]) -> None:
    """Apply ModifyDBCluster's parameters for managed passwords. In a transaction.

    Raises InvalidParameterCombination, KMSKeyNotAccessibleFault.
    """
    manage, password = asked.get("ManageMasterUserPassword"), asked.get("MasterUserPassword")
    is_managed = "MasterUserSecret" in cluster
    if password and (manage or (is_managed and manage is None)):
        raise invalid_parameter_combination(
            "You can't specify MasterUserPassword for a DB cluster whose password RDS manages. To set it yourself "
            "again, also specify ManageMasterUserPassword as false."
        )
    if is_managed and manage is False:
        if not password:
            raise invalid_parameter_combination(
                "Specify MasterUserPassword when you set ManageMasterUserPassword to false."
            )
        del cluster["MasterUserSecret"]
        return
    key = asked.get("MasterUserSecretKmsKeyId")
    if key and is_managed and manage and _key_arn(region, key) == cluster["MasterUserSecret"]["KmsKeyId"]:
        key = None  # CloudFormation sends the key with each change.
    if key and (is_managed or not manage):
        raise invalid_parameter_combination(
            "MasterUserSecretKmsKeyId is for a DB cluster whose password RDS begins to manage."
        )
    if manage and not is_managed:
        cluster["MasterUserSecret"] = new_secret(region, key)
        begin_rotation(cluster)
    elif asked.get("RotateMasterUserPassword"):
        if not is_managed or not asked.get("ApplyImmediately"):
            raise invalid_parameter_combination(
                "RotateMasterUserPassword requires ApplyImmediately, and a DB cluster whose password RDS manages."
            )
        begin_rotation(cluster)


# Rotates managed master passwords: one thread does it on schedule, one method on request.

LOOK_SECONDS = 5.0
"""The maximum time between two checks: the lab clock's scale may change meanwhile."""


class ManagedPasswords(WatchingPart):
    """Only this thread starts scheduled rotations."""

    before_moto: ClassVar[Mapping[str, str]] = {
        "secretsmanager": "aurora_lab.emulator.controlplane.managed_passwords:show_managed"
    }
    after_moto: ClassVar[Mapping[str, str]] = {
        "secretsmanager": "aurora_lab.emulator.controlplane.managed_passwords:note_secrets"
    }

    def __init__(self, region: RegionState) -> None:
        super().__init__(region, "managed passwords", LOOK_SECONDS)

    def look(self) -> float | None:
        found = managed(self.region)
        now = datetime.now(UTC)
        for secret in found:
            # A rotation that is still to come was noted while the clock was ahead.
            if secret.on_schedule and (due(self.region, secret) <= now or secret.rotated_at > now):
                self.rotate(secret.cluster)
        return LOOK_SECONDS if found else None

    def rotate(self, cluster: str) -> bool:
        """Start a rotation; False if the cluster is stopped or changing, and it has to wait."""
        region, begun = self.region, False

        def begin(item: Cluster) -> None:
            nonlocal begun
            if item["Status"] == "available" and "MasterUserSecret" in item:
                begin_rotation(item)
                begun = True

        region.update(CLUSTER, cluster, begin)
        region.wake(cluster)
        return begun

    def schedule(self, secret: Managed, days: int | None) -> None:
        """Set the days between two rotations; None turns scheduled rotations off."""

        def change(item: Cluster) -> None:
            item["_lab"]["rotates"] = days is not None
            if days is not None:
                item["_lab"]["rotation_days"] = days

        self.region.update(CLUSTER, secret.cluster, change)
        self.wake()


# Keeps users' own secrets: moto loses them with its process, and then nobody could sign in to their proxies.

OWNER = "rds"
"""Of the secrets that RDS manages: they are made of the clusters' documents."""
BINARY = "secret_binary"
SECRET: Final = Kind[Document]("Secret")


def _found(backend: Any) -> Mapping[str, Document]:
    # A secret that another Region has replicated has no versions of its own.
    own = [each for each in backend.secrets.values() if "versions" in vars(each)]
    return {
        each.arn: {**plain(each), "tags": each.tags and list(each.tags), "versions": _versions(each)}
        for each in own
        if each.owning_service != OWNER
    }


def _versions(secret: Any) -> Document:
    """The values, with binary ones as text."""
    found: Document = json.loads(json.dumps(secret.versions, default=lambda value: b64encode(value).decode()))
    return found


def _make(backend: Any, kept: Document) -> None:
    models = importlib.import_module("moto.secretsmanager.models")
    made = models.FakeSecret(backend.account_id, backend.region_name, kept["name"], {}, "")
    vars(made).update(kept)
    for version in made.versions.values():
        if version.get(BINARY):
            version[BINARY] = b64decode(version[BINARY])
    backend.secrets[made.name] = made


SECRETS: Final = (Keeping(SECRET, _found, _make),)
show_secrets, note_secrets = partial(show, SECRETS), partial(note, SECRETS)
# Makes Secrets Manager show the secrets that RDS manages.
#
# Secrets Manager is moto's, which loses its secrets when the region stops. So before each answer it gets the
# clusters' present ones; and actions that only RDS may do with them are refused (UG `rds-secrets-manager`).

GUARDED = (
    "delete_secret",
    "put_secret_value",
    "update_secret",
    "update_secret_version_stage",
)
"""moto's methods for actions that only RDS may do."""
DAYS = "AutomaticallyAfterDays"
MOST_DAYS = 1000


def show_managed(region: RegionState, backend: Any) -> None:
    """Make moto's Secrets Manager show the present secrets of this Region's clusters, and its users' own."""
    show_secrets(region, backend)
    if "rotate_secret" not in vars(backend):
        _guard(region, backend)
    wanted = {secret.name: secret for secret in managed(region)}
    for name, shown in list(backend.secrets.items()):
        if shown.owning_service == OWNER and name not in wanted:
            backend.secrets.pop(name)
    for secret in wanted.values():
        _show(region, backend, secret)


def _show(region: RegionState, backend: Any, secret: Managed) -> None:
    value = json.dumps({"username": secret.username, "password": secret.password})
    shown = backend.secrets.get(secret.name)
    if shown is None:
        tag = {"Key": "aws:rds:primaryDBClusterArn", "Value": secret.cluster_arn}
        words = f"The secret associated with the primary RDS DB cluster: {secret.cluster_arn}"
        shown = backend.create_managed_secret(
            OWNER, secret.name, secret_string=value, description=words, tags=[tag], kms_key_id=secret.key
        )
        shown.arn = secret.arn
    elif shown.versions[shown.default_version_id].get("secret_string") != value:
        backend._add_secret(
            secret.name, value, description=shown.description, tags=shown.tags, kms_key_id=secret.key
        )
    shown.rotation_requested, shown.rotation_enabled = True, secret.on_schedule
    shown.auto_rotate_after_days = secret.days
    shown.last_rotation_date = int(secret.rotated_at.timestamp())
    shown.next_rotation_date = int(due(region, secret).timestamp()) if secret.on_schedule else None


def _guard(region: RegionState, backend: Any) -> None:
    errors = importlib.import_module("moto.secretsmanager.exceptions")

    def find(asked: dict[str, Any]) -> Managed | None:
        shown = backend.secrets.get(asked["secret_id"])
        return next((each for each in managed(region) if shown is not None and shown.arn == each.arn), None)

    def refuse(_secret: Managed, _asked: dict[str, Any]) -> None:
        raise errors.InvalidRequestException(
            "This secret is managed by RDS. Change it with ModifyDBCluster, or rotate it with RotateSecret."
        )

    def rotate(secret: Managed, asked: dict[str, Any]) -> str:
        keeper = region.part(ManagedPasswords)
        if asked.get("rotation_lambda_arn"):
            raise errors.InvalidRequestException("RDS rotates this secret, without a Lambda function.")
        rules = asked.get("rotation_rules") or {}
        if others := sorted(rules.keys() - {DAYS}):
            raise errors.InvalidParameterException(
                f"RotationRules.{others[0]} is not offered by this local region: give {DAYS}."
            )
        days = int(rules.get(DAYS, secret.days))
        if not 1 <= days <= MOST_DAYS:
            raise errors.InvalidParameterException(f"RotationRules.{DAYS} must be within 1-{MOST_DAYS}.")
        keeper.schedule(secret, days)
        if asked.get("rotate_immediately", True) and not keeper.rotate(secret.cluster):
            raise errors.InvalidRequestException(
                f"DB cluster {secret.cluster} isn't available. Wait until it is, and rotate the secret then."
            )
        return str(backend.secrets.get(secret.name).to_short_dict())

    def cancel(secret: Managed, _asked: dict[str, Any]) -> str:
        region.part(ManagedPasswords).schedule(secret, None)
        return str(backend.secrets.get(secret.name).to_short_dict())

    for name in GUARDED:
        setattr(backend, name, _instead(refuse, find, getattr(backend, name)))
    backend.rotate_secret = _instead(rotate, find, backend.rotate_secret)
    backend.cancel_rotate_secret = _instead(cancel, find, backend.cancel_rotate_secret)


def _instead(
    own: Callable[[Managed, dict[str, Any]], Any],
    find: Callable[[dict[str, Any]], Managed | None],
    method: Callable[..., Any],
) -> Callable[..., Any]:
    """A method that replaces one of moto's, and calls `own` for a managed secret."""
    signature = inspect.signature(method)

    @functools.wraps(method)
    def call(*given: Any, **named: Any) -> Any:
        asked = signature.bind(*given, **named).arguments
        secret = find(asked)
        return method(*given, **named) if secret is None else own(secret, asked)

    return call


# Reads the user and password in a secret, for services that sign in on a user's behalf.

SUFFIX = len("-a1B2c3")
"""What Secrets Manager adds to a name in its ARN. Services also find a secret without it."""


class NoSecretError(Exception):
    """Secrets Manager has no such secret."""


class BadSecretError(Exception):
    """A secret has no user and password."""


def login_in(region: RegionState, name: str) -> tuple[str, str]:
    """User and password in a secret, by its ARN or name. Raises NoSecretError, BadSecretError."""
    for secret in managed(region):
        if name in (secret.arn, secret.name):
            return secret.username, secret.password
    kept = (
        each
        for each in region.store.all(SECRET)
        if name in (each["name"], each["arn"], each["arn"][:-SUFFIX])
    )
    shown = next(kept, None)
    if shown is None or shown["deleted_date"] is not None:
        raise NoSecretError(f"Secrets Manager can't find the secret {name}.")
    try:
        found = json.loads(shown["versions"][shown["default_version_id"]]["secret_string"])
        return str(found["username"]), str(found["password"])
    except (KeyError, TypeError, ValueError) as error:
        raise BadSecretError(
            f'The secret {name} is not valid: it must be JSON text with a "username" and a "password".'
        ) from error
