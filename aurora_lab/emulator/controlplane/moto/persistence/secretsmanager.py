"""Stores users' secrets with their versions and replicas. Managed secrets derive from their clusters."""

import json
from base64 import b64decode, b64encode
from typing import Any, Final

from moto.secretsmanager import models

from aurora_lab.emulator.controlplane.moto.persistence.fields import (
    read_open_fields,
    write_open_fields,
)
from aurora_lab.emulator.controlplane.moto.persistence.records import (
    Persister,
    RecordPersister,
    RecordType,
)
from aurora_lab.emulator.controlplane.secrets_manager import RDS_OWNING_SERVICE, SECRET
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document

BINARY_FIELD = "secret_binary"


def open_persister(region: RegionState, backend: Any, _app: Any) -> Persister:
    backends = models.secretsmanager_backends[region.account]
    return RecordPersister(region, backend, (SECRET_TYPE,), regional_backends=backends)


def _collect_secrets(backend: Any) -> dict[str, Any]:
    return {
        secret.arn: secret
        for secret in backend.secrets.values()
        if isinstance(secret, models.FakeSecret) and secret.owning_service != RDS_OWNING_SERVICE
    }


def _dump_secret(_backend: Any, secret: Any) -> Document:
    return {
        **read_open_fields(secret),
        "tags": secret.tags,
        "versions": json.loads(json.dumps(secret.versions, default=lambda value: b64encode(value).decode())),
        "replicas": [replica.config for replica in secret.replicas],
    }


def _load_secret(backend: Any, record: Document) -> None:
    secret: Any = models.FakeSecret(backend.account_id, backend.region_name, record["name"], {}, "")
    write_open_fields(secret, record, exclude=("replicas",))
    for version in record["versions"].values():
        if version.get(BINARY_FIELD):
            version[BINARY_FIELD] = b64decode(version[BINARY_FIELD])
    for config in record["replicas"]:
        failure = None if config["Status"] == "InSync" else config["Status"]
        replica = models.ReplicaSecret(secret, config["Region"], failure, config["StatusMessage"])
        secret.replicas.append(replica)
        if replica.has_replica:
            models.secretsmanager_backends[backend.account_id][replica.region].secrets[replica.arn] = replica
    backend.secrets[secret.name] = secret


SECRET_TYPE: Final = RecordType(
    SECRET, ("arn", "name"), _collect_secrets, _dump_secret, _load_secret, unique_name="name"
)
