"""Stores KMS keys with their material, aliases, grants and tags."""

import copy
import functools
from base64 import b64decode, b64encode
from typing import Any, Final

from cryptography.hazmat.primitives import serialization
from moto.kms import models, utils
from moto.kms.exceptions import ValidationException

from aurora_lab.common.patching import patched
from aurora_lab.emulator.controlplane.moto.persistence.fields import (
    dump_time,
    load_time,
    read_fields,
    write_fields,
)
from aurora_lab.emulator.controlplane.moto.persistence.records import (
    POSITION,
    Persister,
    RecordPersister,
    RecordType,
)
from aurora_lab.emulator.controlplane.state.kms_keys import KMS_KEY
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document

KEY_FIELDS: Final = {
    "KeyId": "id",
    "Arn": "arn",
    "Description": "description",
    "Enabled": "enabled",
    "KeyState": "key_state",
    "KeyManager": "key_manager",
    "KeySpec": "key_spec",
    "KeyUsage": "key_usage",
    "Origin": "origin",
    "MultiRegion": "multi_region",
    "KeyRotationEnabled": "key_rotation_status",
    "Policy": "policy",
}
GRANT_FIELDS: Final = {
    "GrantId": "id",
    "GrantToken": "token",
    "Name": "name",
    "GranteePrincipal": "grantee_principal",
    "RetiringPrincipal": "retiring_principal",
    "Operations": "operations",
    "Constraints": "constraints",
}
ASYMMETRIC_SPECS: Final = ("RSA_", "ECC_", "SM2", "ML_DSA_")


def open_persister(region: RegionState, backend: Any, _app: Any) -> Persister:
    _store_replicas(region, backend)
    return RecordPersister(region, backend, (KEY,), regional_backends=models.kms_backends[region.account])


def _store_replicas(region: RegionState, backend: Any) -> None:
    """Make ReplicateKey store the new key in its own Region, which gets no request."""
    replicate = functools.partial(type(backend).replicate_key, backend)

    def replicate_key(key_id: str, replica_region: str) -> Any:
        target = region.regions.open(replica_region)
        if target is None or target is region:
            raise ValidationException(f"ReplicaRegion must be another Region, not '{replica_region}'.")
        replica = replicate(key_id, replica_region)
        # moto's replica is a shallow copy, which would share these with the primary key.
        replica.aliases = {}
        replica.grants = {}
        replica.rotations = []
        if replica.multi_region:
            configuration = copy.deepcopy(replica.multi_region_configuration)
            replica.multi_region_configuration = {**configuration, "MultiRegionKeyType": "REPLICA"}
        record = _dump_key(models.kms_backends[region.account][replica_region], replica)
        target.store.put(KMS_KEY, replica.id, {**record, POSITION: len(target.store.view(KMS_KEY))})
        return replica

    backend.replicate_key = replicate_key


def _dump_key(backend: Any, key: Any) -> Document:
    return {
        **read_fields(key, KEY_FIELDS),
        "CreationDate": dump_time(key.creation_date),
        "DeletionDate": key.deletion_date and dump_time(key.deletion_date),
        "MultiRegionConfiguration": key.multi_region_configuration if key.multi_region else None,
        "KeyMaterial": b64encode(key.key_material).decode(),
        "PrivateKey": _dump_private_key(key) if key.key_spec.startswith(ASYMMETRIC_SPECS) else None,
        "Aliases": list(key.aliases),
        "Grants": [read_fields(grant, GRANT_FIELDS) for grant in key.grants.values()],
        "Rotations": [
            {
                "RotationDate": dump_time(item["RotationDate"]),
                "RotationType": item["RotationType"],
                "KeyId": item["KeyId"],
            }
            for item in key.rotations
        ],
        "Tags": backend.tagger.get_tag_dict_for_resource(key.id),
    }


def _load_key(backend: Any, record: Document) -> None:
    private_key = _load_private_key(record) if record["PrivateKey"] else _placeholder_private_key()
    with patched(models, "generate_private_key", lambda _spec: private_key):
        key: Any = models.Key(
            record["Policy"],
            record["KeyUsage"],
            record["KeySpec"],
            "",
            backend.account_id,
            backend.region_name,
        )
    write_fields(key, record, KEY_FIELDS)
    key.creation_date = load_time(record["CreationDate"], key.creation_date)
    key.deletion_date = record["DeletionDate"] and load_time(record["DeletionDate"])
    key.key_material = b64decode(record["KeyMaterial"])
    if key.multi_region:
        key.multi_region_configuration = record["MultiRegionConfiguration"]
    key.rotations = [
        {**item, "RotationDate": load_time(item["RotationDate"], key.creation_date)}
        for item in record["Rotations"]
    ]
    for item in record["Grants"]:
        grant = key.grants[item["GrantId"]] = models.Grant(key.id, "", "", [], {}, "")
        write_fields(grant, item, GRANT_FIELDS)
    for alias in record["Aliases"]:
        key.aliases[alias] = models.Alias(backend.account_id, backend.region_name, alias, key)
    backend.tagger.tags[key.id] = record["Tags"]
    backend.keys[key.id] = key


def _dump_private_key(key: Any) -> str:
    pem: bytes = key.private_key.private_key.private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )
    return pem.decode()


def _load_private_key(record: Document) -> Any:
    # Validating an RSA key takes about as long as generating one, and we wrote this one ourselves.
    private_key: Any = serialization.load_pem_private_key(
        record["PrivateKey"].encode(), None, unsafe_skip_rsa_key_validation=True
    )
    if record["KeySpec"].startswith("ECC_"):
        wrapper: Any = utils.generate_private_key(record["KeySpec"])
    else:
        wrapper = copy.copy(_placeholder_private_key())
    if hasattr(wrapper, "key_size"):
        wrapper.key_size = private_key.key_size
    wrapper.private_key = private_key
    return wrapper


@functools.cache
def _placeholder_private_key() -> Any:
    """Return one RSA key for all symmetric keys. moto would generate one for each, which takes 0.1 s."""
    return utils.generate_private_key("RSA_2048")


KEY: Final = RecordType(
    KMS_KEY, ("KeyId", "Aliases", "GrantId", "GrantToken"), lambda kms: kms.keys, _dump_key, _load_key
)
