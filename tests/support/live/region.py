"""Starts a real region for tests as a learner would, calls it with real clients, and cleans it up."""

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

from aurora_lab.common.home import Home, RegionInfo
from aurora_lab.emulator.client import client
from aurora_lab.emulator.controlplane.api.models import error_code, service_model
from aurora_lab.emulator.runtime.select import select_runtime
from aurora_lab.testing.cluster import Login, ProgramCluster
from aurora_lab.testing.temporary_region import aws_client, psycopg_options
from support.environment import environment_without
from support.waiting import eventually

RUNTIMES = ["embedded", pytest.param("containers", marks=pytest.mark.containers)]
PASSWORD = "correct-horse-9"
MASTER_USERNAME = "teacher"
TIMEOUT_SECONDS = 60.0
on_each_runtime = pytest.mark.parametrize("region", RUNTIMES, indirect=True)
FAST_CLOCK_SCALE = 300.0
"""At this scale, five lab minutes take one second."""

MAX_LOG_CHARACTERS = 20_000
"""How much of the region's log is included in a failure report."""


def unique_name(prefix: str) -> str:
    """Return an identifier that no other test uses."""
    return f"{prefix}-{uuid.uuid4().hex[:8]}"


class LocalRegion:
    """A real region, with shortcuts for common API calls and queries."""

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

    def boto_client(self, service: str, region: str = "") -> Any:
        """Return a boto3 client for the home Region, or for `region`."""
        return aws_client(self.home, service, region)

    def environment(self) -> dict[str, str]:
        """Return the environment of a shell after `eval "$(aurora-lab env)"`."""
        inherited = environment_without("PG", "AWS_")
        return {**inherited, **self.home.environment(self.info), "PGPASSWORD": PASSWORD}

    def create_cluster(self, instances: int = 1, prefix: str = "c", **params: Any) -> str:
        """Create a cluster with instances NAME-1, NAME-2 …, wait until it is available, and return its identifier."""
        name = unique_name(prefix)
        ProgramCluster(self.home, name, Login(MASTER_USERNAME, PASSWORD)).create(instances, **params)
        self.wait_available(name)
        return name

    def add_instance(self, cluster: str, name: str, wait: bool = True, **params: Any) -> None:
        """Add an instance to a cluster. If the cluster is being restored, wait for that first."""
        eventually(
            lambda: self.describe_cluster(cluster)["Status"] != "creating",
            f"{cluster} is restored",
            TIMEOUT_SECONDS,
        )
        self.rds.create_db_instance(
            DBInstanceIdentifier=name,
            DBClusterIdentifier=cluster,
            Engine="aurora-postgresql",
            DBInstanceClass=params.pop("DBInstanceClass", "db.r6g.large"),
            **params,
        )
        if wait:
            self.wait_available(cluster)

    def add_mysql_instances(self, name: str, instances: int = 1) -> None:
        """Create a cluster's instances, and wait until they are available."""
        eventually(lambda: self.describe_cluster(name)["Status"] == "available", f"{name} has its volume")
        for number in range(1, instances + 1):
            self.rds.create_db_instance(
                DBInstanceIdentifier=f"{name}-{number}",
                DBClusterIdentifier=name,
                Engine="aurora-mysql",
                DBInstanceClass="db.r6g.large",
            )
        self.wait_available(name, 120)

    def describe_cluster(self, cluster: str) -> dict[str, Any]:
        description: dict[str, Any] = self.rds.describe_db_clusters(DBClusterIdentifier=cluster)[
            "DBClusters"
        ][0]
        return description

    def describe_instances(self, cluster: str) -> dict[str, dict[str, Any]]:
        filters = [{"Name": "db-cluster-id", "Values": [cluster]}]
        items = self.rds.describe_db_instances(Filters=filters)["DBInstances"]
        return {item["DBInstanceIdentifier"]: item for item in items}

    def writer_id(self, cluster: str) -> str:
        writers = [m for m in self.describe_cluster(cluster)["DBClusterMembers"] if m["IsClusterWriter"]]
        return str(writers[0]["DBInstanceIdentifier"])

    def wait_available(self, cluster: str, seconds: float = TIMEOUT_SECONDS) -> None:
        """Wait until the cluster and all its instances are available."""

        def is_available() -> bool:
            return self.describe_cluster(cluster)["Status"] == "available" and all(
                item["DBInstanceStatus"] == "available" for item in self.describe_instances(cluster).values()
            )

        eventually(is_available, f"cluster {cluster} is available", seconds)

    def connect(self, host: str, **options: Any) -> psycopg.Connection[Any]:
        """Connect as a learner does: by host name, with TLS verified against the lab's CA."""
        defaults = psycopg_options(self.home, host, MASTER_USERNAME, PASSWORD)
        return psycopg.connect(**{**defaults, "connect_timeout": 10, **options})

    def query(self, host: str, sql: str, **options: Any) -> list[tuple[Any, ...]]:
        with self.connect(host, **options) as connection:
            cursor = connection.execute(sql)
            return cursor.fetchall() if cursor.description else []

    def connection_error(self, host: str, **options: Any) -> str:
        """Return the error message of a connection attempt, or an empty string if it succeeds."""
        try:
            self.query(host, "SELECT 1", **options)
        except psycopg.OperationalError as error:
            return str(error)
        return ""

    def diagnostics(self) -> str:
        """Return the region's status, the end of its log and its thread stacks, for a failure report."""
        try:
            state = json.dumps(client.region_status(self.home), indent=1)
        except client.RegionError as error:
            state = str(error)
        try:
            log = self.home.log.read_text(encoding="utf-8", errors="replace")[-MAX_LOG_CHARACTERS:]
        except OSError as error:
            log = str(error)
        return f"{state}\n{log}\n{self._dump_stacks()}"

    def _dump_stacks(self) -> str:
        """Make the region dump the stack of each thread, and return the dump."""
        stderr_file = self.home.folder / "region.stderr"
        try:
            old_size = stderr_file.stat().st_size
            os.kill(self.info.pid, signal.SIGUSR1)
            eventually(lambda: stderr_file.stat().st_size > old_size, "the stacks are written", 2.0)
            return stderr_file.read_text(errors="replace")[old_size:]
        except (OSError, AssertionError) as error:
            return f"(no stacks: {error})"

    def inject_fault(self, instance: str, action: str) -> None:
        client.call_lab_api(self.home, "fault", {"instance": instance, "action": action})

    def create_parameter_group(self, major: int = 17, **values: str) -> str:
        """Create a cluster parameter group with these values, and return its name. `__` stands for a dot."""
        name = unique_name("group")
        group = {"DBClusterParameterGroupName": name}
        family = {"DBParameterGroupFamily": f"aurora-postgresql{major}", "Description": "of a test"}
        self.rds.create_db_cluster_parameter_group(**group, **family)
        for parameter, value in values.items():
            setting = {"ParameterName": parameter.replace("__", "."), "ParameterValue": value}
            settings = [{**setting, "ApplyMethod": "pending-reboot"}]
            self.rds.modify_db_cluster_parameter_group(**group, Parameters=settings)
        return name

    def event_messages(self, source: str, source_type: str = "db-cluster") -> list[str]:
        events = self.rds.describe_events(SourceIdentifier=source, SourceType=source_type)["Events"]
        return [item["Message"] for item in events]

    def query_with_retry(self, host: str, sql: str) -> list[tuple[object, ...]]:
        """Retry a query until it returns rows. For one TTL after a change, a name may resolve to the old instance."""

        def try_query() -> list[tuple[object, ...]] | None:
            try:
                return self.query(host, sql)
            except psycopg.OperationalError, psycopg.errors.ReadOnlySqlTransaction:
                return None

        return eventually(try_query, f"{host} answers") or []

    def kill(self) -> None:
        """Kill the region's process. Its servers keep running."""
        process = psutil.Process(self.info.pid)
        process.send_signal(signal.SIGKILL)
        process.wait(10)

    def has_no_servers(self) -> bool:
        """Return whether no PostgreSQL server is running on this home's files."""
        data_folder = str(self.home.data)
        return not [
            process.pid
            for process in psutil.process_iter(["cmdline"])
            if data_folder in " ".join(process.info["cmdline"] or ())
        ]

    def finish_restore(self, cluster: str) -> str:
        """Wait for a restored cluster, add an instance, and return the cluster's endpoint."""
        self.rds.get_waiter("db_cluster_available").wait(DBClusterIdentifier=cluster)
        assert self.describe_cluster(cluster)["DBClusterMembers"] == []
        self.add_instance(cluster, f"{cluster}-1")
        return str(self.describe_cluster(cluster)["Endpoint"])

    def create_snapshot(self, cluster: str, **params: Any) -> str:
        """Create a manual snapshot, wait until it is available, and return its identifier."""
        name = unique_name("s")
        created = self.rds.create_db_cluster_snapshot(
            DBClusterSnapshotIdentifier=name, DBClusterIdentifier=cluster, **params
        )["DBClusterSnapshot"]
        assert created["Status"] == "creating"
        self.rds.get_waiter("db_cluster_snapshot_available").wait(DBClusterSnapshotIdentifier=name)
        return name


def delete_clusters(region: LocalRegion) -> None:
    """Delete every cluster, so that the next test has the quotas and the machine to itself."""
    for cluster in region.rds.describe_db_clusters()["DBClusters"]:
        if cluster["Status"] != "deleting":
            delete_cluster(region, cluster["DBClusterIdentifier"])


def delete_cluster(region: LocalRegion, name: str) -> None:
    """Delete a cluster and its instances, whatever their status. Don't wait for the deletion to finish."""
    rds = region.rds
    eventually(
        lambda: region.describe_cluster(name)["Status"] in ("available", "stopped"),
        f"{name} is available or stopped",
    )
    if region.describe_cluster(name)["Status"] == "stopped":
        rds.start_db_cluster(DBClusterIdentifier=name)
    region.wait_available(name)
    if region.describe_cluster(name)["DeletionProtection"]:
        rds.modify_db_cluster(DBClusterIdentifier=name, DeletionProtection=False)
    if instances := region.describe_instances(name):
        writer = region.writer_id(name)
        # Delete the readers first. Deleting the writer while there are readers causes a failover.
        for identifier in sorted(instances, key=lambda instance_id: instance_id == writer):
            rds.delete_db_instance(DBInstanceIdentifier=identifier)
    rds.delete_db_cluster(DBClusterIdentifier=name, SkipFinalSnapshot=True)


def delete_rds_instances(region: LocalRegion) -> None:
    """Delete every RDS instance, whatever its status, and wait until all are gone."""
    rds = region.rds

    def remaining() -> list[dict[str, Any]]:
        return [item for item in rds.describe_db_instances()["DBInstances"] if item["Engine"] == "postgres"]

    def try_delete_all() -> bool:
        """Delete the available and stopped instances. If a status changes in between, the next poll retries."""
        for item in remaining():
            name = item["DBInstanceIdentifier"]
            if item["DBInstanceStatus"] not in ("available", "stopped"):
                continue
            with suppress(rds.exceptions.InvalidDBInstanceStateFault):
                if item["DeletionProtection"]:
                    rds.modify_db_instance(DBInstanceIdentifier=name, DeletionProtection=False)
                rds.delete_db_instance(DBInstanceIdentifier=name, SkipFinalSnapshot=True)
        return not remaining()

    eventually(try_delete_all, "the RDS DB instances are deleted")


def make_short_temp_folder() -> Path:
    """Create a folder with a short path that every user can access, in memory if possible."""
    base = "/dev/shm" if Path("/dev/shm").is_dir() else None
    folder = Path(tempfile.mkdtemp(prefix="aurora-lab-test-", dir=base)).resolve()  # macOS: /var is a link
    folder.chmod(0o755)
    return folder


@cache
def template_folder() -> Path:
    """Return the folder of the cluster template that this process's regions share.

    Creating a template takes as long as starting a region.
    """
    return make_short_temp_folder()


def remove_template() -> None:
    """Delete the shared template, if there is one. Called at the end of a run."""
    if template_folder.cache_info().currsize:
        shutil.rmtree(template_folder())


@contextmanager
def start_local_region(runtime: str = "embedded", scale: float = 10.0) -> Iterator[LocalRegion]:
    """Run a region in a temporary home, and delete all its data afterwards."""
    folder = make_short_temp_folder()
    templates = template_folder() if runtime == "embedded" else None
    region = LocalRegion(folder / "home", runtime, scale, templates)
    try:
        region.start()
        yield region
    except BaseException:
        print(region.diagnostics())
        raise
    finally:
        try:
            client.stop_region(region.home)
        except client.RegionError:
            _kill_region(region)
            raise
        finally:
            shutil.rmtree(region.home.data, ignore_errors=True)
            shutil.rmtree(folder)


def _kill_region(region: LocalRegion) -> None:
    """Kill a region that doesn't stop, and its servers, so that they can't disturb the next region."""
    with suppress(psutil.Error):
        psutil.Process(region.info.pid).kill()
    runtime, _ = select_runtime(region.runtime, region.home.folder)
    for server in runtime.find_orphans(region.home.data, ()):
        server.kill()
    runtime.close()


@cache
def rds_error_statuses() -> dict[str, int]:
    """Return the HTTP status for each of RDS's error codes."""
    shapes = service_model("rds").error_shapes
    modeled = {error_code(shape): shape.metadata["error"]["httpStatusCode"] for shape in shapes}
    return {
        **modeled,
        "InvalidParameterValue": 400,
        "InvalidParameterCombination": 400,
        "NotImplemented": 501,
    }


def expect_aws_error(call: Callable[..., Any], code: str, **params: Any) -> str:
    """Assert that `call` fails with `code` and that code's HTTP status. Return the error message."""
    with pytest.raises(ClientError) as caught:
        call(**params)
    response = caught.value.response
    assert response["Error"]["Code"] == code, response
    assert rds_error_statuses().get(code) in (None, response["ResponseMetadata"]["HTTPStatusCode"]), response
    return str(response["Error"]["Message"])
