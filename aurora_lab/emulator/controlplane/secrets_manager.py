"""Connects moto's Secrets Manager to the region, and reads database credentials from secrets.

Users' own secrets are in the state file (`moto/persistence/`). Managed secrets are rebuilt from the databases'
documents before each request, and actions that only RDS may perform on them are refused (UG `rds-secrets-manager`).
"""

import functools
import inspect
import json
from collections.abc import Callable
from typing import Any, Final

lazy from moto.secretsmanager import exceptions as errors

from aurora_lab.emulator.controlplane.managed_passwords import (
    ManagedSecret,
    PasswordRotator,
    list_managed_secrets,
    next_rotation_time,
)
from aurora_lab.emulator.controlplane.schema.documents import is_instance
from aurora_lab.emulator.controlplane.state.databases import resource_name
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document, Kind
lazy from aurora_lab.emulator.controlplane.state.rotation_rules import days_between_rotations

RDS_OWNING_SERVICE = "rds"
"""The `owning_service` of managed secrets. They aren't persisted, because they derive from other documents."""
SECRET: Final = Kind[Document]("Secret")

RDS_ONLY_METHODS = (
    "delete_secret",
    "put_secret_value",
    "update_secret",
    "update_secret_version_stage",
)
"""moto's methods for the actions that only RDS may perform on a managed secret."""

ARN_SUFFIX_LENGTH = len("-a1B2c3")
"""Secrets Manager appends such a suffix to the name in an ARN. Services also accept the ARN without it."""


def sync_secrets_to_moto(region: RegionState, backend: Any) -> None:
    """Update the managed secrets of this Region's databases in moto."""
    if "rotate_secret" not in vars(backend):
        _intercept_managed_secrets(region, backend)
    managed_secrets = {secret.name: secret for secret in list_managed_secrets(region)}
    for name, moto_secret in list(backend.secrets.items()):
        if moto_secret.owning_service == RDS_OWNING_SERVICE and name not in managed_secrets:
            backend.secrets.pop(name)
    for secret in managed_secrets.values():
        _sync_managed_secret(region, backend, secret)


def _sync_managed_secret(region: RegionState, backend: Any, secret: ManagedSecret) -> None:
    value = json.dumps({"username": secret.username, "password": secret.password})
    moto_secret = backend.secrets.get(secret.name)
    if moto_secret is None:
        kind = "Instance" if is_instance(secret.database) else "Cluster"
        arn = secret.database.get(f"DB{kind}Arn")
        tag = {"Key": f"aws:rds:primaryDB{kind}Arn", "Value": arn}
        description = f"The secret associated with the primary RDS DB {kind.lower()}: {arn}"
        moto_secret = backend.create_managed_secret(
            RDS_OWNING_SERVICE,
            secret.name,
            secret_string=value,
            description=description,
            tags=[tag],
            kms_key_id=secret.key_arn,
        )
        moto_secret.arn = secret.arn
    elif moto_secret.versions[moto_secret.default_version_id].get("secret_string") != value:
        backend._add_secret(
            secret.name,
            value,
            description=moto_secret.description,
            tags=moto_secret.tags,
            version_id=vars(moto_secret).pop("pending_version_id", None),
            kms_key_id=secret.key_arn,
        )
    moto_secret.rotation_requested = True
    moto_secret.rotation_enabled = secret.rotation_enabled
    # moto can describe only a schedule in days.
    moto_secret.to_dict = lambda: {
        **type(moto_secret).to_dict(moto_secret),
        "RotationRules": dict(secret.rotation_rules),
    }
    moto_secret.last_rotation_date = int(secret.rotated_at.timestamp())
    moto_secret.next_rotation_date = (
        int(next_rotation_time(region, secret).timestamp()) if secret.rotation_enabled else None
    )


def _intercept_managed_secrets(region: RegionState, backend: Any) -> None:
    """Patch moto's backend so that managed secrets can be rotated but not otherwise changed."""

    def find_secret(params: Document) -> ManagedSecret | None:
        moto_secret = backend.secrets.get(params["secret_id"])
        return next(
            (
                candidate
                for candidate in list_managed_secrets(region)
                if moto_secret is not None and moto_secret.arn == candidate.arn
            ),
            None,
        )

    def refuse(_secret: ManagedSecret, _params: Document) -> None:
        raise errors.InvalidRequestException(
            "This secret is managed by RDS. Change it with ModifyDBCluster or ModifyDBInstance, or rotate it with "
            "RotateSecret."
        )

    def rotate(secret: ManagedSecret, params: Document) -> Any:
        rotator = region.component(PasswordRotator)
        if params.get("rotation_lambda_arn"):
            raise errors.InvalidRequestException("RDS rotates this secret itself, without a Lambda function.")
        version_id = backend._from_client_request_token(params.get("client_request_token"))
        rules = params.get("rotation_rules") or secret.rotation_rules
        try:
            days = days_between_rotations(rules)
        except ValueError as error:
            raise errors.InvalidParameterException(str(error)) from None
        moto_secret = backend.secrets.get(secret.name)
        is_immediate = params.get("rotate_immediately", True)
        if is_immediate and not rotator.rotate(secret):
            raise errors.InvalidRequestException(
                f"{resource_name(secret.database)} isn't available. Wait until it is, then rotate the secret."
            )
        rotator.set_schedule(secret, days, rules)  # Only now, because a refused call must change nothing.
        if not is_immediate:
            return moto_secret.to_short_dict()
        # The version is added under this id once the database has the new password.
        moto_secret.pending_version_id = version_id
        return moto_secret.to_short_dict(version_id=version_id)

    def cancel(secret: ManagedSecret, _params: Document) -> Any:
        region.component(PasswordRotator).set_schedule(secret, None, {})
        return backend.secrets.get(secret.name).to_short_dict()

    for name in RDS_ONLY_METHODS:
        setattr(backend, name, _wrap_moto_method(refuse, find_secret, getattr(backend, name)))
    backend.rotate_secret = _wrap_moto_method(rotate, find_secret, backend.rotate_secret)
    backend.cancel_rotate_secret = _wrap_moto_method(cancel, find_secret, backend.cancel_rotate_secret)


def _wrap_moto_method(
    handler: Callable[[ManagedSecret, Document], Any],
    find_secret: Callable[[Document], ManagedSecret | None],
    method: Callable[..., Any],
) -> Callable[..., Any]:
    """Return a replacement for moto's `method` that calls `handler` for managed secrets."""
    signature = inspect.signature(method)

    @functools.wraps(method)
    def call(*args: Any, **kwargs: Any) -> Any:
        params = signature.bind(*args, **kwargs).arguments
        secret = find_secret(params)
        return method(*args, **kwargs) if secret is None else handler(secret, params)

    return call


class SecretNotFoundError(Exception):
    """Secrets Manager has no such secret."""


class InvalidSecretError(Exception):
    """A secret doesn't contain a user name and a password."""


def read_secret_credentials(region: RegionState, name: str) -> tuple[str, str]:
    """Return the user name and password in the secret with this ARN or name.

    Services use this to sign in on a user's behalf. Raises SecretNotFoundError or InvalidSecretError.
    """
    for secret in list_managed_secrets(region):
        if name in (secret.arn, secret.name):
            return secret.username, secret.password
    matches = (
        candidate
        for candidate in region.store.all(SECRET)
        if name in (candidate["name"], candidate["arn"], candidate["arn"][:-ARN_SUFFIX_LENGTH])
    )
    document = next(matches, None)
    if document is None or document["deleted_date"] is not None:
        raise SecretNotFoundError(f"Secrets Manager can't find the secret {name}.")
    try:
        credentials = json.loads(document["versions"][document["default_version_id"]]["secret_string"])
        return str(credentials["username"]), str(credentials["password"])
    except (KeyError, TypeError, ValueError) as error:
        raise InvalidSecretError(
            f'The secret {name} is not valid: it must be JSON text with a "username" and a "password".'
        ) from error
