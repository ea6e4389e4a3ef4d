"""A check's read-only view of the region: API resources, events, the router's connection log, and SQL.

To see what a learner's client would see, a check connects as a client (`query`). All other queries run as the
region's administrator, so they don't depend on the learner's passwords and grants.
"""

import functools
import json
import re
import urllib.error
import urllib.parse
import urllib.request
from collections.abc import Callable
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import botocore.session
import psycopg
from botocore.exceptions import BotoCoreError, ClientError, ParamValidationError
lazy import pymysql

from aurora_lab.common.home import TOKEN_HEADER, Home, RegionInfo
from aurora_lab.common.json_text import parse_json_object
from aurora_lab.common.loopback_http import LOOPBACK
from aurora_lab.common.type_aliases import Document
from aurora_lab.course.display.rows import Row
from aurora_lab.emulator.client.boto_client import create_region_client
from aurora_lab.emulator.client.client import RegionError
from aurora_lab.emulator.client.metering import (
    CloudWatchMetrics,
    MeteredUsage,
    UnknownClusterError,
    measure_cluster_usage,
)
from aurora_lab.emulator.endpoints.names import EndpointKind, dsql_endpoint, parse_host_name

REQUEST_TIMEOUT_SECONDS = 20.0
"""The timeout for one request to the region, which usually takes milliseconds, or seconds on a busy machine."""
LAZY_SERVICE_TIMEOUT_SECONDS = 60.0
LAZY_SERVICES = ("cloudwatch", "ec2", "kms")
"""The region loads these on first use."""
DNS_TTL_SECONDS = 5.0
"""The TTL in AWS's zones (FACTS 3.16). The lab clock makes it shorter."""
_INVALID_NAME_CODES = ("InvalidParameterValue", "ValidationError", "ValidationException")
ER_ACCESS_DENIED_ERROR = 1045
"""MySQL's error number for a wrong password."""
EVENT_RETENTION_MINUTES = 20160
"""The event log covers 14 days, but DescribeEvents returns only one hour by default."""


class RegionGoneError(Exception):
    """The region doesn't respond. Unless the check catches this, the answer is not graded."""


class SqlError(Exception):
    """The database refused a check's query. Unless the check catches this, the answer fails."""

    def __init__(self, sqlstate: str, message: str) -> None:
        super().__init__(message)
        self.sqlstate = sqlstate
        """Such as `42P01` (undefined table). Empty if no server answered."""


@dataclass(frozen=True, slots=True)
class Login:
    """The login of a learner's client, for `region.query`."""

    user: str
    password: str
    database: str


@dataclass(frozen=True, slots=True)
class Connection:
    """A client's connection, as recorded in the router's connection log."""

    at: datetime
    """When it was opened."""
    instance: str
    """The instance that the host name resolved to at that time."""


class RegionView:
    """A read-only view of the region. Resources are dictionaries, as boto3 returns them.

    A missing resource is None, as in `cluster("typo")` or `parameters("typo")`. Methods that search, such as
    `instances`, `endpoints` and `events`, return what matches, which may be nothing. A query that can't run raises
    `SqlError`, also if its instance is missing. `RegionGoneError` means that the region itself doesn't answer.
    """

    def __init__(self, info: RegionInfo, ca_file: Path) -> None:
        self.info = info
        self._ca_file = ca_file
        self._client = functools.cache(self._create_client)
        # The lesson that is being checked, if the region records which resources are that lesson's.
        self.lesson = ""

    @classmethod
    def from_home(cls, home: Home) -> RegionView:
        """Return a view of the region that runs in this home, for use outside a check. Raises RegionGoneError."""
        info = home.info()
        if info is None:
            raise RegionGoneError("No region is running. Start it with `aurora-lab start` in a terminal.")
        return cls(info, home.ca_file)

    def in_region(self, region: str) -> RegionView:
        """Return a view of another AWS Region of the same lab, such as `eu-west-1`."""
        return RegionView(replace(self.info, region=region), self._ca_file)

    # AWS APIs

    def _create_client(self, service: str) -> Any:
        return create_region_client(
            self.info,
            service,
            botocore_session(),
            connect_timeout=REQUEST_TIMEOUT_SECONDS,
            read_timeout=LAZY_SERVICE_TIMEOUT_SECONDS
            if service in LAZY_SERVICES
            else REQUEST_TIMEOUT_SECONDS,
            retries={"total_max_attempts": 1},
        )

    def cluster(self, identifier: str) -> Document | None:
        """Return the DB cluster from DescribeDBClusters, or None."""
        return _first(self._describe_all("describe_db_clusters", DBClusterIdentifier=identifier))

    def find_renamed_cluster(self, identifier: str) -> str | None:
        """Return the current identifier of the cluster that was renamed from `identifier`, or None.

        Only the lesson's own count: users rename theirs to free the name.
        """
        for cluster in self._describe_all("describe_db_clusters"):
            name = cluster["DBClusterIdentifier"]
            renamed = f"Renamed cluster from {identifier} to {name}."
            if any(event["Message"] == renamed for event in self.events(name)) and self._is_lessons(name):
                return str(name)
        return None

    def _is_lessons(self, cluster: str) -> bool:
        return not self.lesson or any(
            (item["id"], item["owner"]) == (cluster, self.lesson)
            for item in self._call_lab_api("live")["clusters"]
        )

    def global_cluster(self, identifier: str) -> Document | None:
        """Return the global database from DescribeGlobalClusters, or None."""
        return _first(self._describe_all("describe_global_clusters", GlobalClusterIdentifier=identifier))

    def instance(self, identifier: str) -> Document | None:
        """Return the DB instance from DescribeDBInstances, or None."""
        return _first(self._describe_all("describe_db_instances", DBInstanceIdentifier=identifier))

    def instances(self, cluster: str) -> dict[str, Document]:
        """Return the cluster's DB instances by identifier."""
        instances = self._describe_all("describe_db_instances")
        return {
            item["DBInstanceIdentifier"]: item
            for item in instances
            if item.get("DBClusterIdentifier") == cluster
        }

    def endpoints(self, cluster: str) -> list[Document]:
        """Return the cluster's endpoints from DescribeDBClusterEndpoints, including custom ones."""
        return [
            item
            for item in self._describe_all("describe_db_cluster_endpoints")
            if item["DBClusterIdentifier"] == cluster
        ]

    def engine_versions(self, engine: str) -> set[str]:
        """Return the versions of an engine that the region offers."""
        versions = self._describe_all("describe_db_engine_versions", Engine=engine)
        return {str(item["EngineVersion"]) for item in versions}

    def events(self, identifier: str, source_type: str = "db-cluster") -> list[Document]:
        """Return the events of one source, oldest first. The source may have been deleted."""
        return self._describe_all(
            "describe_events",
            SourceIdentifier=identifier,
            SourceType=source_type,
            Duration=EVENT_RETENTION_MINUTES,
        )

    def logs(self, instance: str, count: int) -> list[str] | None:
        """Return the tails of an instance's `count` newest server log files, newest first, or None."""
        if not self.instance(instance):
            return None
        files = self._describe_all("describe_db_log_files", DBInstanceIdentifier=instance)
        files.sort(key=lambda file: -file["LastWritten"])
        download = functools.partial(
            self._client("rds").download_db_log_file_portion, DBInstanceIdentifier=instance
        )
        portions = [
            _request(functools.partial(download, LogFileName=file["LogFileName"])) for file in files[:count]
        ]
        return [portion["LogFileData"] for portion in portions if portion]

    def snapshots(self) -> dict[str, Document]:
        """Return the manual cluster snapshots by identifier, including those of deleted clusters."""
        snapshots = self._describe_all("describe_db_cluster_snapshots", SnapshotType="manual")
        return {item["DBClusterSnapshotIdentifier"]: item for item in snapshots}

    def backtracks(self, cluster: str) -> list[Document] | None:
        """Return the backtracks of an Aurora MySQL cluster, newest first, or None."""
        return _find_all(self._client("rds"), "describe_db_cluster_backtracks", DBClusterIdentifier=cluster)

    def parameters(self, group: str) -> dict[str, str] | None:
        """Return the values that were set in a DB cluster parameter group, or None if there is no such group."""
        parameters = _find_all(
            self._client("rds"),
            "describe_db_cluster_parameters",
            DBClusterParameterGroupName=group,
            Source="user",
        )
        if parameters is None:
            return None
        return {item["ParameterName"]: item.get("ParameterValue", "") for item in parameters}

    def branches(self, cluster: str) -> dict[str, Document] | None:
        """Return the cluster's branches from DescribeBranches, by name, or None."""
        branches = _find_all(self._client("rds"), "describe_branches", DBClusterIdentifier=cluster)
        return None if branches is None else {item["BranchName"]: item for item in branches}

    def blue_green_deployments(self) -> list[Document]:
        """Return all deployments from DescribeBlueGreenDeployments."""
        return self._describe_all("describe_blue_green_deployments")

    def subnet_group(self, name: str) -> Document | None:
        """Return the DB subnet group from DescribeDBSubnetGroups, or None."""
        return _first(self._describe_all("describe_db_subnet_groups", DBSubnetGroupName=name))

    def security_groups(self, name: str) -> list[Document]:
        """Return the security groups with this name from DescribeSecurityGroups. Each VPC can have one."""
        return self._find_security_groups("group-name", [name])

    def security_groups_by_id(self, ids: list[str]) -> list[Document]:
        """Return those of these security groups that exist, from DescribeSecurityGroups."""
        return self._find_security_groups("group-id", ids) if ids else []

    def _find_security_groups(self, field: str, values: list[str]) -> list[Document]:
        return _paginate(
            self._client("ec2"), "describe_security_groups", Filters=[{"Name": field, "Values": values}]
        )

    def alarm(self, name: str) -> Document | None:
        """Return the metric alarm from CloudWatch's DescribeAlarms, or None."""
        return _first(_paginate(self._client("cloudwatch"), "describe_alarms", AlarmNames=[name]))

    def event_subscriptions(self) -> list[Document]:
        """Return all subscriptions from DescribeEventSubscriptions."""
        return self._describe_all("describe_event_subscriptions")

    def key_state(self, key: str) -> str | None:
        """Return the state of a KMS key, such as `Enabled` or `Disabled`, or None for an unknown key."""
        return _request(lambda: str(self._client("kms").describe_key(KeyId=key)["KeyMetadata"]["KeyState"]))

    def scalable_target(self, cluster: str) -> Document | None:
        """Return the scalable target for the cluster's readers from DescribeScalableTargets, or None."""
        targets = self._describe_scaling("describe_scalable_targets", ResourceIds=[f"cluster:{cluster}"])
        return _first(targets)

    def scaling_policies(self, cluster: str) -> dict[str, Document]:
        """Return the scaling policies for the cluster's readers, by name."""
        policies = self._describe_scaling("describe_scaling_policies", ResourceId=f"cluster:{cluster}")
        return {item["PolicyName"]: item for item in policies}

    def scaling_activities(self, cluster: str) -> list[Document]:
        """Return the scaling activities for the cluster's readers, newest first."""
        return self._describe_scaling("describe_scaling_activities", ResourceId=f"cluster:{cluster}")

    def cooldowns(self, cluster: str) -> dict[str, float]:
        """Return, by ActivityId, the ScaleOutCooldown in seconds that was in effect when each scale-out began."""
        return self._call_lab_api("cooldowns", cluster=cluster)

    def dsql_clusters(self) -> dict[str, Document]:
        """Return the GetCluster response of each DSQL cluster, by identifier."""
        return {
            item["identifier"]: cluster
            for item in _paginate(self._client("dsql"), "list_clusters")
            if (
                cluster := _request(
                    functools.partial(self._client("dsql").get_cluster, identifier=item["identifier"])
                )
            )
        }

    def _describe_scaling(self, action: str, **parameters: Any) -> list[Document]:
        return _paginate(
            self._client("application-autoscaling"), action, ServiceNamespace="rds", **parameters
        )

    def _describe_all(self, action: str, **parameters: Any) -> list[Document]:
        return _paginate(self._client("rds"), action, **parameters)

    # SQL

    def sql(self, instance: str, query: str, *parameters: Any, database: str = "postgres") -> list[Row]:
        """Run a query on one instance as the region's administrator, in a read-only transaction.

        Raises SqlError.
        """
        body = {"instance": instance, "database": database, "sql": query, "parameters": list(parameters)}
        response = self._call_lab_api("sql", body)
        return [tuple(row) for row in response["rows"]]

    def mysql(self, instance: str, query: str, *parameters: Any) -> list[Row]:
        """Like `sql`, for Aurora MySQL. Table names must include their database. Raises SqlError."""
        response = self._call_lab_api(
            "mysql-sql", {"instance": instance, "sql": query, "parameters": list(parameters)}
        )
        return [tuple(row) for row in response["rows"]]

    def query(self, host: str, query: str, login: Login) -> list[Row]:
        """Run a query as a client would, on a new connection to an endpoint with sslmode=verify-full.

        Raises SqlError.
        """
        try:
            with psycopg.connect(
                host=host,
                hostaddr=self.info.address,
                port=self._endpoint_port(host),
                user=login.user,
                password=login.password,
                dbname=login.database,
                sslmode="verify-full",
                sslrootcert=str(self._ca_file),
                connect_timeout=int(REQUEST_TIMEOUT_SECONDS),
                application_name="aurora-lab check",
            ) as connection:
                return connection.execute(query.encode()).fetchall()
        except psycopg.Error as error:
            raise SqlError(error.sqlstate or "", str(error).strip().splitlines()[0]) from error

    def token_login(self, host: str, user: str = "postgres", database: str = "postgres") -> Login:
        """Return a login for `query` with a new IAM auth token. The defaults are those of express configuration."""
        return Login(
            user, self._client("rds").generate_db_auth_token(host, self._endpoint_port(host), user), database
        )

    def can_log_in_to_mysql(self, host: str, login: Login) -> bool | None:
        """Return whether an Aurora MySQL endpoint accepts the login, or None. Raise SqlError for any other failure."""
        if (listener := self._call_lab_api("names")["doors"].get(host)) is None:
            return None
        address, port = listener
        try:
            pymysql.connect(
                host=address,
                port=port,
                user=login.user,
                password=login.password,
                ssl_ca=str(self._ca_file),
                connect_timeout=int(REQUEST_TIMEOUT_SECONDS),
            ).close()
        except pymysql.Error as error:
            if error.args[0] == ER_ACCESS_DENIED_ERROR:
                return False
            raise SqlError("", str(error.args[-1])) from error
        return True

    def _endpoint_port(self, host: str) -> int:
        """Return the port of an endpoint, which a learner may have changed."""
        parsed = parse_host_name(host)
        if parsed is None or parsed.region != self.info.region:
            return self.info.port
        if parsed.kind is EndpointKind.INSTANCE:
            instance = self.instance(parsed.name)
            return (
                int(instance["Endpoint"]["Port"]) if instance and "Endpoint" in instance else self.info.port
            )
        cluster: str | None = parsed.name
        if parsed.kind is EndpointKind.CUSTOM:
            endpoints = self._describe_all("describe_db_cluster_endpoints")
            cluster = next(
                (item["DBClusterIdentifier"] for item in endpoints if item.get("Endpoint") == host), None
            )
        document = self.cluster(cluster) if cluster else None
        return int(document["Port"]) if document else self.info.port

    def query_dsql(self, identifier: str, query: str) -> list[Row]:
        """Run a query on a new connection to a DSQL cluster, as the user `admin`. Raises SqlError."""
        host = dsql_endpoint(identifier, self.info.region)
        token = self._client("dsql").generate_db_connect_admin_auth_token(host, self.info.region)
        return self.query(host, query, Login("admin", token, "postgres"))

    # The lab's API (/_lab/)

    def status(self) -> Document:
        """Return the region's full status, as `aurora-lab status --json` prints it."""
        return self._call_lab_api("status")

    def dsql_transactions(self, identifier: str) -> list[Document] | None:
        """Return a DSQL cluster's most recent transactions, oldest first, or None. Single reads are omitted.

        Each has "began" and "ended" (ISO 8601), "outcome" ("committed", "rolled back", "OC000" or "OC001"), "rows"
        (the number changed), "locked" (whether it used FOR UPDATE) and "block" (whether it used BEGIN … COMMIT).
        """
        if identifier not in self.dsql_clusters():
            return None
        return list(self._call_lab_api("dsql", cluster=identifier)["transactions"])

    def has_master_password(self, cluster: str, password: str) -> bool | None:
        """Return whether this is the cluster's master password, or None. Unlike a login, it needs no instance."""
        if not self.cluster(cluster):
            return None
        return bool(
            self._call_lab_api("master-password", {"cluster": cluster, "password": password})["matches"]
        )

    def problems(self, *, ignore_lost_quorum: bool = False) -> list[str]:
        """Return a message, with a remedy, for each problem that keeps clusters or instances from running."""
        return list(self._call_lab_api("problems")["besides_quorum" if ignore_lost_quorum else "problems"])

    def security_group_problems(self) -> list[str]:
        """Return a message, with a remedy, for each case of a security group blocking connections to instances."""
        return list(self._call_lab_api("closed")["closed"])

    def resources_in_transition(self) -> list[str]:
        """Return the identifiers of clusters and instances with a status such as `creating` or `failing-over`."""
        clusters = self._describe_all("describe_db_clusters")
        instances = self._describe_all("describe_db_instances")
        statuses = [(item["DBClusterIdentifier"], item["Status"]) for item in clusters]
        statuses += [(item["DBInstanceIdentifier"], item["DBInstanceStatus"]) for item in instances]
        return [name for name, status in statuses if status.endswith("ing") or status == "failing-over"]

    def connections(self, host: str) -> list[Connection]:
        """Return the connections to this host name, oldest first, each with the instance that it reached."""
        response = self._call_lab_api("connections", host=host)
        return [
            Connection(datetime.fromisoformat(item["at"]), item["instance"])
            for item in response["connections"]
        ]

    def cloudwatch_requests(self) -> list[datetime]:
        """Return the times of the latest requests to CloudWatch since the region started."""
        return list(map(datetime.fromisoformat, self._call_lab_api("cloudwatch-requests")["times"]))

    def dns_ttl(self) -> float:
        """Return the TTL of DNS answers in real seconds."""
        return DNS_TTL_SECONDS / float(self._call_lab_api("clock")["scale"])

    def metered_usage(self, cluster: str) -> MeteredUsage | None:
        """Return the cluster's billable usage so far, or None if no cluster ever had this name."""
        try:
            source = CloudWatchMetrics(self._client("cloudwatch"))
            return measure_cluster_usage(self._call_lab_api("ledger"), source, cluster)
        except UnknownClusterError:
            return None
        except RegionError as error:
            raise RegionGoneError(str(error)) from error

    def metric(self, cluster: str, name: str, since: datetime) -> list[tuple[datetime, float]]:
        """Return the CloudWatch data points of a cluster's metric since a given time, oldest first."""
        source = CloudWatchMetrics(self._client("cloudwatch"))
        try:
            return list(source.fetch_series(name, "DBClusterIdentifier", cluster, since, datetime.now(UTC)))
        except RegionError as error:
            raise RegionGoneError(str(error)) from error

    def capacity(self, cluster: str) -> list[Document] | None:
        """Return the capacity history of each current or former serverless instance of a cluster, or None.

        Each item has "instance" and "points". A point has its time (seconds since the epoch), "acus" and the lab
        clock's "scale", and applies until the next point.
        """
        if not self.cluster(cluster):
            return None
        return list(self._call_lab_api("capacity", cluster=cluster)["instances"])

    def _call_lab_api(self, path: str, body: Document | None = None, **query: str) -> Document:
        query["region"] = self.info.region
        request = urllib.request.Request(
            f"{self.info.url}/_lab/{path}?{urllib.parse.urlencode(query)}",
            data=None if body is None else json.dumps(body).encode(),
            headers={TOKEN_HEADER: self.info.token, "Content-Type": "application/json"},
        )
        try:
            with LOOPBACK.open(request, timeout=REQUEST_TIMEOUT_SECONDS) as response:
                return dict(json.load(response))
        except urllib.error.HTTPError as error:
            with error:
                message = str(parse_json_object(error.read()).get("error", error))
            state = re.match(r"[0-9A-Z]{5}(?= )", message)
            raise SqlError(state[0] if state else "", message) from error
        except OSError as error:
            raise RegionGoneError(
                "The region does not answer. Start it again with `aurora-lab start` in a terminal."
            ) from error


@functools.cache
def botocore_session() -> Any:
    """Return a shared session. It is cached, because loading the API model takes longer than running a check."""
    return botocore.session.Session()


def _paginate(client: Any, action: str, **parameters: Any) -> list[Document]:
    """Return the items of all pages, or none if the resource that the parameters name doesn't exist."""
    return _find_all(client, action, **parameters) or []


def _find_all(client: Any, action: str, **parameters: Any) -> list[Document] | None:
    return _request(lambda: list(client.get_paginator(action).paginate(**parameters).result_key_iters()[0]))


def _request[T](send: Callable[[], T]) -> T | None:
    """Return the response, or None if the resource doesn't exist or can't have that name."""
    try:
        return send()
    except ParamValidationError:
        return None
    except ClientError as error:
        code = error.response["Error"]["Code"]
        if "NotFound" in code or code in _INVALID_NAME_CODES:
            return None
        raise RegionGoneError(f"The region refused {error.operation_name}: {error}.") from error
    except BotoCoreError as error:
        raise RegionGoneError(
            "The region does not answer. Start it again with `aurora-lab start` in a terminal; "
            "your clusters and their data are kept."
        ) from error


def _first(items: list[Document]) -> Document | None:
    return items[0] if items else None
