"""An RDS instance and its KMS key, on a fake data plane."""

import pytest

from aurora_lab.emulator.controlplane.clusters.stopping import wake_encrypted_databases
from aurora_lab.emulator.controlplane.schema.documents import INSTANCE
from aurora_lab.emulator.controlplane.state.kms_keys import KMS_KEY
from aurora_lab.emulator.controlplane.state.statuses import KEY_INACCESSIBLE, KEY_INACCESSIBLE_RECOVERABLE
from support.fakes.region import start_fake_region

KEY = "arn:aws:kms:us-west-2:123456789012:key/k"
PG = {"DBInstanceIdentifier": "pg"}


def set_key_state(region, state):
    region.store.put(
        KMS_KEY, "k", {"Arn": KEY, "Aliases": [], "KeyState": state, "KeySpec": "SYMMETRIC_DEFAULT"}
    )
    wake_encrypted_databases(region, None)


@pytest.fixture
def region(tmp_path):
    with start_fake_region(tmp_path) as region:
        set_key_state(region, "Enabled")
        region.create_rds_instance(StorageEncrypted=True, KmsKeyId=KEY, DeletionProtection=True)
        yield region


def test_key_requires_storage_encrypted(region):
    request = {
        "DBInstanceIdentifier": "plain",
        "Engine": "postgres",
        "DBInstanceClass": "db.t4g.micro",
        "AllocatedStorage": 20,
    }
    login = {"MasterUsername": "me", "MasterUserPassword": "long-enough"}
    code, message = region.rds.expect_error("CreateDBInstance", **request, **login, KmsKeyId=KEY)
    assert (code, "StorageEncrypted" in message) == ("InvalidParameterCombination", True)


def test_instance_starts_only_once_its_key_is_enabled(region):
    set_key_state(region, "Disabled")
    region.wait_for_instance(status=KEY_INACCESSIBLE_RECOVERABLE)
    assert region.rds.expect_error("StartDBInstance", **PG)[0] == "KMSKeyNotAccessibleFault"
    set_key_state(region, "Enabled")
    region.rds("StartDBInstance", **PG)
    region.wait_for_instance()
    region.rds("StopDBInstance", **PG)
    assert "AutomaticRestartTime" in region.wait_for_instance(status="stopped")


def test_instance_that_was_without_its_key_for_a_week_can_still_be_deleted(region):
    set_key_state(region, "Disabled")
    region.wait_for_instance(status=KEY_INACCESSIBLE_RECOVERABLE)
    region.update_document(INSTANCE, "pg", lambda item: item["_lab"].update(recoverable_until=region.now()))
    set_key_state(region, "Disabled")
    region.wait_for_instance(status=KEY_INACCESSIBLE)
    region.rds("ModifyDBInstance", **PG, DeletionProtection=False)
    region.rds("DeleteDBInstance", **PG, SkipFinalSnapshot=True)
    region.wait_until_deleted()
