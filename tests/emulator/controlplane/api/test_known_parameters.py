"""Tests that parameters which AWS has added since the actions were written are rejected by name."""

import json
import tomllib
from collections.abc import Iterator
from importlib.metadata import version
from typing import Any

import pytest
from botocore.exceptions import ClientError

from aurora_lab.emulator.controlplane.api import dispatch, known_parameters
from aurora_lab.emulator.controlplane.interfaces import PROVIDERS
from support import ROOT
from support.fakes.region import MASTER_LOGIN
from support.fakes.served_region import ServedRegion, start_served_region

pytestmark = pytest.mark.extended

CLUSTER = {"DBClusterIdentifier": "new", "Engine": "aurora-postgresql", **MASTER_LOGIN}
SCALING = {"MinCapacity": 0, "MaxCapacity": 2, "SecondsUntilAutoPause": 600}


@pytest.fixture(scope="module")
def served(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ServedRegion]:
    with start_served_region(tmp_path_factory.mktemp("region")) as region:
        yield region


def rejection_message(served: ServedRegion, client: Any, action: str, **parameters: Any) -> str:
    with pytest.raises(ClientError) as raised:
        getattr(client, action)(**parameters)
    assert served.rds.describe_db_clusters()["DBClusters"] == []
    assert served.boto_client("dsql").list_clusters()["clusters"] == []
    return str(raised.value.response["Error"]["Message"])


def newer_client(served: ServedRegion, service: str, fields: dict[str, Any]) -> Any:
    """Return a client that adds `fields` to each request, like an SDK with a newer API model."""

    def add(params: dict[str, Any], **_: Any) -> None:
        if isinstance(params["body"], dict):
            params["body"].update(fields)
        elif params["method"] == "GET":
            params["url"] += "?" + "&".join(f"{name}={value}" for name, value in fields.items())
        else:
            params["body"] = json.dumps({**json.loads(params["body"]), **fields}).encode()

    client = served.boto_client(service)
    client.meta.events.register("before-call", add)
    return client


def test_known_parameters_file_matches_pinned_botocore() -> None:
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())
    text = dispatch.KNOWN_PARAMETERS_FILE.read_text()
    listed_version = text.partition("\n")[0].removeprefix("# botocore ")
    assert f"botocore=={listed_version}" in project["tool"]["uv"]["constraint-dependencies"]
    assert set(known_parameters.SERVICES) == set(PROVIDERS)
    if version("botocore") == listed_version:
        assert text == known_parameters.render_known_parameters()


@pytest.mark.parametrize(
    ("service", "action", "parameters", "new_parameter"),
    [
        ("dsql", "create_cluster", {"recoveryPeriodInDays": 3}, "recoveryPeriodInDays"),
        ("rds", "create_db_cluster", {**CLUSTER, "CopyTagsToSnapshot": True}, "CopyTagsToSnapshot"),
        ("rds", "describe_db_clusters", {"IncludeShared": True}, "IncludeShared"),
        (
            "rds",
            "create_db_cluster",
            {**CLUSTER, "ServerlessV2ScalingConfiguration": SCALING},
            "ServerlessV2ScalingConfiguration.SecondsUntilAutoPause",
        ),
    ],
)
def test_parameter_added_by_regions_newer_botocore_is_rejected(
    served: ServedRegion,
    *,
    service: str,
    action: str,
    parameters: dict[str, Any],
    new_parameter: str,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    original = dispatch.known_parameters
    monkeypatch.setattr(
        dispatch, "known_parameters", lambda *names: (original(*names) or set()) - {new_parameter}
    )
    assert rejection_message(served, served.boto_client(service), action, **parameters).startswith(
        f"The parameter {new_parameter} of "
    )


@pytest.mark.parametrize(
    ("service", "action", "parameters", "fields", "new_parameter"),
    [
        ("dsql", "create_cluster", {}, {"later": ["yes"]}, "later"),
        (
            "dsql",
            "create_cluster",
            {},
            {"multiRegionProperties": {"later": 1}},
            "multiRegionProperties.later",
        ),
        ("dsql", "list_clusters", {}, {"later": "yes"}, "later"),
        ("rds", "create_db_cluster", CLUSTER, {"Later.member.1": "yes"}, "Later"),
        (
            "rds",
            "create_db_cluster",
            {**CLUSTER, "Tags": [{"Key": "a"}]},
            {"Tags.Tag.1.Later": "b"},
            "Tags.Later",
        ),
        ("resourcegroupstaggingapi", "get_resources", {}, {"Later": True}, "Later"),
    ],
)
def test_parameter_added_by_newer_client_is_rejected(
    served: ServedRegion,
    *,
    service: str,
    action: str,
    parameters: dict[str, Any],
    fields: dict[str, Any],
    new_parameter: str,
) -> None:
    message = rejection_message(served, newer_client(served, service, fields), action, **parameters)
    assert message.startswith(f"The parameter {new_parameter} of ")


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("ephemeral", "PT12H"),
        ("earlyAccess", ["preview-versions"]),
        ("versions", [{"version": "MVR.2026.1"}]),
    ],
)
def test_preview_parameter_of_dsql_is_rejected(served: ServedRegion, name: str, value: Any) -> None:
    message = rejection_message(served, newer_client(served, "dsql", {name: value}), "create_cluster")
    assert message.startswith(f"{name} is not offered by this local region")


def test_unknown_parameter_with_false_or_empty_value_is_accepted(served: ServedRegion) -> None:
    rds = newer_client(served, "rds", {"Later": "false", "Others": ""})
    assert rds.describe_db_clusters()["DBClusters"] == []
    tagging = newer_client(served, "resourcegroupstaggingapi", {"Later": False, "Others": []})
    assert tagging.get_resources()["ResourceTagMappingList"] == []
