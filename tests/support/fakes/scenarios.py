"""Everything that a lesson's scenario talks to, in memory: AWS, PostgreSQL, the lab's API and the clock."""

import sys
import time
from functools import partial
from pathlib import Path
from typing import Any

import botocore.waiter
import psycopg
import pytest

from aurora_lab.course.scenarios import cluster, waiting
from support.fakes.aws import aws_error
from support.fakes.clock import FakeClock
from support.fakes.script import patch_everywhere, patch_imports
from support.fakes.scripted_region import ScriptedRegion
from support.fakes.sql import FakePostgres

PACKAGES = ("aurora_lab.course.scenarios.", "aurora_lab.course.shift.")
REGION = "eu-west-1"
WRITER_HOST = "shop.cluster.rds.test"
READER_HOST = "shop.cluster-ro.rds.test"
DNS_TTL = 0.5
"""This makes a lab minute six seconds long."""
ENVIRONMENT = {"PGUSER": "ann", "PGPASSWORD": "secret", "PGDATABASE": "sales", "PGHOSTADDR": "127.0.0.1"}


def cluster_arn(name: str) -> str:
    return f"arn:aws:rds:{REGION}:123456789012:cluster:{name}"


class ScenarioFakes(ScriptedRegion):
    """Starts with the cluster `shop`, its writer `shop-1` and its reader `shop-2`. `cluster` is a real LabCluster."""

    def __init__(self, patch: pytest.MonkeyPatch, folder: Path, capsys: pytest.CaptureFixture[str]) -> None:
        super().__init__(patch, folder)
        self.patch = patch.setattr
        self.patch_imports = partial(patch_imports, patch)
        self.patch_everywhere = partial(patch_everywhere, patch)
        modules = [module for name, module in sys.modules.copy().items() if name.startswith(PACKAGES)]
        self.clock = FakeClock(patch, *modules, exact=True)
        # The region holds a waiter's request until something changes.
        patch_imports(patch, botocore.waiter, time, sleep=lambda _: self.clock.advance_to_next_event())
        self.db = FakePostgres()
        self.clusters: dict[str, dict[str, Any]] = {}
        self.instances: dict[str, dict[str, Any]] = {}
        self.writers: dict[str, str] = {}
        self._capsys = capsys
        self.rds = self.aws.client("rds", REGION)
        self.aws.answers = {
            "describe_db_clusters": self._describe_clusters,
            "describe_db_instances": self._describe_instances,
            "describe_events": {"Events": []},
            "describe_global_clusters": {"GlobalClusters": []},
            "create_db_cluster": self._create_cluster,
            "create_db_instance": lambda **params: {
                "DBInstance": self.add_instance(
                    params["DBInstanceIdentifier"], params.get("DBClusterIdentifier")
                )
            },
            "delete_db_cluster": lambda **params: {
                "DBCluster": self.clusters.pop(params["DBClusterIdentifier"])
            },
            "delete_db_instance": lambda **params: {
                "DBInstance": self.instances.pop(params["DBInstanceIdentifier"])
            },
            "failover_db_cluster": lambda **params: self.writers.update(
                {params["DBClusterIdentifier"]: params["TargetDBInstanceIdentifier"]}
            ),
        }
        self.cluster = self.add_cluster("shop")
        self.add_instance("shop-1")
        self.add_instance("shop-2", AvailabilityZone="us-west-2b")
        for name, value in {**ENVIRONMENT, "AURORA_LAB_HOME": str(self.home.folder)}.items():
            patch.setenv(name, value)
        patch_everywhere(patch, psycopg, connect=self.db.connect)
        patch_imports(patch, cluster, describe_lost_read_quorum=lambda _home, _name: "")
        patch_imports(patch, waiting, find_lasting_cause=lambda _host: "", download_heartbeat=lambda: 0.0)
        patch_imports(patch, waiting, download_progress=lambda: "")

    def printed(self) -> list[str]:
        """Return the lines printed since the last call. Of an overwritten line, only its last text is left."""
        return [line.rpartition("\r")[2] for line in self._capsys.readouterr().out.split("\n")[:-1]]

    def add_cluster(self, name: str, **fields: Any) -> cluster.LabCluster:
        self.clusters[name] = {
            "DBClusterIdentifier": name,
            "DBClusterArn": cluster_arn(name),
            "Status": "available",
            "Engine": "aurora-postgresql",
            "EngineVersion": "17.10",
            "Endpoint": f"{name}.cluster.rds.test",
            "ReaderEndpoint": f"{name}.cluster-ro.rds.test",
            "Port": 5433,
            "MasterUsername": "ann",
            **fields,
        }
        self.writers[name] = f"{name}-1"
        return cluster.LabCluster(
            name, REGION, lambda: DNS_TTL, lambda *args: self.changes.append(("fault", *args))
        )

    def add_instance(self, name: str, cluster_name: str | None = "shop", **fields: Any) -> dict[str, Any]:
        self.instances[name] = {
            "DBInstanceIdentifier": name,
            "DBInstanceStatus": "available",
            "DBInstanceClass": "db.r6g.large",
            "AvailabilityZone": "us-west-2a",
            "Endpoint": {"Address": f"{name}.rds.test", "Port": 5433},
            **({"DBClusterIdentifier": cluster_name} if cluster_name else {}),
            **fields,
        }
        return self.instances[name]

    def _create_cluster(self, DBClusterIdentifier: str, **_: Any) -> Any:
        self.add_cluster(DBClusterIdentifier)
        return {"DBCluster": self.clusters[DBClusterIdentifier]}

    def _describe_clusters(self, DBClusterIdentifier: str = "", Filters: Any = ()) -> Any:
        if DBClusterIdentifier and DBClusterIdentifier not in self.clusters:
            return aws_error("DBClusterNotFoundFault")
        return {
            "DBClusters": [
                {**item, "DBClusterMembers": self._members(name)}
                for name, item in self.clusters.items()
                if DBClusterIdentifier in ("", name) and _matches(Filters, name)
            ]
        }

    def _members(self, name: str) -> list[dict[str, Any]]:
        return [
            {"DBInstanceIdentifier": instance, "IsClusterWriter": instance == self.writers[name]}
            for instance, item in self.instances.items()
            if item.get("DBClusterIdentifier") == name
        ]

    def _describe_instances(self, DBInstanceIdentifier: str = "", Filters: Any = ()) -> Any:
        if DBInstanceIdentifier and DBInstanceIdentifier not in self.instances:
            return aws_error("DBInstanceNotFound")
        return {
            "DBInstances": [
                item
                for name, item in self.instances.items()
                if DBInstanceIdentifier in ("", name) and _matches(Filters, item.get("DBClusterIdentifier"))
            ]
        }


def _matches(filters: Any, cluster_name: str | None) -> bool:
    return all(item == {"Name": "db-cluster-id", "Values": [cluster_name]} for item in filters)
