"""The DSQL API and the linking of clusters, without servers (FACTS 10.14, 10.33, 10.35)."""

from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.dsql.controller import DsqlComponent
from aurora_lab.emulator.controlplane.dsql.documents import DSQL_CLUSTER
from aurora_lab.emulator.controlplane.dsql.provider import DsqlProvider
from support.fakes.health_checks import inject
from support.fakes.region import OTHER_REGION, start_two_fake_regions

WITNESS = {"witnessRegion": "us-east-2"}
INVALID = "ValidationException"
Providers = tuple[DsqlProvider, DsqlProvider]


@pytest.fixture
def apis(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Providers]:
    """Of two Regions. No controller runs, so a test activates its clusters itself."""
    monkeypatch.setattr(DsqlComponent, "wake", lambda _self: None)
    with start_two_fake_regions(tmp_path) as (first, other):
        yield DsqlProvider(first), DsqlProvider(other)


def activate(api: DsqlProvider, identifier: str) -> None:
    api.region.update_document(DSQL_CLUSTER, identifier, lambda cluster: cluster.update(status="ACTIVE"))


def status(api: DsqlProvider, cluster: dict[str, Any]) -> str:
    return api.get_cluster(identifier=cluster["identifier"])["status"]


def error_code(action: Callable[..., Any], **params: Any) -> str:
    with pytest.raises(AwsError) as caught:
        action(**params)
    return caught.value.code


def test_cluster_is_protected_and_a_retry_repeats_no_change(apis: Providers) -> None:
    api, other = apis
    cluster = api.create_cluster(clientToken="create", tags={"a": "1", "b": "1"})
    key, arn = {"identifier": cluster["identifier"]}, {"resourceArn": cluster["arn"]}
    assert cluster["arn"] == f"arn:aws:dsql:us-west-2:123456789012:cluster/{cluster['identifier']}"
    assert (cluster["status"], cluster["endpoint"]) == (
        "CREATING",
        f"{cluster['identifier']}.dsql.us-west-2.on.aws",
    )
    assert cluster["encryptionDetails"] == {
        "encryptionType": "AWS_OWNED_KMS_KEY",
        "encryptionStatus": "ENABLED",
    }
    assert api.create_cluster(clientToken="create") == cluster
    assert api.list_clusters() == {"clusters": [{**key, "arn": cluster["arn"]}]}
    assert error_code(other.get_cluster, **key) == "ResourceNotFoundException"
    assert (
        error_code(api.update_cluster, **key) == error_code(api.delete_cluster, **key) == "ConflictException"
    )

    api.tag_resource(**arn, tags={"b": "2", "c": "3"})
    api.untag_resource(**arn, tagKeys=["a", "unknown"])
    assert api.list_tags_for_resource(**arn) == {"tags": {"b": "2", "c": "3"}}
    assert error_code(api.tag_resource, **arn, tags={"AWS:name": ""}) == INVALID
    api.tag_resource(**arn, tags=dict.fromkeys(map(str, range(48)), ""))
    assert error_code(api.tag_resource, **arn, tags={"number 51": ""}) == INVALID

    activate(api, cluster["identifier"])
    assert error_code(api.delete_cluster, **key) == INVALID
    for action, params, new_status in [
        (api.update_cluster, {"deletionProtectionEnabled": False}, "UPDATING"),
        (api.delete_cluster, {}, "DELETING"),
    ]:
        response = action(**key, **params, clientToken="same")
        assert response["status"] == status(api, cluster) == new_status
        assert action(**key, **params, clientToken="same") == response
        assert error_code(action, **key, **params, clientToken="new") == "ConflictException"


def test_quotas_of_both_kinds_are_separate(apis: Providers) -> None:
    api, _ = apis
    for params, quota in (({}, 20), ({"multiRegionProperties": WITNESS}, 5)):
        for _ in range(quota):
            api.create_cluster(**params)
        assert error_code(api.create_cluster, **params) == "ServiceQuotaExceededException"


def test_linked_clusters_are_created_and_deleted_together(apis: Providers) -> None:
    api, other = apis
    unprotected = {"deletionProtectionEnabled": False}
    first = api.create_cluster(**unprotected, multiRegionProperties=WITNESS)
    second = other.create_cluster(
        **unprotected, multiRegionProperties={**WITNESS, "clusters": [first["arn"]]}
    )
    assert status(api, first) == status(other, second) == "PENDING_SETUP"
    link = {"identifier": first["identifier"], "multiRegionProperties": {"clusters": [second["arn"]]}}
    api.update_cluster(**link)
    assert status(api, first) == status(other, second) == "CREATING"
    properties = api.get_cluster(identifier=first["identifier"])["multiRegionProperties"]
    assert properties == {**WITNESS, "clusters": [first["arn"], second["arn"]]}
    activate(api, first["identifier"])
    activate(other, second["identifier"])
    assert error_code(api.update_cluster, **link) == INVALID
    assert error_code(api.update_cluster, identifier=first["identifier"], recoveryPeriodInDays=1) == INVALID

    def outages() -> list[bool]:
        records = (each.region.component(DsqlComponent).dns_records() for each in apis)
        return [bool(record.no_target_reason) for by_name in records for record in by_name.values()]

    for kind, action in (("region", "kill"), ("network", "cut")):
        inject(api.region, kind, OTHER_REGION, action)
        assert outages() == [False, True]
        inject(api.region, kind, OTHER_REGION, "undo")
        assert outages() == [False, False]

    assert api.delete_cluster(identifier=first["identifier"])["status"] == "PENDING_DELETE"
    assert (status(api, first), status(other, second)) == ("PENDING_DELETE", "ACTIVE")
    other.delete_cluster(identifier=second["identifier"])
    assert status(api, first) == status(other, second) == "DELETING"


def test_invalid_links_are_refused(apis: Providers) -> None:
    api, other = apis
    single = other.create_cluster()["arn"]
    pending, pending_too = (other.create_cluster(multiRegionProperties=WITNESS)["arn"] for _ in range(2))
    near = api.create_cluster(multiRegionProperties=WITNESS)["arn"]
    for properties, code in [
        ({}, INVALID),
        ({**WITNESS, "multiRegionEnabled": False}, INVALID),
        ({"witnessRegion": "us-west-2"}, INVALID),
        ({"witnessRegion": "sa-east-1"}, INVALID),
        ({**WITNESS, "clusters": [near]}, INVALID),
        ({**WITNESS, "clusters": [single]}, INVALID),
        ({**WITNESS, "clusters": [pending, pending_too]}, INVALID),
        ({"witnessRegion": "us-east-1", "clusters": [pending]}, INVALID),
        ({**WITNESS, "clusters": [f"{pending}x"]}, "ResourceNotFoundException"),
        ({**WITNESS, "clusters": ["shop"]}, "ResourceNotFoundException"),
    ]:
        assert error_code(api.create_cluster, multiRegionProperties=properties) == code, properties
    assert error_code(api.create_cluster, multiRegionProperties=WITNESS, recoveryPeriodInDays=1) == INVALID
    assert api.create_cluster(multiRegionProperties={"multiRegionEnabled": False})["status"] == "CREATING"
