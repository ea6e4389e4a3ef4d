"""A real region with as many clusters as AWS's quota allows."""

import psutil
import pytest
from botocore.exceptions import ClientError

from aurora_lab.emulator.client import client
from support.live.region import start_local_region
from support.waiting import eventually

QUOTA = 40


@pytest.mark.slow
def test_quota_allows_40_clusters_and_all_survive_region_kill() -> None:
    with start_local_region(scale=25.0) as region:
        login = {"MasterUsername": "teacher", "MasterUserPassword": "correct-horse-9"}
        names = [f"many-{number:02}" for number in range(QUOTA)]
        for name in names:
            region.rds.create_db_cluster(DBClusterIdentifier=name, Engine="aurora-postgresql", **login)
        with pytest.raises(ClientError, match="DBClusterQuotaExceeded"):
            region.rds.create_db_cluster(DBClusterIdentifier="more", Engine="aurora-postgresql", **login)

        def statuses() -> set[str]:
            return {item["status"] for item in client.region_status(region.home)["clusters"]}

        eventually(lambda: statuses() == {"available"}, "all are available", 300.0)
        process = psutil.Process(region.info.pid)
        process.kill()
        process.wait(30.0)
        region.start()
        clusters = client.region_status(region.home)["clusters"]
        assert [item["id"] for item in clusters] == names
        assert statuses() == {"available"}
        region.rds.create_db_instance(
            DBInstanceIdentifier="one",
            DBClusterIdentifier=names[-1],
            Engine="aurora-postgresql",
            DBInstanceClass="db.t4g.medium",
        )
        region.wait_available(names[-1])
        endpoint = region.rds.describe_db_clusters(DBClusterIdentifier=names[-1])["DBClusters"][0]["Endpoint"]
        assert region.query(endpoint, "SELECT 40") == [(QUOTA,)]
