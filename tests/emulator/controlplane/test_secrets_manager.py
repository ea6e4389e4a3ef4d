"""Tests that secrets survive a restart of the region. Proxies and the Data API log in with them."""

import json
from pathlib import Path
from typing import Any

import pytest
from botocore.exceptions import ClientError

from aurora_lab.emulator.controlplane.secrets_manager import SecretNotFoundError, read_secret_credentials
from support.fakes.served_region import start_served_region
from support.waiting import eventually


def test_secrets_and_their_versions_survive_region_restart(tmp_path: Path) -> None:
    with start_served_region(tmp_path) as before:
        secrets = before.boto_client("secretsmanager")
        value = json.dumps({"username": "shop", "password": "old"})
        arn = secrets.create_secret(Name="shop", SecretString=value, Tags=[{"Key": "a", "Value": "b"}])["ARN"]
        secrets.put_secret_value(SecretId="shop", SecretString=value.replace("old", "new"))
        secrets.create_secret(Name="key", SecretBinary=b"\0\xff")
        secrets.create_secret(Name="gone", SecretString=value)
        secrets.delete_secret(SecretId="gone")
        described = secrets.describe_secret(SecretId="shop")
    with start_served_region(tmp_path) as after:
        for name in ("shop", arn, arn[:-7]):
            assert read_secret_credentials(after.region, name) == ("shop", "new")
        for name in ("gone", "never"):
            with pytest.raises(SecretNotFoundError):
                read_secret_credentials(after.region, name)
        secrets = after.boto_client("secretsmanager")
        assert secrets.get_secret_value(SecretId="key")["SecretBinary"] == b"\0\xff"
        earlier = secrets.get_secret_value(SecretId=arn, VersionStage="AWSPREVIOUS")
        assert json.loads(earlier["SecretString"])["password"] == "old"
        stable_fields = ("ARN", "Name", "Tags", "VersionIdsToStages", "CreatedDate")
        assert {name: secrets.describe_secret(SecretId="shop")[name] for name in stable_fields} == {
            name: described[name] for name in stable_fields
        }
        secrets.delete_secret(SecretId="shop", ForceDeleteWithoutRecovery=True)
        with pytest.raises(SecretNotFoundError):
            read_secret_credentials(after.region, "shop")


def test_refused_rotation_keeps_the_schedule(tmp_path: Path) -> None:
    with start_served_region(tmp_path) as served:
        rds, secrets, shop = served.rds, served.boto_client("secretsmanager"), {"DBClusterIdentifier": "shop"}
        served.region.create_cluster("shop")
        rds.modify_db_cluster(**shop, ManageMasterUserPassword=True, ApplyImmediately=True)

        def describe() -> Any:
            return rds.describe_db_clusters(**shop)["DBClusters"][0]

        eventually(
            lambda: describe()["Status"] == "available" and "MasterUserSecret" in describe(),
            "it has a secret",
        )
        secret = {"SecretId": describe()["MasterUserSecret"]["SecretArn"]}
        rds.stop_db_cluster(**shop)
        with pytest.raises(ClientError, match="isn't available"):
            secrets.rotate_secret(**secret, RotationRules={"AutomaticallyAfterDays": 30})
        assert secrets.describe_secret(**secret)["RotationRules"] == {"AutomaticallyAfterDays": 7}
