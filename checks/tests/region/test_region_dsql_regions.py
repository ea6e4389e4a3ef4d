"""Aurora DSQL in several Regions: two endpoints of one database (FACTS 10.32, 10.35)."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import psycopg
import pytest
from botocore.exceptions import ClientError
from psycopg.errors import SerializationFailure

from aurora_lab.course import checkpoint
from aurora_lab.emulator.client import client
from support import marks
from support.live.region import LocalRegion, eventually, start_local_region

HERE, THERE, WITNESS = "us-west-2", "us-east-1", "us-east-2"
CONTINENT = {"witnessRegion": WITNESS}


@pytest.fixture(scope="module")
def lab() -> Iterator[LocalRegion]:
    """A lab of its own, because its Regions fail."""
    with start_local_region() as region:
        yield region


class Linked:
    """Two linked clusters, and what a learner does with them."""

    def __init__(self, lab: LocalRegion) -> None:
        self.lab = lab
        self.apis = {name: lab.boto_client("dsql", name) for name in (HERE, THERE)}
        first = self.apis[HERE].create_cluster(
            deletionProtectionEnabled=False, multiRegionProperties=CONTINENT
        )
        second = self.apis[THERE].create_cluster(
            deletionProtectionEnabled=False, multiRegionProperties={**CONTINENT, "clusters": [first["arn"]]}
        )
        self.made = {HERE: first, THERE: second}
        assert {self.status(name) for name in self.made} == {"PENDING_SETUP"}
        self.apis[HERE].update_cluster(
            identifier=first["identifier"], multiRegionProperties={"clusters": [second["arn"]]}
        )
        for name, api in self.apis.items():
            api.get_waiter("cluster_active").wait(identifier=self.made[name]["identifier"])

    def describe(self, region: str) -> dict[str, Any]:
        found: dict[str, Any] = self.apis[region].get_cluster(identifier=self.made[region]["identifier"])
        return found

    def status(self, region: str) -> str:
        return str(self.describe(region)["status"])

    def login(self, region: str) -> dict[str, str]:
        host = self.made[region]["endpoint"]
        token = self.apis[region].generate_db_connect_admin_auth_token(host, region)
        return {"host": host, "user": "admin", "password": token}

    def connect(self, region: str, **options: Any) -> psycopg.Connection[Any]:
        return self.lab.connect(**{**self.login(region), "autocommit": False, **options})

    def ask(self, region: str, sql: str) -> list[tuple[Any, ...]]:
        return self.lab.query(sql=sql, **self.login(region))

    def answers(self, region: str) -> bool:
        return not self.lab.connection_error(**self.login(region))

    def fault(self, kind: str, name: str, action: str) -> None:
        client.call_lab_api(self.lab.home, "fault", {"kind": kind, "name": name, "action": action})

    def delete(self, region: str) -> str:
        identifier = self.made[region]["identifier"]
        return str(self.apis[region].delete_cluster(identifier=identifier)["status"])


@pytest.fixture
def linked(lab: LocalRegion) -> Iterator[Linked]:
    two = Linked(lab)
    two.ask(HERE, "CREATE TABLE seat (number int PRIMARY KEY, buyer text)")
    two.ask(THERE, "INSERT INTO seat VALUES (7, NULL)")
    yield two
    for region in (HERE, THERE):
        there = [each["identifier"] for each in two.apis[region].list_clusters()["clusters"]]
        if two.made[region]["identifier"] in there:
            two.delete(region)
    for region, api in two.apis.items():
        api.get_waiter("cluster_not_exists").wait(identifier=two.made[region]["identifier"])


def test_two_regions_are_one_database(linked: Linked) -> None:
    arns = {each["arn"] for each in linked.made.values()}
    for region in (HERE, THERE):
        shown = linked.describe(region)["multiRegionProperties"]
        assert (shown["witnessRegion"], set(shown["clusters"])) == (WITNESS, arns)
    linked.ask(HERE, "UPDATE seat SET buyer = 'Ann'")
    assert linked.ask(THERE, "SELECT buyer FROM seat") == [("Ann",)]
    with linked.connect(HERE) as ann, linked.connect(THERE) as ben:
        for name, session in (("Ann", ann), ("Ben", ben)):
            # Nobody waits for the other Region.
            session.execute("UPDATE seat SET buyer = %s WHERE number = 7", [name])
        ben.commit()
        with pytest.raises(SerializationFailure, match="OC000"):
            ann.commit()
        assert ann.execute("SELECT buyer FROM seat").fetchone() == ("Ben",)
        # A change of the schema waits for nobody, either.
        linked.ask(THERE, "ALTER TABLE seat ADD COLUMN price int")
        with pytest.raises(SerializationFailure, match="OC001"):
            ann.execute("SELECT * FROM seat")


@pytest.mark.parametrize(("kind", "fails", "goes_on"), [("region", HERE, THERE), ("network", THERE, HERE)])
def test_one_region_fails_and_the_other_goes_on(linked: Linked, kind: str, fails: str, goes_on: str) -> None:
    with linked.connect(fails) as cut, linked.connect(goes_on) as kept:
        cut.execute("UPDATE seat SET buyer = 'nobody'")
        kept.execute("SELECT 1")
        linked.fault(kind, fails, "kill")
        try:
            with pytest.raises(psycopg.OperationalError):
                cut.execute("SELECT 1")
            assert not linked.answers(fails)
            kept.execute("UPDATE seat SET buyer = 'Ben'")
            kept.commit()
        finally:
            linked.fault(kind, fails, "undo")
    eventually(lambda: linked.answers(fails), "the Region is back")
    assert linked.ask(fails, "SELECT number, buyer FROM seat") == [(7, "Ben")]


@marks.dsql
def test_two_regions_of_three_are_needed(linked: Linked) -> None:
    """The witness counts, too: without it and a peer, nobody could tell who is right."""
    linked.lab.boto_client("dsql", WITNESS).list_clusters()  # a Region of the lab begins with its first call
    linked.fault("region", WITNESS, "kill")
    try:
        assert linked.answers(HERE)
        assert linked.answers(THERE)
        linked.fault("region", THERE, "kill")
        try:
            assert "most of the cluster's Regions" in linked.lab.connection_error(**linked.login(HERE))
        finally:
            linked.fault("region", THERE, "undo")
    finally:
        linked.fault("region", WITNESS, "undo")
    eventually(lambda: linked.answers(HERE), "the majority is back")


@marks.dsql
def test_they_outlive_the_regions_process_and_go_together(linked: Linked) -> None:
    lab = linked.lab
    lab.kill()
    lab.start()
    linked.apis = {name: lab.boto_client("dsql", name) for name in (HERE, THERE)}
    for region in (HERE, THERE):
        eventually(lambda region=region: linked.answers(region), f"{region} answers")
        assert linked.ask(region, "SELECT number FROM seat") == [(7,)]
    assert linked.delete(HERE) == "PENDING_DELETE"
    assert not linked.answers(HERE)
    assert linked.ask(THERE, "SELECT number FROM seat") == [(7,)]
    assert linked.status(HERE) == "PENDING_DELETE"
    assert linked.delete(THERE) == "PENDING_DELETE"
    for region, api in linked.apis.items():
        api.get_waiter("cluster_not_exists").wait(identifier=linked.made[region]["identifier"])
    assert lab.has_no_servers()


@marks.dsql
def test_three_regions_need_no_witness(lab: LocalRegion) -> None:
    apis = {name: lab.boto_client("dsql", name) for name in (HERE, THERE, WITNESS)}
    made = {
        name: api.create_cluster(
            deletionProtectionEnabled=False, multiRegionProperties={"multiRegionEnabled": True}
        )
        for name, api in apis.items()
    }
    arns = [each["arn"] for each in made.values()]
    for name, api in apis.items():
        api.update_cluster(identifier=made[name]["identifier"], multiRegionProperties={"clusters": arns})
    for name, api in apis.items():
        api.get_waiter("cluster_active").wait(identifier=made[name]["identifier"])
        found = api.get_cluster(identifier=made[name]["identifier"])
        assert set(found["multiRegionProperties"]["clusters"]) == set(arns)
    for name, api in apis.items():
        assert api.delete_cluster(identifier=made[name]["identifier"])["status"] == "PENDING_DELETE"
    for name, api in apis.items():
        api.get_waiter("cluster_not_exists").wait(identifier=made[name]["identifier"])


def test_what_cannot_be_linked_is_refused(lab: LocalRegion) -> None:
    here, there = lab.boto_client("dsql", HERE), lab.boto_client("dsql", THERE)
    made = here.create_cluster(deletionProtectionEnabled=False, multiRegionProperties=CONTINENT)
    wrong: list[tuple[dict[str, Any], str]] = [
        ({}, "needs witnessRegion"),
        ({"witnessRegion": THERE}, "a Region of their own"),
        ({"witnessRegion": "sa-east-1"}, "no multi-Region clusters in sa-east-1"),
        ({"witnessRegion": "ca-central-1", "clusters": [made["arn"]]}, "another witness"),
        ({**CONTINENT, "clusters": [made["arn"][:-26] + "a" * 26]}, "not found"),
        ({**CONTINENT, "multiRegionEnabled": False}, "multiRegionEnabled is false"),
    ]
    for asked, why in wrong:
        with pytest.raises(ClientError, match=why):
            there.create_cluster(multiRegionProperties=asked)
    assert there.list_clusters()["clusters"] == []
    # It was never linked, so it waits for nobody.
    assert here.delete_cluster(identifier=made["identifier"])["status"] == "DELETING"
    here.get_waiter("cluster_not_exists").wait(identifier=made["identifier"])


@marks.dsql
def test_a_lesson_that_begins_anew_removes_both(linked: Linked, monkeypatch: pytest.MonkeyPatch) -> None:
    for name, value in linked.lab.environment().items():
        monkeypatch.setenv(name, value)
    linked.apis[HERE].create_cluster(multiRegionProperties=CONTINENT)
    checkpoint.delete_dsql_clusters(linked.apis[HERE], lambda _said: None)
    for api in linked.apis.values():
        eventually(lambda api=api: not api.list_clusters()["clusters"], "nothing is left")
