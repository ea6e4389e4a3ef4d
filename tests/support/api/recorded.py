"""Replays tables of behavior that AWS recorded on real accounts.

The facts come from aws/aws-emulator-evaluation-suite (CC0), at its commits 4df2823b and abd08117. A case starts with
the names of its sources: FOLDER/NAME is the suite's behavioral/FOLDER/check_NAME.py. Where a source uses a MySQL
feature that the lab has only for PostgreSQL, the case uses PostgreSQL. A race is replayed as calls in a row.

A mark after the names says how one line differs: [wording] of an error, [differs] in outcome, code or state, or [lacks]
a feature, and says so. A difference that can't be replayed has no lines. Each indented line is a call, which is
followed by a wait until no status is transitional:

    [service[@Region]:]Action [identifier] [parameters as YAML]
    sql|batch parameters | statement        ExecuteStatement or BatchExecuteStatement
    ... => JMESPath = YAML                  what the response has, without its outer member
    ... => $name = JMESPath                 saves a value
    ... !! Code[: message]                  the error; * stands for any text
    N times ...                             repeats the call, with # for its number
    hold                                    from here on, no status changes by itself
"""

import json
import re
from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from functools import cache
from pathlib import Path
from string import Template
from typing import Any

import jmespath
import yaml
from botocore import xform_name
from botocore.exceptions import ClientError

from aurora_lab.common.timeouts import wait_until

TABLES = Path(__file__).parents[2] / "emulator/controlplane/recorded"
ACCOUNT = "123456789012"
LOGIN = "MasterUsername: teacher, MasterUserPassword: correct-horse-9"
CONSTANTS = {
    "account": ACCOUNT,
    "accounts21": json.dumps([str(100_000_000_000 + number) for number in range(21)]),
    "arn": f"arn:aws:rds:us-west-2:{ACCOUNT}",
    "role": f"arn:aws:iam::{ACCOUNT}:role/database",
    "mysql": "Engine: aurora-mysql",
    "mysql_family": "DBParameterGroupFamily: aurora-mysql8.0",
    "member": "DBClusterIdentifier: c, Engine: aurora-postgresql, DBInstanceClass: db.t3.medium, "
    "AllocatedStorage: null, MasterUsername: null, MasterUserPassword: null",
    "serverless": "ServerlessV2ScalingConfiguration: {MinCapacity: 0.5, MaxCapacity: 2}",
    "copy_to_h": "TargetDBParameterGroupIdentifier: h, TargetDBParameterGroupDescription: d",
    "x129": "x" * 129,
    "padding": "x" * 70_000,
    "terminated": "TransactionNotFoundException: INVALID_ARGUMENT: Transaction error: one previous call resulted in a "
    "termination of your transaction",
    "skip": "SkipFinalSnapshot: true",
    "v_1_2": "parameterSets: [[{name: v, value: {longValue: 1}}], [{name: v, value: {longValue: 2}}]]",
}
DEFAULTS = {
    "CreateDBCluster": f"Engine: aurora-postgresql, {LOGIN}",
    "CreateDBInstance": f"Engine: postgres, DBInstanceClass: db.t3.micro, AllocatedStorage: 20, {LOGIN}",
    "CreateDBClusterEndpoint": "DBClusterIdentifier: c",
    "CreateDBClusterSnapshot": "DBClusterIdentifier: c",
    "CreateDBSnapshot": "DBInstanceIdentifier: i",
    "CreateDBClusterParameterGroup": "DBParameterGroupFamily: aurora-postgresql17, Description: d",
    "CreateDBParameterGroup": "DBParameterGroupFamily: postgres17, Description: d",
    "CreateDBSubnetGroup": "DBSubnetGroupDescription: d, SubnetIds: [$subnet_a, $subnet_b]",
    "CreateDBProxy": "EngineFamily: POSTGRESQL, RoleArn: $role, VpcSubnetIds: [$subnet_a, $subnet_b], "
    "Auth: [{AuthScheme: SECRETS, SecretArn: $secret, IAMAuth: DISABLED}]",
    "CreateDBProxyEndpoint": "DBProxyName: p, VpcSubnetIds: [$subnet_a, $subnet_b]",
    "CreateEventSubscription": "SnsTopicArn: $topic",
}
"""The parameters that a call has unless its line gives others. `null` removes one."""
IDENTIFIERS = (
    "DBClusterEndpointIdentifier DBClusterSnapshotIdentifier DBSnapshotIdentifier DBProxyEndpointName DBProxyName "
    "SubscriptionName BlueGreenDeploymentIdentifier GlobalClusterIdentifier DBInstanceIdentifier DBClusterIdentifier "
    "DBClusterParameterGroupName DBParameterGroupName DBSubnetGroupName ResourceName"
)
"""A line's identifier is the one that the action is named after, or else the first that it has."""
STATUSES = {
    "describe_db_clusters": "DBClusters[].Status",
    "describe_db_instances": "DBInstances[].DBInstanceStatus",
    "describe_db_cluster_snapshots": "DBClusterSnapshots[].Status",
    "describe_db_snapshots": "DBSnapshots[].Status",
    "describe_db_proxies": "DBProxies[].Status",
}
SQL_ACTIONS = {"sql": "rds-data:ExecuteStatement", "batch": "rds-data:BatchExecuteStatement"}
LINE = re.compile(r"(\S+)(?: ([\w.:-]*[\w.-])(?= |$))?(.*?)(?: (=>|!!) (.*))?")
NAMES_THE_LAB = re.compile("this local (Aurora )?region", re.IGNORECASE)


@dataclass
class Case:
    sources: list[str]
    mark: str
    lines: list[str] = field(default_factory=list)


def read_cases(*tables: str) -> list[Case]:
    cases: list[Case] = []
    for table in tables:
        for line in (TABLES / f"{table}.txt").read_text(encoding="utf-8").splitlines():
            if repeated := re.fullmatch(r" +(\d+) times (.*)", line):
                cases[-1].lines += [repeated[2].replace("#", str(n)) for n in range(int(repeated[1]))]
            elif line.startswith(" "):
                cases[-1].lines.append(line.strip())
            elif line and not line.startswith("#"):
                sources, _, mark = line.partition(" [")
                cases.append(Case(sources.split(), mark.removesuffix("]") or "agrees"))
    return cases


class Replay:
    """Runs a case's lines. It goes on after a difference, so that wording can't hide another one."""

    def __init__(
        self, create_client: Callable[..., Any], hold: Callable[[], None] | None = None, **values: str
    ) -> None:
        self.client = cache(create_client)
        self.values = {**CONSTANTS, **values}
        self.differences: list[tuple[str, str]] = []
        self._hold = hold
        self._is_held = False
        self._seconds = 10.0 if hold else 120.0

    def check(self, case: Case) -> None:
        for line in case.lines:
            self.run(line)
        assert [kind for kind, _ in self.differences] == [case.mark] * (case.mark != "agrees"), "\n".join(
            f"({kind}) {text}" for kind, text in self.differences
        )

    def run(self, line: str) -> None:
        if line == "hold":
            self._hold()
            self._is_held = True
            return
        action, identifier, text, operator, expected = LINE.fullmatch(
            re.sub(r"(?<!=> )\$\{?(\w+)\}?", lambda match: self._value(match[1]), line)
        ).groups()
        found: list[tuple[str, str] | None] = []

        def attempt() -> bool:
            found.append(self._compare(action, identifier, text, operator, expected))
            return found[-1] is None or operator != "=>" or not re.search("Describe|Get", action)

        wait_until(attempt, self._seconds / 4, 0.1)
        if found[-1]:
            self.differences.append((found[-1][0], f"{line}\n    the lab: {found[-1][1]}"))
        if not self._is_held and not re.match("Describe|List|sql|batch|.*:", action):
            assert wait_until(self._is_settled, self._seconds, 0.02), (
                f"a status stays transitional after {line}"
            )

    def _compare(self, action, identifier, text, operator, expected) -> tuple[str, str] | None:
        try:
            response = self._call(action, identifier, text.strip())
        except ClientError as error:
            code, message = error.response["Error"]["Code"], error.response["Error"].get("Message", "")
            wanted_code, _, wanted = (expected if operator == "!!" else "").partition(": ")
            if code != wanted_code:
                return "lacks" if NAMES_THE_LAB.search(message) else "differs", f"{code}: {message}"
            pattern = re.escape(wanted or "*").replace(r"\*", ".*")
            return None if re.fullmatch(pattern, message, re.DOTALL) else ("wording", message)
        if operator != "=>":
            return ("differs", "accepts it") if operator else None
        left, _, right = expected.partition(" = ")
        value = jmespath.search(right if left.startswith("$") else left, response)
        if left.startswith("$"):
            self.values[left[1:]] = json.dumps(value) if isinstance(value, list | dict) else str(value)
            return ("differs", "has no such value") if value is None else None
        return None if value == yaml.safe_load(right) else ("differs", repr(value))

    def _call(self, action: str, identifier: str | None, text: str) -> Any:
        text, _, statement = text.partition(" | ") if action in SQL_ACTIONS else (text, "", "")
        service, _, action = SQL_ACTIONS.get(action, action).rpartition(":")
        client = self.client(*(service or "rds").split("@"))
        defaults = Template(DEFAULTS.get(action, ""))
        defaults = defaults.substitute({name: self._value(name) for name in defaults.get_identifiers()})
        params = yaml.safe_load(f"{{{defaults}}}") | yaml.safe_load(f"{{{text}}}")
        params = {name: value for name, value in params.items() if value is not None}
        if statement:
            params["sql"] = statement
        if identifier:
            members = client.meta.service_model.operation_model(action).input_shape.members
            names = [name for name in IDENTIFIERS.split() if name in members]
            own = [name for name in names if re.sub("(Identifier|Name)$", "", name) in action]
            params[(own or names)[0]] = identifier
        method = xform_name(action)
        pages = [getattr(client, method)(**params)]
        while (
            action.startswith("Describe")
            and "MaxRecords" not in params
            and (marker := jmespath.search("Marker || EngineDefaults.Marker", pages[-1]))
        ):
            pages.append(getattr(client, method)(**params, Marker=marker))
        members = {
            name: value for name, value in pages[0].items() if name not in ("ResponseMetadata", "Marker")
        }
        result = next(iter(members.values())) if len(members) == 1 else members
        if len(pages) > 1:
            path = "EngineDefaults.Parameters" if "EngineDefaults" in members else next(iter(members))
            jmespath.search(path, pages[0]).extend(jmespath.search(f"[1:].{path}[]", pages))
        is_listed = identifier and action.startswith("Describe") and isinstance(result, list)
        return result[0] if is_listed and result else result

    def _is_settled(self) -> bool:
        rds = self.client("rds")
        # A snapshot may begin and end between two of these calls, and leave its database backing up.
        calls = [*STATUSES, "describe_db_clusters", "describe_db_instances"]
        statuses = (jmespath.search(STATUSES[name], getattr(rds, name)()) for name in calls)
        return all(set(found) <= {"available", "stopped"} for found in statuses)

    def _value(self, name: str) -> str:
        """Return a variable's value. A resource of another service is created when it is first used."""
        if name in (hours := {"earlier": -1, "now": 0, "later": 1}):
            return json.dumps((datetime.now(UTC) + timedelta(hours=hours[name])).isoformat())
        if name == "in_tx":
            return f"transactionId: '{self._value('tx')}'"
        if name not in self.values:
            self.values[name] = self._create(name)
        return self.values[name]

    def _create(self, name: str) -> str:
        if name == "topic":
            return self.client("sns").create_topic(Name="topic")["TopicArn"]
        if name.startswith("secret"):
            login = json.dumps({"username": "teacher", "password": "correct-horse-9"})
            return self.client("secretsmanager").create_secret(Name=f"{name}-{id(self)}", SecretString=login)[
                "ARN"
            ]
        if name == "foreign_subnet":
            vpc = self.client("ec2").create_vpc(CidrBlock="10.9.0.0/16")["Vpc"]["VpcId"]
            return self.client("ec2").create_subnet(VpcId=vpc, CidrBlock="10.9.0.0/24")["Subnet"]["SubnetId"]
        if name.startswith("subnet_"):
            filters = [{"Name": "availability-zone", "Values": [f"us-west-2{name[-1]}"]}]
            return self.client("ec2").describe_subnets(Filters=filters)["Subnets"][0]["SubnetId"]
        return "None"  # The line that should have saved it is reported.
