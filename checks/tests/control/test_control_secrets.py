"""A region that starts again has its users' secrets: proxies and the Data API sign in with them."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from aurora_lab.emulator.controlplane.secrets_manager import SecretNotFoundError, read_secret_credentials
from support.fakes.served_region import start_served_region


def test_secrets_outlive_the_regions_process(tmp_path: Path) -> None:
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
        same = ("ARN", "Name", "Tags", "VersionIdsToStages", "CreatedDate")
        assert {name: secrets.describe_secret(SecretId="shop")[name] for name in same} == {
            name: described[name] for name in same
        }
        secrets.delete_secret(SecretId="shop", ForceDeleteWithoutRecovery=True)
        with pytest.raises(SecretNotFoundError):
            read_secret_credentials(after.region, "shop")
