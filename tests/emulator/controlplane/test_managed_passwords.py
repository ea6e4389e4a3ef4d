"""When a managed master password is rotated, and how users take it back, on fake servers."""

from datetime import UTC, datetime, timedelta

import pytest
from moto.secretsmanager.exceptions import InvalidParameterException, InvalidRequestException
from moto.secretsmanager.models import SecretsManagerBackend

from aurora_lab.emulator.controlplane.managed_passwords import PasswordRotator, list_managed_secrets
from aurora_lab.emulator.controlplane.schema.documents import CLUSTER
from aurora_lab.emulator.controlplane.secrets_manager import sync_secrets_to_moto
from support.fakes.documents import ARN, change_document

SECRET_ARN = "arn:aws:secretsmanager:us-west-2:123456789012:secret:rds!cluster-1-abcdef"
KEY_ARN = "arn:aws:kms:us-west-2:123456789012:key/1"
CLUSTER_TAG = {"Key": "aws:rds:primaryDBClusterArn", "Value": f"{ARN}cluster:shop"}
PASSWORD = {"MasterUserPassword": "another-horse-9"}


@pytest.fixture
def managed(frozen):
    """The cluster `shop` has a managed password, which has just been rotated."""
    secret = {"SecretArn": SECRET_ARN, "KmsKeyId": KEY_ARN}
    change_document(frozen, CLUSTER, "shop", MasterUserSecret=secret, _lab={"rotated_at": frozen.now()})
    return frozen


@pytest.fixture
def backend(managed):
    backend = SecretsManagerBackend("us-west-2", "123456789012")
    sync_secrets_to_moto(managed, backend)
    return backend


def secret_status(region):
    return region.describe_cluster("shop")["MasterUserSecret"]["SecretStatus"]


@pytest.mark.parametrize(
    ("lab_days_ago", "private", "expected"),
    [
        (6, {}, "active"),
        (7, {}, "rotating"),
        (-1, {}, "rotating"),
        (7, {"rotates": False}, "active"),
        (7, {"rotation_days": 8}, "active"),
    ],
)
def test_password_is_rotated_when_it_is_due_or_dated_in_the_future(managed, lab_days_ago, private, expected):
    rotated_at = datetime.now(UTC) - timedelta(days=lab_days_ago) / managed.clock.scale
    change_document(managed, CLUSTER, "shop", _lab={"rotated_at": rotated_at.isoformat(), **private})
    managed.component(PasswordRotator).reconcile()
    assert secret_status(managed) == expected


@pytest.mark.parametrize(
    ("params", "cause"),
    [
        (PASSWORD, "also specify ManageMasterUserPassword as false"),
        ({"ManageMasterUserPassword": False}, "Specify MasterUserPassword"),
        ({"MasterUserSecretKmsKeyId": "alias/other"}, "only be specified when you turn on"),
        ({"RotateMasterUserPassword": True}, "requires ApplyImmediately"),
    ],
)
def test_change_that_conflicts_with_the_management_is_refused(managed, params, cause):
    code, message = managed.rds.expect_error("ModifyDBCluster", DBClusterIdentifier="shop", **params)
    assert (code, cause in message) == ("InvalidParameterCombination", True)


def test_secret_is_gone_once_the_user_manages_the_password(managed, backend):
    described = backend.describe_secret(SECRET_ARN).to_dict()
    assert CLUSTER_TAG in described["Tags"]
    assert described["Description"].endswith(f"{ARN}cluster:shop")
    assert (described["KmsKeyId"], described["OwningService"]) == (KEY_ARN, "rds")
    with pytest.raises(InvalidRequestException, match="managed by RDS"):
        backend.delete_secret(SECRET_ARN, None, True)
    managed.rds("ModifyDBCluster", DBClusterIdentifier="shop", ManageMasterUserPassword=False, **PASSWORD)
    sync_secrets_to_moto(managed, backend)
    assert (list_managed_secrets(managed), dict(backend.secrets)) == ([], {})


def test_rotation_adds_its_version_once_the_cluster_has_the_new_password(managed, backend):
    token = "t" * 32
    backend.rotate_secret(SECRET_ARN, client_request_token=token)
    assert secret_status(managed) == "rotating"
    change_document(managed, CLUSTER, "shop", _lab={"master_password": "new", "new_password": None})
    sync_secrets_to_moto(managed, backend)
    value = backend.get_secret_value(SECRET_ARN, token, None)
    assert value["SecretString"] == '{"username": "teacher", "password": "new"}'
    described = backend.describe_secret(SECRET_ARN).to_dict()
    assert (described["KmsKeyId"], described["Tags"][0]) == (KEY_ARN, CLUSTER_TAG)
    assert described["Description"].endswith(f"{ARN}cluster:shop")


def test_schedule_is_changed_and_canceled_without_a_rotation(managed, backend):
    def schedule():
        sync_secrets_to_moto(managed, backend)
        secret = backend.describe_secret(SECRET_ARN)
        seconds = secret.next_rotation_date and secret.next_rotation_date - secret.last_rotation_date
        return secret.rotation_enabled, secret.to_dict()["RotationRules"], seconds

    rules = {"ScheduleExpression": "rate(5 hours)"}
    backend.rotate_secret(SECRET_ARN, rotation_rules=rules, rotate_immediately=False)
    assert schedule() == (True, rules, 5 * 3600 / 300)
    with pytest.raises(InvalidParameterException, match="must be within 1-1000"):
        backend.rotate_secret(SECRET_ARN, rotation_rules={"AutomaticallyAfterDays": 0})
    with pytest.raises(InvalidRequestException, match="without a Lambda function"):
        backend.rotate_secret(
            SECRET_ARN, rotation_lambda_arn="arn:aws:lambda:us-west-2:123456789012:function:f"
        )
    backend.cancel_rotate_secret(SECRET_ARN)
    assert (schedule(), secret_status(managed)) == ((False, rules, None), "active")
