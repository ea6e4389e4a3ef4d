"""A minimal region with a real store but no servers or controllers. It records the calls that actions make."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest

from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.engines.versions import VersionManager
from aurora_lab.emulator.controlplane.rds_api.provider import RdsProvider
from aurora_lab.emulator.controlplane.store import Document, Store
from support.api.operations import ValidatingClient

FAKES_FOLDER = Path(__file__).parent
# pg_settings of a real PostgreSQL 17.10, without the descriptions.
PG_SETTINGS: list[dict[str, Any]] = json.loads(
    (FAKES_FOLDER / "pg_settings_17.json").read_text(encoding="utf-8")
)
FAMILY = "aurora-postgresql17"
DEFAULT_GROUP = f"default.{FAMILY}"


@dataclass(eq=False)
class FakeCatalogue:
    """An engine version and its settings."""

    engine_version: str = "17.10"
    settings: list[dict[str, Any]] = field(default_factory=lambda: PG_SETTINGS)

    @property
    def major(self) -> str:
        return self.engine_version.partition(".")[0]


class FakeEngine:
    """An engine version without a runtime."""

    def __init__(self, catalogue: FakeCatalogue) -> None:
        self.catalogue = catalogue

    @property
    def version(self) -> str:
        return self.catalogue.engine_version


class FakeEngines(VersionManager):
    """Engines without runtimes. Every version has the settings of 17.10."""

    def __init__(self) -> None:
        self.default: Any = FakeEngine(FakeCatalogue())
        self._installed, self._substitutes = {}, {}

    def get_or_install(self, version: str) -> Any:
        return self.default if version == self.default.version else FakeEngine(FakeCatalogue(version))


class BareRegion:
    """The part of `RegionState` that metadata and parameter group actions use."""

    name = "us-west-2"
    account = "123456789012"

    def __init__(self, store: Store) -> None:
        self.store = store
        self.engines = FakeEngines()
        self.time = "2026-11-23T12:00:00.000Z"
        self.parameter_change_count = 0

    @property
    def catalogue(self) -> FakeCatalogue:
        default_catalogue: FakeCatalogue = self.engines.default.catalogue
        return default_catalogue

    def arn(self, kind: str, identifier: str) -> str:
        return f"arn:aws:rds:{self.name}:{self.account}:{kind}:{identifier}"

    def now(self) -> str:
        return self.time

    def add_event(
        self,
        source_type: str,
        identifier: str,
        categories: list[str],
        message: str,
        event_id: str | None = None,
    ) -> None:
        document = {
            "SourceIdentifier": identifier,
            "SourceType": source_type,
            "Message": message,
            "EventCategories": categories,
            "SourceArn": self.arn("db", identifier),
            "_lab": {"event_id": event_id},
        }
        self.store.add_event(self.now(), document)

    def parameters_changed(self) -> None:
        self.parameter_change_count += 1


class BareRegionClient(ValidatingClient):
    """Calls RDS operations on a `BareRegion`."""

    def __init__(self, region: BareRegion) -> None:
        super().__init__(RdsProvider(region))
        self.region = region

    def describe_parameters(
        self, group: str, level: str = "Cluster", **params: Any
    ) -> dict[str, Mapping[str, Any]]:
        """Return a group's parameters by name. `level` is `Cluster` or empty."""
        operation = f"DescribeDB{level}Parameters"
        output = self(operation, **{f"DB{level}ParameterGroupName": group}, **params)
        return {item["ParameterName"]: item for item in output["Parameters"]}


def store_cluster(region: BareRegion, name: str = "c1", **extra: Any) -> Document:
    document: Document = {
        "DBClusterIdentifier": name,
        "DBClusterArn": region.arn("cluster", name),
        "DBClusterParameterGroup": DEFAULT_GROUP,
        "DBSubnetGroup": "default",
        "AllocatedStorage": 1,
        "Port": 5432,
        **extra,
    }
    region.store.put("DBCluster", name, document)
    return document


def store_instance(
    region: BareRegion, name: str = "i1", group: str = DEFAULT_GROUP, **extra: Any
) -> Document:
    document: Document = {
        "DBInstanceIdentifier": name,
        "DBInstanceArn": region.arn("db", name),
        "DBInstanceClass": "db.r6g.large",
        "DBParameterGroups": [{"DBParameterGroupName": group, "ParameterApplyStatus": "in-sync"}],
        "_lab": {},
        **extra,
    }
    region.store.put("DBInstance", name, document)
    return document


def expect_error(call: BareRegionClient, operation: str, **parameters: Any) -> tuple[str, int, str]:
    """Call an operation that must fail, and return the error's code, HTTP status and message."""
    with pytest.raises(AwsError) as caught:
        call(operation, **parameters)
    return caught.value.code, caught.value.status, caught.value.message


def parameter_documentation(call: BareRegionClient, operation: str, member: str) -> str:
    """Return the API model's documentation of a parameter, without markup."""
    shape: Any = call.model.operation_model(operation).input_shape
    return re.sub(r"\s+", " ", re.sub(r"<[^>]+>", " ", shape.members[member].documentation))
