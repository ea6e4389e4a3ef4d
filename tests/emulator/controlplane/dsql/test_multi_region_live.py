"""Multi-Region DSQL clusters: several endpoints of one database (FACTS 10.32, 10.35)."""

from collections.abc import Iterator
from typing import Any

import psycopg
import pytest
from botocore.exceptions import ClientError
from psycopg.errors import SerializationFailure

from aurora_lab.course.checkpoints.cluster_removal import plan_lesson_removal, remove_clusters
from aurora_lab.course.exercises import Lesson
from aurora_lab.course.kernel.lesson_names import LessonNames
from aurora_lab.emulator.client import client
from support.live.region import LocalRegion, eventually, start_local_region

pytestmark = pytest.mark.extended

HOME_REGION, PEER_REGION, WITNESS_REGION = "us-west-2", "us-east-1", "us-east-2"
WITNESS_PROPERTIES = {"witnessRegion": WITNESS_REGION}


@pytest.fixture(scope="module")
def lab() -> Iterator[LocalRegion]:
    """A private region, because these tests inject Region failures."""
    with start_local_region() as region:
        yield region


class LinkedClusters:
    """Two linked DSQL clusters in different Regions."""

    def __init__(self, lab: LocalRegion) -> None:
        self.lab = lab
        self.apis = {name: lab.boto_client("dsql", name) for name in (HOME_REGION, PEER_REGION)}
        first = self.apis[HOME_REGION].create_cluster(
            deletionProtectionEnabled=False, multiRegionProperties=WITNESS_PROPERTIES
        )
        second = self.apis[PEER_REGION].create_cluster(
            deletionProtectionEnabled=False,
            multiRegionProperties={**WITNESS_PROPERTIES, "clusters": [first["arn"]]},
        )
        self.clusters = {HOME_REGION: first, PEER_REGION: second}
        assert {self.status(name) for name in self.clusters} == {"PENDING_SETUP"}
        self.apis[HOME_REGION].update_cluster(
            identifier=first["identifier"], multiRegionProperties={"clusters": [second["arn"]]}
        )
        for name, api in self.apis.items():
            api.get_waiter("cluster_active").wait(identifier=self.clusters[name]["identifier"])

    def describe(self, region: str) -> dict[str, Any]:
        cluster: dict[str, Any] = self.apis[region].get_cluster(
            identifier=self.clusters[region]["identifier"]
        )
        return cluster

    def status(self, region: str) -> str:
        return str(self.describe(region)["status"])

    def login(self, region: str) -> dict[str, str]:
        host = self.clusters[region]["endpoint"]
        token = self.apis[region].generate_db_connect_admin_auth_token(host, region)
        return {"host": host, "user": "admin", "password": token}

    def connect(self, region: str, **options: Any) -> psycopg.Connection[Any]:
        return self.lab.connect(**{**self.login(region), "autocommit": False, **options})

    def query(self, region: str, sql: str) -> list[tuple[Any, ...]]:
        return self.lab.query(sql=sql, **self.login(region))

    def is_reachable(self, region: str) -> bool:
        return not self.lab.connection_error(**self.login(region))

    def inject_fault(self, kind: str, name: str, action: str) -> None:
        client.call_lab_api(self.lab.home, "fault", {"kind": kind, "name": name, "action": action})

    def delete(self, region: str) -> str:
        identifier = self.clusters[region]["identifier"]
        return str(self.apis[region].delete_cluster(identifier=identifier)["status"])


@pytest.fixture
def linked(lab: LocalRegion) -> Iterator[LinkedClusters]:
    clusters = LinkedClusters(lab)
    clusters.query(HOME_REGION, "CREATE TABLE seat (number int PRIMARY KEY, buyer text)")
    clusters.query(PEER_REGION, "INSERT INTO seat VALUES (7, NULL)")
    yield clusters
    for region in (HOME_REGION, PEER_REGION):
        existing = [item["identifier"] for item in clusters.apis[region].list_clusters()["clusters"]]
        if clusters.clusters[region]["identifier"] in existing:
            clusters.delete(region)
    for region, api in clusters.apis.items():
        api.get_waiter("cluster_not_exists").wait(identifier=clusters.clusters[region]["identifier"])


def test_linked_clusters_share_data_and_detect_cross_region_conflicts(linked: LinkedClusters) -> None:
    arns = {item["arn"] for item in linked.clusters.values()}
    for region in (HOME_REGION, PEER_REGION):
        properties = linked.describe(region)["multiRegionProperties"]
        assert (properties["witnessRegion"], set(properties["clusters"])) == (WITNESS_REGION, arns)
    linked.query(HOME_REGION, "UPDATE seat SET buyer = 'Ann'")
    assert linked.query(PEER_REGION, "SELECT buyer FROM seat") == [("Ann",)]
    with linked.connect(HOME_REGION) as ann, linked.connect(PEER_REGION) as ben:
        for name, session in (("Ann", ann), ("Ben", ben)):
            # Neither update blocks.
            session.execute("UPDATE seat SET buyer = %s WHERE number = 7", [name])
        ben.commit()
        with pytest.raises(SerializationFailure, match="OC000"):
            ann.commit()
        assert ann.execute("SELECT buyer FROM seat").fetchone() == ("Ben",)
        # DDL doesn't block either.
        linked.query(PEER_REGION, "ALTER TABLE seat ADD COLUMN price int")
        with pytest.raises(SerializationFailure, match="OC001"):
            ann.execute("SELECT * FROM seat")


@pytest.mark.parametrize(
    ("kind", "failing_region", "healthy_region"),
    [("region", HOME_REGION, PEER_REGION), ("network", PEER_REGION, HOME_REGION)],
)
def test_peer_keeps_committing_while_one_region_is_down(
    linked: LinkedClusters, kind: str, failing_region: str, healthy_region: str
) -> None:
    with linked.connect(failing_region) as broken, linked.connect(healthy_region) as healthy:
        broken.execute("UPDATE seat SET buyer = 'nobody'")
        healthy.execute("SELECT 1")
        linked.inject_fault(kind, failing_region, "kill")
        try:
            with pytest.raises(psycopg.OperationalError):
                broken.execute("SELECT 1")
            assert not linked.is_reachable(failing_region)
            healthy.execute("UPDATE seat SET buyer = 'Ben'")
            healthy.commit()
        finally:
            linked.inject_fault(kind, failing_region, "undo")
    eventually(lambda: linked.is_reachable(failing_region), "the Region is back")
    assert linked.query(failing_region, "SELECT number, buyer FROM seat") == [(7, "Ben")]


@pytest.mark.slow
def test_cluster_is_unavailable_without_majority_of_regions(linked: LinkedClusters) -> None:
    """The witness Region counts toward the majority."""
    linked.lab.boto_client("dsql", WITNESS_REGION).list_clusters()  # The first call creates the Region.
    linked.inject_fault("region", WITNESS_REGION, "kill")
    try:
        assert linked.is_reachable(HOME_REGION)
        assert linked.is_reachable(PEER_REGION)
        linked.inject_fault("region", PEER_REGION, "kill")
        try:
            assert "most of the cluster's Regions" in linked.lab.connection_error(**linked.login(HOME_REGION))
        finally:
            linked.inject_fault("region", PEER_REGION, "undo")
    finally:
        linked.inject_fault("region", WITNESS_REGION, "undo")
    eventually(lambda: linked.is_reachable(HOME_REGION), "the majority is back")


@pytest.mark.slow
def test_linked_clusters_survive_kill_and_are_deleted_only_together(linked: LinkedClusters) -> None:
    lab = linked.lab
    lab.kill()
    lab.start()
    linked.apis = {name: lab.boto_client("dsql", name) for name in (HOME_REGION, PEER_REGION)}
    for region in (HOME_REGION, PEER_REGION):
        eventually(lambda region=region: linked.is_reachable(region), f"{region} answers")
        assert linked.query(region, "SELECT number FROM seat") == [(7,)]
    assert linked.delete(HOME_REGION) == "PENDING_DELETE"
    assert not linked.is_reachable(HOME_REGION)
    assert linked.query(PEER_REGION, "SELECT number FROM seat") == [(7,)]
    assert linked.status(HOME_REGION) == "PENDING_DELETE"
    assert linked.delete(PEER_REGION) == "PENDING_DELETE"
    for region, api in linked.apis.items():
        api.get_waiter("cluster_not_exists").wait(identifier=linked.clusters[region]["identifier"])
    assert lab.has_no_servers()


@pytest.mark.slow
def test_three_regions_can_be_linked_without_witness(lab: LocalRegion) -> None:
    apis = {name: lab.boto_client("dsql", name) for name in (HOME_REGION, PEER_REGION, WITNESS_REGION)}
    clusters = {
        name: api.create_cluster(
            deletionProtectionEnabled=False, multiRegionProperties={"multiRegionEnabled": True}
        )
        for name, api in apis.items()
    }
    arns = [item["arn"] for item in clusters.values()]
    for name, api in apis.items():
        api.update_cluster(identifier=clusters[name]["identifier"], multiRegionProperties={"clusters": arns})
    for name, api in apis.items():
        api.get_waiter("cluster_active").wait(identifier=clusters[name]["identifier"])
        cluster = api.get_cluster(identifier=clusters[name]["identifier"])
        assert set(cluster["multiRegionProperties"]["clusters"]) == set(arns)
    for name, api in apis.items():
        assert api.delete_cluster(identifier=clusters[name]["identifier"])["status"] == "PENDING_DELETE"
    for name, api in apis.items():
        api.get_waiter("cluster_not_exists").wait(identifier=clusters[name]["identifier"])


def test_invalid_multi_region_properties_are_rejected(lab: LocalRegion) -> None:
    home_api, peer_api = lab.boto_client("dsql", HOME_REGION), lab.boto_client("dsql", PEER_REGION)
    cluster = home_api.create_cluster(
        deletionProtectionEnabled=False, multiRegionProperties=WITNESS_PROPERTIES
    )
    invalid: list[tuple[dict[str, Any], str]] = [
        ({}, "needs witnessRegion"),
        ({"witnessRegion": PEER_REGION}, "a Region of their own"),
        ({"witnessRegion": "sa-east-1"}, "no multi-Region clusters in sa-east-1"),
        ({"witnessRegion": "ca-central-1", "clusters": [cluster["arn"]]}, "different witness"),
        ({**WITNESS_PROPERTIES, "clusters": [cluster["arn"][:-26] + "a" * 26]}, "not found"),
        ({**WITNESS_PROPERTIES, "multiRegionEnabled": False}, "multiRegionEnabled is false"),
    ]
    for properties, message in invalid:
        with pytest.raises(ClientError, match=message):
            peer_api.create_cluster(multiRegionProperties=properties)
    assert peer_api.list_clusters()["clusters"] == []
    # The cluster was never linked, so its deletion doesn't wait for a peer.
    assert home_api.delete_cluster(identifier=cluster["identifier"])["status"] == "DELETING"
    home_api.get_waiter("cluster_not_exists").wait(identifier=cluster["identifier"])


@pytest.mark.slow
def test_lesson_reset_deletes_linked_clusters_in_both_regions(
    linked: LinkedClusters, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name, value in linked.lab.environment().items():
        monkeypatch.setenv(name, value)
    linked.apis[HOME_REGION].create_cluster(
        multiRegionProperties=WITNESS_PROPERTIES, deletionProtectionEnabled=False
    )
    names = [item["identifier"] for api in linked.apis.values() for item in api.list_clusters()["clusters"]]
    lesson = Lesson("91", given_names=["DSQL cluster *"])
    LessonNames(linked.lab.home, lesson).request("hand-over", resources=names)
    removal = plan_lesson_removal(linked.lab.home, lesson)
    remove_clusters(linked.lab.home, removal, lambda _message: None)
    for api in linked.apis.values():
        eventually(
            lambda api=api: not api.list_clusters()["clusters"], "the Region has no DSQL clusters left"
        )
