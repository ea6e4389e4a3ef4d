"""What a check can see of the region: the API's state, the event log, the router's journal, SQL on any instance.

Everything here reads. A check that wants to know what a learner's client would see connects as one (`ask`);
everything else is asked as the region's own administrator, so that it does not depend on the learner's
passwords and grants.
"""

from __future__ import annotations

import functools
import json
import re
import urllib.error
import urllib.parse
import urllib.request
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from functools import cached_property
from pathlib import Path
from typing import Any

import botocore.session
import psycopg
from botocore.config import Config
from botocore.exceptions import BotoCoreError, ClientError

from aurora_lab.emulator.client.client import RegionError
from aurora_lab.emulator.client.metering import (
    CloudWatchMetrics,
    MeteredUsage,
    UnknownClusterError,
    measure_cluster_usage,
)
from aurora_lab.emulator.controlplane.home import DUMMY_KEY, DUMMY_SECRET, TOKEN_HEADER, Home, RegionInfo
from aurora_lab.emulator.endpoints.names import EndpointKind, dsql_endpoint, parse_host_name

Document = dict[str, Any]
Row = tuple[Any, ...]

SECONDS = 20.0
"""How long a check waits for one answer of the region, which takes milliseconds, and seconds on a busy machine."""
LOADING_SECONDS = 60.0
"""How long a check waits for CloudWatch or KMS, which the region loads when they are first used."""
DNS_TTL_SECONDS = 5.0
"""The TTL in AWS's zones (FACTS 3.16). The lab clock makes it shorter."""
_DIRECTLY = urllib.request.build_opener(urllib.request.ProxyHandler({}))
_NOT_THERE = ("DBClusterNotFound", "DBInstanceNotFound", "DBClusterEndpointNotFound", "GlobalClusterNotFound")
ACCESS_DENIED = 1045
"""MySQL's number for a wrong password."""
LOG_MINUTES = 20160
"""The event log goes back 14 days; DescribeEvents shows one hour unless told otherwise."""


class RegionGoneError(Exception):
    """The region does not answer; the message says what to do."""


class SqlError(Exception):
    """The database refused a check's query."""

    def __init__(self, sqlstate: str, message: str) -> None:
        super().__init__(message)
        self.sqlstate = sqlstate
        """As `42P01`: undefined table. Empty if no server answered."""


@dataclass(frozen=True, slots=True)
class Login:
    """The login of a learner's client."""

    user: str
    password: str
    database: str


@dataclass(frozen=True, slots=True)
class Connection:
    """One connection that a client made, as the router's journal has it."""

    at: datetime
    instance: str
    """Where the name led at that moment."""


class RegionView:
    """Reads the region of one home. Methods raise RegionGoneError if the region does not answer."""

    def __init__(self, info: RegionInfo, ca_file: Path) -> None:
        self.info = info
        self._ca_file = ca_file

    @classmethod
    def of(cls, home: Home) -> RegionView:
        """The region that runs on this home. Raises RegionGoneError."""
        info = home.info()
        if info is None:
            raise RegionGoneError("No region runs. Start it with `aurora-lab start` in a terminal.")
        return cls(info, home.ca_file)

    def there(self, region: str) -> RegionView:
        """Another Region of the same lab, as `eu-west-1`."""
        return RegionView(replace(self.info, region=region), self._ca_file)

    # The API.

    @cached_property
    def _rds(self) -> Any:
        return self._client("rds")

    @cached_property
    def _scaling(self) -> Any:
        return self._client("application-autoscaling")

    @cached_property
    def _dsql(self) -> Any:
        return self._client("dsql")

    def _client(self, service: str, seconds: float = SECONDS) -> Any:
        # botocore and not boto3, which takes half as long again to load: a learner waits for it.
        config = Config(
            connect_timeout=SECONDS, read_timeout=seconds, retries={"total_max_attempts": 1}, proxies={}
        )
        return session().create_client(
            service,
            region_name=self.info.region,
            endpoint_url=self.info.url,
            aws_access_key_id=DUMMY_KEY,
            aws_secret_access_key=DUMMY_SECRET,
            config=config,
        )

    def warm(self) -> None:
        """Read what a first question needs: it takes longer than the question."""
        self.cluster("none")

    def cluster(self, identifier: str) -> Document | None:
        """The DB cluster as DescribeDBClusters shows it, or None."""
        return self._one("describe_db_clusters", "DBClusters", DBClusterIdentifier=identifier)

    def new_name(self, identifier: str) -> str | None:
        """What the cluster is called now that was renamed from this identifier; None if there is none."""
        for cluster in self._all("describe_db_clusters", "DBClusters"):
            name = cluster["DBClusterIdentifier"]
            renamed = f"Renamed cluster from {identifier} to {name}."
            if any(event["Message"] == renamed for event in self.events(name)):
                return str(name)
        return None

    def global_cluster(self, identifier: str) -> Document | None:
        """The global database as DescribeGlobalClusters shows it, or None."""
        return self._one("describe_global_clusters", "GlobalClusters", GlobalClusterIdentifier=identifier)

    def instance(self, identifier: str) -> Document | None:
        """The DB instance as DescribeDBInstances shows it, or None."""
        return self._one("describe_db_instances", "DBInstances", DBInstanceIdentifier=identifier)

    def instances(self, cluster: str) -> dict[str, Document]:
        """The cluster's DB instances by identifier."""
        found = self._all("describe_db_instances", "DBInstances")
        return {
            item["DBInstanceIdentifier"]: item for item in found if item.get("DBClusterIdentifier") == cluster
        }

    def endpoints(self, cluster: str) -> list[Document]:
        """The cluster's endpoints, custom ones too, as DescribeDBClusterEndpoints shows them."""
        return [
            item
            for item in self._all("describe_db_cluster_endpoints", "DBClusterEndpoints")
            if item["DBClusterIdentifier"] == cluster
        ]

    def engine_versions(self, engine: str) -> set[str]:
        """The versions of an engine that the region offers."""
        found = self._all("describe_db_engine_versions", "DBEngineVersions", Engine=engine)
        return {str(item["EngineVersion"]) for item in found}

    def events(self, identifier: str, source_type: str = "db-cluster") -> list[Document]:
        """The events of one source, oldest first; deleted ones' too."""
        return self._all(
            "describe_events",
            "Events",
            SourceIdentifier=identifier,
            SourceType=source_type,
            Duration=LOG_MINUTES,
        )

    def logs(self, instance: str, count: int) -> list[str]:
        """The ends of an instance's newest log files, the newest first."""
        files = self._all("describe_db_log_files", "DescribeDBLogFiles", DBInstanceIdentifier=instance)
        files.sort(key=lambda file: -file["LastWritten"])
        download = functools.partial(self._rds.download_db_log_file_portion, DBInstanceIdentifier=instance)
        return [download(LogFileName=file["LogFileName"])["LogFileData"] for file in files[:count]]

    def snapshots(self) -> dict[str, Document]:
        """The manual snapshots of clusters by identifier, also those of deleted ones."""
        found = self._all("describe_db_cluster_snapshots", "DBClusterSnapshots", SnapshotType="manual")
        return {item["DBClusterSnapshotIdentifier"]: item for item in found}

    def backtracks(self, cluster: str) -> list[Document]:
        """The backtracks of an Aurora MySQL cluster, the newest first."""
        return self._all("describe_db_cluster_backtracks", "DBClusterBacktracks", DBClusterIdentifier=cluster)

    def parameters(self, group: str) -> dict[str, str]:
        """The values that were set in a DB cluster parameter group."""
        found = self._all(
            "describe_db_cluster_parameters", "Parameters", DBClusterParameterGroupName=group, Source="user"
        )
        return {item["ParameterName"]: item.get("ParameterValue", "") for item in found}

    def branches(self, cluster: str) -> dict[str, Document]:
        """The cluster's branches by name, as DescribeBranches shows them."""
        found = self._all("describe_branches", "Branches", DBClusterIdentifier=cluster)
        return {item["BranchName"]: item for item in found}

    def blue_green_deployments(self) -> list[Document]:
        """All blue/green deployments, as DescribeBlueGreenDeployments shows them."""
        return self._all("describe_blue_green_deployments", "BlueGreenDeployments")

    def key_state(self, key: str) -> str | None:
        """The state of a KMS key, as `Enabled` or `Disabled`; None if KMS does not know it."""
        try:
            found = self._client("kms", LOADING_SECONDS).describe_key(KeyId=key)
        except ClientError:
            return None
        return str(found["KeyMetadata"]["KeyState"])

    def scalable_target(self, cluster: str) -> Document | None:
        """The target of the cluster's readers as DescribeScalableTargets shows it, or None."""
        found = self._scaled(
            "describe_scalable_targets", "ScalableTargets", ResourceIds=[f"cluster:{cluster}"]
        )
        return found[0] if found else None

    def scaling_policies(self, cluster: str) -> dict[str, Document]:
        """The policies of the cluster's readers by name."""
        found = self._scaled("describe_scaling_policies", "ScalingPolicies", ResourceId=f"cluster:{cluster}")
        return {item["PolicyName"]: item for item in found}

    def scaling_activities(self, cluster: str) -> list[Document]:
        """The changes made to the cluster's readers, newest first."""
        return self._scaled(
            "describe_scaling_activities", "ScalingActivities", ResourceId=f"cluster:{cluster}"
        )

    def cooldowns(self, cluster: str) -> dict[str, float]:
        """The ScaleOutCooldown, in seconds, that each scale-out of a policy met when it began, by its ActivityId."""
        return self._lab(f"cooldowns?cluster={urllib.parse.quote(cluster)}")

    def dsql_clusters(self) -> dict[str, Document]:
        """The DSQL clusters by identifier, each as GetCluster shows it."""
        found = self._pages(self._dsql, "list_clusters", "clusters")
        return {item["identifier"]: self._dsql.get_cluster(identifier=item["identifier"]) for item in found}

    def _scaled(self, action: str, key: str, **parameters: Any) -> list[Document]:
        return self._pages(self._scaling, action, key, ServiceNamespace="rds", **parameters)

    def _one(self, action: str, key: str, **parameters: Any) -> Document | None:
        found = self._all(action, key, **parameters)
        return found[0] if found else None

    def _all(self, action: str, key: str, **parameters: Any) -> list[Document]:
        return self._pages(self._rds, action, key, **parameters)

    def _pages(self, service: Any, action: str, key: str, **parameters: Any) -> list[Document]:
        try:
            pages = service.get_paginator(action).paginate(**parameters)
            return [item for page in pages for item in page[key]]
        except ClientError as error:
            if error.response["Error"]["Code"].startswith(_NOT_THERE):
                return []
            raise RegionGoneError(f"The region refused {action}: {error}.") from error
        except BotoCoreError as error:
            raise RegionGoneError(
                "The region does not answer. Start it again with `aurora-lab start` in a terminal; "
                "your clusters and their data are kept."
            ) from error

    # The databases.

    def sql(self, instance: str, query: str, *parameters: Any, database: str = "postgres") -> list[Row]:
        """Rows of a query on one instance, asked as the region's administrator in a read-only transaction.

        Raises SqlError.
        """
        body = {"instance": instance, "database": database, "sql": query, "parameters": list(parameters)}
        answer = self._lab("sql", body)
        return [tuple(row) for row in answer["rows"]]

    def mysql(self, instance: str, query: str, *parameters: Any) -> list[Row]:
        """As `sql`, on an instance of Aurora MySQL: the query names its tables' database. Raises SqlError."""
        answer = self._lab("mysql-sql", {"instance": instance, "sql": query, "parameters": list(parameters)})
        return [tuple(row) for row in answer["rows"]]

    def ask(self, host: str, query: str, login: Login) -> list[Row]:
        """Rows of a query by a new connection to an endpoint, as a client with full verification makes it.

        Raises SqlError.
        """
        try:
            with psycopg.connect(
                host=host,
                hostaddr=self.info.address,
                port=self._port(host),
                user=login.user,
                password=login.password,
                dbname=login.database,
                sslmode="verify-full",
                sslrootcert=str(self._ca_file),
                connect_timeout=int(SECONDS),
                application_name="aurora-lab check",
            ) as connection:
                return connection.execute(query.encode()).fetchall()
        except psycopg.Error as error:
            raise SqlError(error.sqlstate or "", str(error).strip().splitlines()[0]) from error

    def signs_in(self, host: str, login: Login) -> bool:
        """Whether an endpoint of Aurora MySQL takes this password. Raises SqlError if it doesn't get that far."""
        import pymysql  # noqa: PLC0415 - only who works with MySQL waits for it

        address, port = self._lab("names")["doors"][host]
        try:
            pymysql.connect(
                host=address,
                port=port,
                user=login.user,
                password=login.password,
                ssl_ca=str(self._ca_file),
                connect_timeout=int(SECONDS),
            ).close()
        except pymysql.Error as error:
            if error.args[0] == ACCESS_DENIED:
                return False
            raise SqlError("", str(error.args[-1])) from error
        return True

    def _port(self, host: str) -> int:
        """The port of an endpoint, which a learner may have changed."""
        named = parse_host_name(host)
        if named is None or named.region != self.info.region:
            return self.info.port
        if named.kind is EndpointKind.INSTANCE:
            instance = self.instance(named.name)
            return (
                int(instance["Endpoint"]["Port"]) if instance and "Endpoint" in instance else self.info.port
            )
        cluster: str | None = named.name
        if named.kind is EndpointKind.CUSTOM:
            found = self._all("describe_db_cluster_endpoints", "DBClusterEndpoints")
            cluster = next(
                (item["DBClusterIdentifier"] for item in found if item.get("Endpoint") == host), None
            )
        shown = self.cluster(cluster) if cluster else None
        return int(shown["Port"]) if shown else self.info.port

    def ask_dsql(self, identifier: str, query: str) -> list[Row]:
        """Rows of a query on a DSQL cluster, by a new connection of user `admin`. Raises SqlError."""
        host = dsql_endpoint(identifier, self.info.region)
        token = self._dsql.generate_db_connect_admin_auth_token(host, self.info.region)
        return self.ask(host, query, Login("admin", token, "postgres"))

    # The region's own interface.

    def status(self) -> Document:
        """All that the lab knows of the region, as `aurora-lab status --json` prints it."""
        return self._lab("status")

    def dsql_transactions(self, identifier: str) -> list[Document]:
        """How the newest transactions of a DSQL cluster ended, oldest first: `began` and `ended` (ISO 8601), `outcome`
        (`committed`, `rolled back`, `OC000`, `OC001`), `rows` changed, whether it `locked` rows (FOR UPDATE), and
        whether it was a `block` (BEGIN … COMMIT). Single reads are not in it.
        """
        found: list[Document] = self._lab(f"dsql?cluster={urllib.parse.quote(identifier)}")["transactions"]
        return found

    def problems(self) -> list[str]:
        """The causes that keep clusters and instances from running, a sentence each that says what to do."""
        return [str(cause) for cause in self._lab("problems")["problems"]]

    def closed(self) -> list[str]:
        """Why security groups keep programs from instances, a sentence each that says what to do."""
        return [str(cause) for cause in self._lab("closed")["closed"]]

    def changes(self) -> list[str]:
        """The clusters and instances that are in the middle of something: `creating`, `failing-over`, …"""
        clusters = self._all("describe_db_clusters", "DBClusters")
        instances = self._all("describe_db_instances", "DBInstances")
        found = [(item["DBClusterIdentifier"], item["Status"]) for item in clusters]
        found += [(item["DBInstanceIdentifier"], item["DBInstanceStatus"]) for item in instances]
        return [name for name, status in found if status.endswith("ing") or status == "failing-over"]

    def connections(self, host: str) -> list[Connection]:
        """The connections made to this host name, oldest first, and where the router led each."""
        answer = self._lab(f"connections?host={urllib.parse.quote(host)}")
        return [
            Connection(datetime.fromisoformat(item["at"]), item["instance"]) for item in answer["connections"]
        ]

    def dns_ttl(self) -> float:
        """How long an answer of DNS lives here, in real seconds (FACTS 3.16)."""
        return DNS_TTL_SECONDS / float(self._lab("clock")["scale"])

    def metered(self, cluster: str) -> MeteredUsage | None:
        """The cluster's billed usage until now; None if there never was a cluster of this name."""
        try:
            source = CloudWatchMetrics(self._client("cloudwatch", LOADING_SECONDS))
            return measure_cluster_usage(self._lab("ledger"), source, cluster)
        except UnknownClusterError:
            return None
        except RegionError as error:
            raise RegionGoneError(str(error)) from error

    def metric(self, cluster: str, name: str, since: datetime) -> list[tuple[datetime, float]]:
        """CloudWatch's values of a cluster's metric since a moment, oldest first."""
        source = CloudWatchMetrics(self._client("cloudwatch", LOADING_SECONDS))
        try:
            return list(source.fetch_series(name, "DBClusterIdentifier", cluster, since, datetime.now(UTC)))
        except RegionError as error:
            raise RegionGoneError(str(error)) from error

    def capacity(self, cluster: str) -> list[Document]:
        """The capacity over time of each serverless instance that a cluster has or had: `instance`, and `points` of
        when (seconds since the epoch), `acus` and the `scale` of the lab clock, each good until the next.
        """
        found: list[Document] = self._lab(f"capacity?cluster={urllib.parse.quote(cluster)}")["instances"]
        return found

    def _lab(self, path: str, body: Document | None = None) -> Document:
        sign = "&" if "?" in path else "?"
        request = urllib.request.Request(
            f"{self.info.url}/_lab/{path}{sign}region={self.info.region}",
            data=None if body is None else json.dumps(body).encode(),
            headers={TOKEN_HEADER: self.info.token, "Content-Type": "application/json"},
        )
        try:
            with _DIRECTLY.open(request, timeout=SECONDS) as response:
                return dict(json.load(response))
        except urllib.error.HTTPError as error:
            with error:
                sentence = str(_json(error.read()).get("error", error))
            state = re.match(r"[0-9A-Z]{5}(?= )", sentence)
            raise SqlError(state[0] if state else "", sentence) from error
        except OSError as error:
            raise RegionGoneError(
                "The region does not answer. Start it again with `aurora-lab start` in a terminal."
            ) from error


@functools.cache
def session() -> Any:
    """Kept, because it takes longer to read the API's model than to run a check."""
    return botocore.session.Session()


def _json(text: bytes) -> Document:
    try:
        found = json.loads(text)
    except ValueError:
        return {}
    return found if isinstance(found, dict) else {}
