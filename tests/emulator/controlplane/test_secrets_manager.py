"""Tests that secrets survive a restart of the region. Proxies and the Data API log in with them."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from aurora_lab.emulator.controlplane.secrets_manager import SecretNotFoundError, read_secret_credentials
from support.fakes.served_region import start_served_region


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
