"""Requests for details, metrics and reports that Performance Insights refuses."""

import pytest

from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.insights.provider import InsightsProvider
from aurora_lab.emulator.controlplane.schema.documents import INSTANCE
from support.fakes.documents import change_document

DETAILS = {"Group": "db.sql_tokenized", "GroupIdentifier": "ABC"}


@pytest.mark.parametrize(
    ("action", "params", "cause"),
    [
        ("get_dimension_key_details", DETAILS | {"Group": "db.user"}, "db.sql_tokenized, not db.user"),
        (
            "get_dimension_key_details",
            DETAILS | {"RequestedDimensions": ["id"]},
            "only contain db.sql_tokenized.statement",
        ),
        ("get_dimension_key_details", DETAILS | {"RequestedDimensions": ["statement"]}, "with the ID ABC"),
        (
            "list_available_resource_metrics",
            {"MetricTypes": ["os", "io", "db.sql.stats", "cpu"]},
            "not cpu, io.",
        ),
        ("list_performance_analysis_reports", {"ServiceType": "DOCDB"}, "must be RDS, not DOCDB"),
    ],
)
def test_invalid_argument_is_named(frozen, action, params, cause):
    change_document(frozen, INSTANCE, "pg", PerformanceInsightsEnabled=True)
    api = InsightsProvider(frozen)
    resource = {"ServiceType": "RDS", "Identifier": frozen.store.get(INSTANCE, "pg")["DbiResourceId"]}
    assert api.list_performance_analysis_reports(**resource) == {"AnalysisReports": []}
    with pytest.raises(AwsError, match=f"^InvalidArgumentException: .*{cause}"):
        getattr(api, action)(**resource | params)
