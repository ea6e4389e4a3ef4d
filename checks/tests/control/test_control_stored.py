"""What earlier releases stored otherwise, put right as a region opens."""

from __future__ import annotations

from pathlib import Path
from typing import Any

from aurora_lab.emulator.controlplane.proxies.documents import DEFAULT_POOL_CONFIG
from aurora_lab.emulator.controlplane.resources.documents import PROXY
from support.fakes.region import start_fake_region


def proxy(name: str, target: str) -> Any:
    return {
        "DBProxyName": name,
        "DBProxyArn": f"arn:aws:rds:us-east-1:123456789012:db-proxy:prx-{name}",
        "Endpoint": f"{name}.proxy-x.us-east-1.rds.amazonaws.com",
        "VpcSecurityGroupIds": [],
        "Status": "available",
        "_lab": {"target": target, "pool": DEFAULT_POOL_CONFIG},
    }


def test_a_proxy_stored_twice_by_a_switchover_is_one_again(tmp_path: Path) -> None:
    with start_fake_region(tmp_path) as region:
        # A target that doesn't exist would soon be taken away.
        region.create_cluster("green")
        green = region.rds("DescribeDBClusters")["DBClusters"][0]["DbClusterResourceId"]
        with region.store.transaction():
            for name in ("door", "till"):  # `prx-…` stands between them
                region.store.put(PROXY, f"prx-{name}", proxy(name, "blue"))
                region.store.put(PROXY, name, proxy(name, green))
            region.store.put(PROXY, "gone", proxy("gone", green))  # deleted since, which left the copy
    with start_fake_region(tmp_path, region.planes) as region:
        shown = {item["DBProxyName"]: item["_lab"]["target"] for item in region.store.all(PROXY)}
        assert shown == {"door": green, "till": green}
        assert region.store.get(PROXY, "prx-door") is not None
