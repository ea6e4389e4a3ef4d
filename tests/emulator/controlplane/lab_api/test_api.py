"""The lab API's status and settings, on fake servers."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from werkzeug.test import Client

from aurora_lab.common.home import TOKEN_HEADER
from aurora_lab.emulator.controlplane.lab_api.api import LabApi
from support.fakes.health_checks import speed_up_health_checks
from support.fakes.region import MASTER_LOGIN, FakeRegion, start_fake_region
from support.waiting import eventually


class Lab:
    def __init__(self, region: FakeRegion) -> None:
        self.region = region
        self.http = Client(LabApi(region, "fake", lambda: "1.0", lambda: None))

    def get(self, route: str) -> Any:
        return self.http.get(f"/_lab/{route}").json

    def post(self, route: str, **body: Any) -> tuple[int, Any]:
        response = self.http.post(
            f"/_lab/{route}", json=body, headers={TOKEN_HEADER: self.region.identity.token}
        )
        return response.status_code, response.json


@pytest.fixture
def lab(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Lab]:
    speed_up_health_checks(monkeypatch)
    with start_fake_region(tmp_path) as region:
        yield Lab(region)


def assert_has(summary: dict[str, Any], **expected: Any) -> None:
    assert {name: summary[name] for name in expected} == expected


def test_status_describes_a_cluster_and_its_lasting_faults(lab: Lab) -> None:
    region = lab.region
    capacity = {"MinCapacity": 2.0, "MaxCapacity": 8.0}
    region.create_cluster("shop", 0, DatabaseName="orders", ServerlessV2ScalingConfiguration=capacity)
    region.add_instance("shop", "one", AvailabilityZone="us-west-2a")
    region.add_instance(
        "shop", "two", AvailabilityZone="us-west-2b", DBInstanceClass="db.serverless", PromotionTier=3
    )
    region.wait_for_status("shop")
    endpoint = {"DBClusterEndpointIdentifier": "reports", "EndpointType": "ANY", "ExcludedMembers": ["one"]}
    host = region.rds("CreateDBClusterEndpoint", DBClusterIdentifier="shop", **endpoint)["Endpoint"]
    for route in ("status", "live"):
        (cluster,) = lab.get(route)["clusters"]
        assert cluster["leads_to"] == {"writer": ["one"], "reader": ["two"]}
        assert cluster["custom"] == [
            {"endpoint": host, "type": "ANY", "static": [], "excluded": ["one"], "leads_to": ["two"]}
        ]
        writer, reader = cluster["instances"]
        assert_has(writer, id="one", role="writer", server="running", lag_ms=None)
        assert_has(reader["serverless"], min=2, max=8, pause=None, pauses_after_lab_seconds=None)

    assert lab.get("roles") == {"shop": {"one": False, "two": True}}

    def reader_server() -> str:
        return lab.get("status")["clusters"][0]["instances"][1]["server"]

    lab.post("fault", kind="instance", name="two", action="pause")
    eventually(lambda: reader_server() == "frozen", "the reader hangs")
    for kind, name, action in [
        ("az", "b", "kill"),
        ("storage-node", "c1", "cut"),
        ("storage-node", "c2", "destroy"),
    ]:
        assert lab.post("fault", kind=kind, name=name, action=action)[0] == 200
    assert reader_server() == "stopped"
    assert lab.get("outages") == {
        "zones": ["us-west-2b"],
        "faults": [
            {"kind": "az", "name": "us-west-2b"},
            {"kind": "storage-node", "name": "c1", "cluster": "shop"},
        ],
        "spared": [],
    }
    lab.post("fault", kind="az", name="b", action="undo")
    lab.post("fault", kind="storage-node", name="c1", action="undo")
    eventually(lambda: reader_server() == "running", "the reader is back")
    assert lab.get("outages") == {"zones": [], "faults": [], "spared": []}


def test_status_shows_the_standbys_server_once_it_has_taken_over(lab: Lab) -> None:
    lab.region.create_rds_instance("single")
    lab.region.create_rds_instance(MultiAZ=True)
    standby = lab.get("status")["databases"][0]["standby"]["server_port"]
    assert lab.post("fault", instance="single", standby=True, action="kill")[0] == 400
    assert lab.post("fault", instance="other", action="kill")[0] == 400
    lab.post("fault", kind="instance", name="pg", action="kill")
    eventually(
        lambda: lab.get("status")["databases"][0]["server_port"] == standby, "the standby has taken over"
    )


def test_settings_are_read_back_and_kept_if_a_value_is_out_of_range(lab: Lab) -> None:
    for route, name, field, accepted, refused in [
        ("scale", "scale", "scale", [0.1, 1000], [0.09, 1001, "fast", None]),
        ("replica-lag", "milliseconds", "replica_lag_ms", [0, 60_000], [-1, 60_001, 1.5, True]),
        ("global-lag", "milliseconds", "global_lag_ms", [0, 20_000], [-1, 20_001, 1.5, True]),
    ]:
        for value in accepted:
            assert lab.post(route, **{name: value}) == (200, {name: value})
        for value in refused:
            assert lab.post(route, **{name: value})[0] == 400, (route, value)
        assert lab.get("status")[field] == accepted[-1]
    assert lab.http.post("/_lab/scale", json={"scale": 5}).status_code == 403
    assert (lab.post("other")[0], lab.http.get("/_lab/other").status_code) == (404, 404)
    assert lab.get("clock")["scale"] == 1000

    lab.region.create_cluster("shop", instances=0)
    for password, matches in ((MASTER_LOGIN["MasterUserPassword"], True), ("other", False)):
        assert lab.post("master-password", cluster="SHOP", password=password) == (200, {"matches": matches})
    assert lab.post("master-password", cluster="other", password="")[0] == 400
