"""Tests that responses are paginated for every operation that AWS paginates."""

import itertools
from typing import Any

import pytest

from aurora_lab.emulator.controlplane.api.codec.validation import InvalidInputError
from aurora_lab.emulator.controlplane.api.models import paginator_configs, service_model
from aurora_lab.emulator.controlplane.api.pagination import find_paginator
from support.api.stub_server import boto_client, serve_providers

PAGINATED_OPERATIONS = [
    (service, name)
    for service in ("rds", "application-autoscaling", "dsql")
    for name in service_model(service).operation_names
    if find_paginator(service, name)
]


def test_every_botocore_rds_paginator_is_supported() -> None:
    paginated_by_provider = {"DownloadDBLogFilePortion"}  # it pages through text, not a list
    assert set(paginator_configs("rds")) - paginated_by_provider <= {
        name for service, name in PAGINATED_OPERATIONS if service == "rds"
    }
    assert ("rds", "DescribeDBShardGroups") in PAGINATED_OPERATIONS


@pytest.mark.parametrize(("service", "name"), PAGINATED_OPERATIONS)
def test_pages_return_every_item_once_in_order(service: str, name: str) -> None:
    paginator = find_paginator(service, name)
    assert paginator is not None
    items = [{"n": n} for n in range(2 * paginator.min_size + 7)]
    output: Any = items
    for step in reversed(paginator.items_path):
        output = {step: output}
    seen, marker = [], None
    for _ in range(10):
        start, size = paginator.requested_range(
            {paginator.limit_param: paginator.min_size} | ({paginator.marker_param: marker} if marker else {})
        )
        page = paginator.slice_output(output, start, size)
        page_items: Any = page
        for step in paginator.items_path:
            page_items = page_items[step]
        assert len(page_items) <= paginator.min_size
        seen += page_items
        marker = page
        for step in paginator.next_marker_path:
            marker = marker.get(step) if marker else None
        if not marker:
            break
    assert seen == items


@pytest.mark.parametrize(
    ("service", "name", "limits"),
    [
        ("rds", "DescribeDBClusters", (20, 100, 100)),
        ("rds", "DescribeOrderableDBInstanceOptions", (20, 1000, 100)),
        ("rds", "DescribeServerlessV2PlatformVersions", (1, 200, 20)),
        ("rds", "DescribeDBClusterAutomatedBackups", (20, 100, 100)),
        ("application-autoscaling", "DescribeScalableTargets", (1, 50, 50)),
        ("application-autoscaling", "DescribeScalingPolicies", (1, 10, 10)),
    ],
)
def test_page_size_limits_match_aws_documentation(
    service: str, name: str, limits: tuple[int, int, int]
) -> None:
    paginator = find_paginator(service, name)
    assert paginator is not None
    assert (paginator.min_size, paginator.max_size, paginator.default_size) == limits


@pytest.mark.parametrize(
    ("count", "sizes"),
    [(0, [0]), (20, [20]), (21, [20, 1]), (39, [20, 19]), (40, [20, 20]), (41, [20, 20, 1])],
)
def test_only_pages_before_the_last_have_a_marker(count: int, sizes: list[int]) -> None:
    paginator = find_paginator("rds", "DescribeDBClusters")
    assert paginator is not None
    pages = [paginator.slice_output({"DBClusters": [{}] * count}, 20 * n, 20) for n in range(len(sizes))]
    assert [len(page["DBClusters"]) for page in pages] == sizes
    assert ["Marker" in page for page in pages] == [True] * (len(sizes) - 1) + [False]


@pytest.mark.parametrize(("valid", "invalid"), [(20, 19), (100, 101)])
def test_page_size_limits_are_inclusive(valid: int, invalid: int) -> None:
    paginator = find_paginator("rds", "DescribeDBClusters")
    assert paginator is not None
    assert paginator.requested_range({"MaxRecords": valid}) == (0, valid)
    with pytest.raises(InvalidInputError):
        paginator.requested_range({"MaxRecords": invalid})


@pytest.mark.parametrize("output", [{}, {"DBClusters": [{}] * 30, "Marker": "of the provider"}])
def test_output_without_list_or_with_marker_is_unchanged(output: dict[str, Any]) -> None:
    paginator = find_paginator("rds", "DescribeDBClusters")
    assert paginator is not None
    assert paginator.slice_output(output, 0, 20) == output


def test_corrupt_marker_or_marker_of_other_operation_is_rejected() -> None:
    clusters, instances = (
        find_paginator("rds", "DescribeDBClusters"),
        find_paginator("rds", "DescribeDBInstances"),
    )
    assert clusters is not None
    assert instances is not None
    marker = clusters.slice_output({"DBClusters": [{}] * 30}, 0, 20)["Marker"]
    assert clusters.requested_range({"Marker": marker}) == (20, 100)
    for corrupt in (marker[:-1], marker[:-4] + "AAAA", "", "é"):
        with pytest.raises(InvalidInputError):
            clusters.requested_range({"Marker": corrupt})
    with pytest.raises(InvalidInputError):
        instances.requested_range({"Marker": marker})


class LongListProvider:
    """An RDS provider that returns lists of 250 items."""

    def describe_db_clusters(self) -> dict[str, Any]:
        return {"DBClusters": [{"DBClusterIdentifier": f"c{n}"} for n in range(250)]}

    def describe_engine_default_cluster_parameters(self, *, DBParameterGroupFamily: str) -> dict[str, Any]:
        parameters = [{"ParameterName": f"p{n}"} for n in range(250)]
        return {
            "EngineDefaults": {"DBParameterGroupFamily": DBParameterGroupFamily, "Parameters": parameters}
        }

    def describe_db_log_files(
        self, *, DBInstanceIdentifier: str, Marker: str = "0", MaxRecords: int = 100
    ) -> dict[str, Any]:
        # An action that accepts Marker does its own pagination.
        return {
            "DescribeDBLogFiles": [{"LogFileName": f"{DBInstanceIdentifier}{Marker}"}] * MaxRecords,
            "Marker": "9" if Marker == "0" else None,
        }


def test_boto3_paginators_read_flat_nested_and_provider_paginated_lists() -> None:
    with serve_providers({"rds": LongListProvider()}) as server:
        client = boto_client(server, "rds")
        pages = list(client.get_paginator("describe_db_clusters").paginate(PaginationConfig={"PageSize": 40}))
        assert [len(page["DBClusters"]) for page in pages] == [40] * 6 + [10]
        assert len({c["DBClusterIdentifier"] for page in pages for c in page["DBClusters"]}) == 250
        family = "aurora-postgresql17"
        pages = list(
            client.get_paginator("describe_engine_default_cluster_parameters").paginate(
                DBParameterGroupFamily=family
            )
        )
        assert [len(page["EngineDefaults"]["Parameters"]) for page in pages] == [100, 100, 50]
        assert {page["EngineDefaults"]["DBParameterGroupFamily"] for page in pages} == {family}
        pages = client.get_paginator("describe_db_log_files").paginate(DBInstanceIdentifier="i")
        names = [file["LogFileName"] for page in pages for file in page["DescribeDBLogFiles"]]
        assert [name for name, _ in itertools.groupby(names)] == ["i0", "i9"]
