"""A region of the tests' own: started as a learner's is, driven by the real clients."""

from __future__ import annotations

import json
import os
import shutil
import signal
import tempfile
import uuid
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import cache
from pathlib import Path
from typing import Any

import psutil
import psycopg
import pytest
from botocore.exceptions import ClientError

from aurora_lab.emulator.client import client
from aurora_lab.emulator.controlplane.api.models import error_code, service_model
from aurora_lab.emulator.controlplane.home import Home, RegionInfo
from aurora_lab.emulator.runtime.select import select_runtime
from aurora_lab.testing.cluster import Login, ProgramCluster
from aurora_lab.testing.temporary_region import aws_client, psycopg_options
from support.waiting import eventually

RUNTIMES = ["embedded", pytest.param("containers", marks=pytest.mark.containers)]
PASSWORD = "correct-horse-9"
MASTER = "teacher"
DEADLINE = 60.0
on_each_runtime = pytest.mark.parametrize("region", RUNTIMES, indirect=True)
QUICK = 300.0
"""A pace of the lab clock with which five minutes take a second."""


def unique(prefix: str) -> str:
    """An identifier that no other test uses."""
    return f"{prefix}-{uuid.uuid4().hex[:8]}"


class LocalRegion:
    """A running region, and what a learner's clients would do with it."""

    def __init__(
        self, folder: Path, runtime: str = "embedded", scale: float = 10.0, templates: Path | None = None
    ) -> None:
        self.home = Home(folder)
        self.templates = templates
        self.runtime = runtime
        self.scale = scale

    def start(self) -> RegionInfo:
        return client.start_region(self.home, self.runtime, self.scale, templates=self.templates)

    @property
    def info(self) -> RegionInfo:
        info = self.home.info()
        assert info is not None, "the region is not running"
        return info

    @property
    def rds(self) -> Any:
        return aws_client(self.home)

    def boto(self, service: str, region: str = "") -> Any:
        """A boto3 client, for the home Region or another one."""
        return aws_client(self.home, service, region)

    def environment(self) -> dict[str, str]:
        """The environment of a shell after `eval "$(aurora-lab env)"`."""
        plain = {name: value for name, value in os.environ.items() if not name.startswith(("PG", "AWS_"))}
        return {**plain, **self.home.environment(self.info), "PGPASSWORD": PASSWORD}

    def cluster(self, instances: int = 1, prefix: str = "c", **asked: Any) -> str:
        """Make a cluster with instances NAME-1, NAME-2 …, wait for it, return its identifier."""
        name = unique(prefix)
        ProgramCluster(self.home, name, Login(MASTER, PASSWORD)).create(instances, **asked)
        self.wait_available(name)
        return name

    def instance(self, cluster: str, name: str, wait: bool = True, **asked: Any) -> None:
        """Add an instance; to a cluster that is being restored, when that is done."""
        eventually(lambda: self.describe(cluster)["Status"] != "creating", f"{cluster} is restored", DEADLINE)
        self.rds.create_db_instance(
            DBInstanceIdentifier=name,
            DBClusterIdentifier=cluster,
            Engine="aurora-postgresql",
            DBInstanceClass=asked.pop("DBInstanceClass", "db.r6g.large"),
            **asked,
        )
        if wait:
            self.wait_available(cluster)

    def describe(self, cluster: str) -> dict[str, Any]:
        found: dict[str, Any] = self.rds.describe_db_clusters(DBClusterIdentifier=cluster)["DBClusters"][0]
        return found

    def instances(self, cluster: str) -> dict[str, dict[str, Any]]:
        filters = [{"Name": "db-cluster-id", "Values": [cluster]}]
        found = self.rds.describe_db_instances(Filters=filters)["DBInstances"]
        return {item["DBInstanceIdentifier"]: item for item in found}

    def writer(self, cluster: str) -> str:
        found = [m for m in self.describe(cluster)["DBClusterMembers"] if m["IsClusterWriter"]]
        return str(found[0]["DBInstanceIdentifier"])

    def wait_available(self, cluster: str, seconds: float = DEADLINE) -> None:
        """Until the cluster and all of its instances are available."""

        def available() -> bool:
            return self.describe(cluster)["Status"] == "available" and all(
                item["DBInstanceStatus"] == "available" for item in self.instances(cluster).values()
            )

        eventually(available, f"cluster {cluster} is available", seconds)

    def connect(self, host: str, **options: Any) -> psycopg.Connection[Any]:
        """Connect as a learner does: by name, with TLS checked against the lab's CA."""
        way = psycopg_options(self.home, host, MASTER, PASSWORD)
        return psycopg.connect(**{**way, "connect_timeout": 10, **options})

    def ask(self, host: str, sql: str, **options: Any) -> list[tuple[Any, ...]]:
        with self.connect(host, **options) as connection:
            cursor = connection.execute(sql)
            return cursor.fetchall() if cursor.description else []

    def refusal(self, host: str, **options: Any) -> str:
        """What a connection is refused with; empty where it is not."""
        try:
            self.ask(host, "SELECT 1", **options)
        except psycopg.OperationalError as error:
            return str(error)
        return ""

    def story(self) -> str:
        """What there is to say about a region that has disappointed a test."""
        try:
            state = json.dumps(client.region_status(self.home), indent=1)
        except client.RegionError as error:
            state = str(error)
        try:
            log = self.home.log.read_text(encoding="utf-8", errors="replace")[-STORY_CHARACTERS:]
        except OSError as error:
            log = str(error)
        return f"{state}\n{log}\n{self._stacks()}"

    def _stacks(self) -> str:
        """What each thread of the region is doing."""
        written = self.home.folder / "region.stderr"
        try:
            before = written.stat().st_size
            os.kill(self.info.pid, signal.SIGUSR1)
            eventually(lambda: written.stat().st_size > before, "the stacks are written", 2.0)
            return written.read_text(errors="replace")[before:]
        except (OSError, AssertionError) as error:
            return f"(no stacks: {error})"

    def fault(self, instance: str, action: str) -> None:
        client.call_lab_api(self.home, "fault", {"instance": instance, "action": action})

    def parameter_group(self, major: int = 17, **values: str) -> str:
        """A cluster parameter group with these values; `__` stands for a dot."""
        name = unique("group")
        group = {"DBClusterParameterGroupName": name}
        family = {"DBParameterGroupFamily": f"aurora-postgresql{major}", "Description": "of a test"}
        self.rds.create_db_cluster_parameter_group(**group, **family)
        for parameter, value in values.items():
            asked = {"ParameterName": parameter.replace("__", "."), "ParameterValue": value}
            listed = [{**asked, "ApplyMethod": "pending-reboot"}]
            self.rds.modify_db_cluster_parameter_group(**group, Parameters=listed)
        return name

    def messages(self, source: str, kind: str = "db-cluster") -> list[str]:
        found = self.rds.describe_events(SourceIdentifier=source, SourceType=kind)["Events"]
        return [item["Message"] for item in found]

    def eventually_ask(self, host: str, sql: str) -> list[tuple[object, ...]]:
        """Ask until there is an answer: for one TTL after a change a name may lead to the old place."""

        def tried() -> list[tuple[object, ...]] | None:
            try:
                return self.ask(host, sql)
            except (psycopg.OperationalError, psycopg.errors.ReadOnlySqlTransaction):
                return None

        return eventually(tried, f"{host} answers") or []

    def kill(self) -> None:
        """End the region's process where it stands; its servers go on."""
        process = psutil.Process(self.info.pid)
        process.send_signal(signal.SIGKILL)
        process.wait(10)

    def no_servers_left(self) -> bool:
        """No PostgreSQL server with files of this home runs any more."""
        below = str(self.home.data)
        return not [
            process.pid
            for process in psutil.process_iter(["cmdline"])
            if below in " ".join(process.info["cmdline"] or ())
        ]

    def with_instance(self, cluster: str) -> str:
        """Wait for a restored cluster, give it an instance, return its endpoint."""
        self.rds.get_waiter("db_cluster_available").wait(DBClusterIdentifier=cluster)
        assert self.describe(cluster)["DBClusterMembers"] == []
        self.instance(cluster, f"{cluster}-1")
        return str(self.describe(cluster)["Endpoint"])

    def snapshot(self, cluster: str, **asked: Any) -> str:
        """A manual snapshot that is available."""
        name = unique("s")
        made = self.rds.create_db_cluster_snapshot(
            DBClusterSnapshotIdentifier=name, DBClusterIdentifier=cluster, **asked
        )["DBClusterSnapshot"]
        assert made["Status"] == "creating"
        self.rds.get_waiter("db_cluster_snapshot_available").wait(DBClusterSnapshotIdentifier=name)
        return name


def delete_clusters(region: LocalRegion) -> None:
    """Remove every cluster, so that the next test finds the quotas and the machine free."""
    for cluster in region.rds.describe_db_clusters()["DBClusters"]:
        if cluster["Status"] != "deleting":
            delete_cluster(region, cluster["DBClusterIdentifier"])


def delete_cluster(region: LocalRegion, name: str) -> None:
    """Delete a cluster and its instances, whatever they are doing; what follows need not be waited for."""
    rds = region.rds
    eventually(lambda: region.describe(name)["Status"] in ("available", "stopped"), f"{name} is at rest")
    if region.describe(name)["Status"] == "stopped":
        rds.start_db_cluster(DBClusterIdentifier=name)
    region.wait_available(name)
    if region.describe(name)["DeletionProtection"]:
        rds.modify_db_cluster(DBClusterIdentifier=name, DeletionProtection=False)
    if instances := region.instances(name):
        writer = region.writer(name)
        # The readers first: a writer that goes while there are readers means a failover.
        for identifier in sorted(instances, key=lambda each: each == writer):
            rds.delete_db_instance(DBInstanceIdentifier=identifier)
    rds.delete_db_cluster(DBClusterIdentifier=name, SkipFinalSnapshot=True)


def delete_databases(region: LocalRegion) -> None:
    """Remove every RDS DB instance, whatever it is doing, and see that it is gone."""
    rds = region.rds

    def left() -> list[dict[str, Any]]:
        return [item for item in rds.describe_db_instances()["DBInstances"] if item["Engine"] == "postgres"]

    def deleted() -> bool:
        """What is at rest is told to go; a step of the region may be quicker, and is waited for again."""
        for item in left():
            name = item["DBInstanceIdentifier"]
            if item["DBInstanceStatus"] not in ("available", "stopped"):
                continue
            with suppress(rds.exceptions.InvalidDBInstanceStateFault):
                if item["DeletionProtection"]:
                    rds.modify_db_instance(DBInstanceIdentifier=name, DeletionProtection=False)
                rds.delete_db_instance(DBInstanceIdentifier=name, SkipFinalSnapshot=True)
        return not left()

    eventually(deleted, "the RDS DB instances are deleted")


def short_folder() -> Path:
    """A folder that any user can reach, with a short path, in memory where that can be had."""
    base = "/dev/shm" if Path("/dev/shm").is_dir() else None
    folder = Path(tempfile.mkdtemp(prefix="aurora-lab-test-", dir=base))
    folder.chmod(0o755)
    return folder


STORY_CHARACTERS = 20_000
"""Of a region's log, at a failure."""


@cache
def template_folder() -> Path:
    """Where the regions of this process have their cluster template in common: making one takes as long as a start."""
    return short_folder()


def remove_template() -> None:
    """At the end of a run."""
    if template_folder.cache_info().currsize:
        shutil.rmtree(template_folder())


@contextmanager
def local_region(runtime: str = "embedded", scale: float = 10.0) -> Iterator[LocalRegion]:
    """A region with a home of its own, gone afterwards with everything it had."""
    folder = short_folder()
    templates = template_folder() if runtime == "embedded" else None
    region = LocalRegion(folder / "home", runtime, scale, templates)
    try:
        region.start()
        yield region
    except BaseException:
        print(region.story())
        raise
    finally:
        try:
            client.stop_region(region.home)
        except client.RegionError:
            _kill(region)
            raise
        finally:
            shutil.rmtree(region.home.data, ignore_errors=True)
            shutil.rmtree(folder)


def _kill(region: LocalRegion) -> None:
    """End a region that does not stop, and its servers: nothing of it may be left beside the next."""
    with suppress(psutil.Error):
        psutil.Process(region.info.pid).kill()
    runtime, _ = select_runtime(region.runtime, region.home.folder)
    for server in runtime.find_orphans(region.home.data, ()):
        server.kill()
    runtime.close()


@cache
def statuses() -> dict[str, int]:
    """The HTTP statuses that RDS has for its errors."""
    shapes = service_model("rds").error_shapes
    found = {error_code(shape): shape.metadata["error"]["httpStatusCode"] for shape in shapes}
    return {**found, "InvalidParameterValue": 400, "InvalidParameterCombination": 400, "NotImplemented": 501}


def refused(call: Callable[..., Any], code: str, **asked: Any) -> str:
    """The message of the error that a call is refused with. Its code is this one, and its status the code's."""
    with pytest.raises(ClientError) as caught:
        call(**asked)
    answer = caught.value.response
    assert answer["Error"]["Code"] == code, answer
    assert statuses().get(code) in (None, answer["ResponseMetadata"]["HTTPStatusCode"]), answer
    return str(answer["Error"]["Message"])
