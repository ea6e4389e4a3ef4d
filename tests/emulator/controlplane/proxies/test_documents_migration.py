"""Tests that proxy documents stored by earlier releases are repaired when a region opens."""

from pathlib import Path
from typing import Any

from aurora_lab.emulator.controlplane.proxies.documents import DEFAULT_POOL_CONFIG
from aurora_lab.emulator.controlplane.schema.documents import PROXY
from support.fakes.region import start_fake_region


def proxy_document(name: str, target: str) -> Any:
    return {
        "DBProxyName": name,
        "DBProxyArn": f"arn:aws:rds:us-east-1:123456789012:db-proxy:prx-{name}",
        "Endpoint": f"{name}.proxy-x.us-east-1.rds.amazonaws.com",
        "VpcId": "vpc-0a0b0c0d0e0f0a0b0",
        "VpcSecurityGroupIds": [],
        "Status": "available",
        "_lab": {"target": target, "pool": DEFAULT_POOL_CONFIG},
    }


def test_duplicate_proxy_documents_from_switchover_are_merged_on_open(tmp_path: Path) -> None:
    with start_fake_region(tmp_path) as region:
        # The controller would deregister a target that doesn't exist.
        region.create_cluster("green")
        green = region.rds("DescribeDBClusters")["DBClusters"][0]["DbClusterResourceId"]
        with region.store.transaction():
            for name in ("door", "till"):  # the `prx-…` keys sort after `door` and before `till`
                region.store.put(PROXY, f"prx-{name}", proxy_document(name, "blue"))
                region.store.put(PROXY, name, proxy_document(name, green))
            # A duplicate whose proxy has been deleted.
            region.store.put(PROXY, "gone", proxy_document("gone", green))
    with start_fake_region(tmp_path, region.planes) as region:
        targets = {item["DBProxyName"]: item["_lab"]["target"] for item in region.store.all(PROXY)}
        assert targets == {"door": green, "till": green}
        assert region.store.get(PROXY, "prx-door") is not None
