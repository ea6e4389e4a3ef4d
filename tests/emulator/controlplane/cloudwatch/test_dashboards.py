"""Dashboards and Contributor Insights rules are recorded, listed, tagged and deleted."""

import pytest

from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.cloudwatch.dashboards import DASHBOARD, INSIGHT_RULE
from aurora_lab.emulator.controlplane.cloudwatch.provider import CloudWatchProvider
from aurora_lab.emulator.controlplane.tagging import TaggingProvider

TEAM = [{"Key": "team", "Value": "shop"}]
RULE_ARN = "arn:aws:cloudwatch:us-west-2:123456789012:insight-rule/top"
DASHBOARD_ARN = "arn:aws:cloudwatch::123456789012:dashboard/shop"


@pytest.fixture
def api(frozen):
    yield CloudWatchProvider(frozen)
    for kind in (DASHBOARD, INSIGHT_RULE):
        for name in list(frozen.store.view(kind)):
            frozen.store.delete(kind, name)


def test_replaced_dashboard_keeps_its_tags(api):
    api.put_dashboard(DashboardName="shop", DashboardBody="{}", Tags=TEAM)
    assert api.put_dashboard(DashboardName="shop", DashboardBody='{"é":1}') == {
        "DashboardValidationMessages": []
    }
    api.put_dashboard(DashboardName="other", DashboardBody="{}")
    (entry,) = api.list_dashboards(DashboardNamePrefix="s")["DashboardEntries"]
    assert (entry["DashboardName"], entry["DashboardArn"], entry["Size"]) == ("shop", DASHBOARD_ARN, 8)
    assert api.get_dashboard(DashboardName="shop")["DashboardBody"] == '{"é":1}'
    assert api.list_tags_for_resource(ResourceARN=DASHBOARD_ARN) == {"Tags": TEAM}
    with pytest.raises(AwsError, match=r"^ResourceNotFound: Dashboard a does not exist"):
        api.delete_dashboards(DashboardNames=["a", "shop", "b"])
    assert [item["DashboardName"] for item in api.list_dashboards()["DashboardEntries"]] == ["other"]


def test_insight_rules_are_paged_switched_and_deleted(api):
    def states(**params):
        response = api.describe_insight_rules(**params)
        return {rule["Name"]: rule["State"] for rule in response["InsightRules"]}, response["NextToken"]

    api.put_insight_rule(RuleName="top", RuleDefinition="{}", Tags=TEAM)
    api.put_insight_rule(RuleName="slow", RuleDefinition="{}", RuleState="DISABLED")
    assert states(MaxResults=1) == ({"slow": "DISABLED"}, "top")
    assert states(MaxResults=1, NextToken="top") == ({"top": "ENABLED"}, None)
    assert api.disable_insight_rules(RuleNames=["top"]) == {"Failures": []}
    (failure,) = api.enable_insight_rules(RuleNames=["slow", "gone"])["Failures"]
    assert failure == {
        "FailureResource": "gone",
        "ExceptionType": "ResourceNotFoundException",
        "FailureDescription": "The rule does not exist.",
    }
    assert states() == ({"slow": "ENABLED", "top": "DISABLED"}, None)
    assert api.delete_insight_rules(RuleNames=["slow", "gone"]) == {"Failures": [failure]}
    api.put_insight_rule(RuleName="top", RuleDefinition="[]")
    (rule,) = api.describe_insight_rules()["InsightRules"]
    assert (rule["Definition"], rule["ManagedRule"]) == ("[]", False)
    assert api.list_tags_for_resource(ResourceARN=RULE_ARN) == {"Tags": TEAM}


def test_tagging_api_changes_the_tags_of_a_rule(api, frozen):
    api.put_insight_rule(RuleName="top", RuleDefinition="{}", Tags=TEAM)
    tagging = TaggingProvider(frozen)
    tagging.tag_resources(ResourceARNList=[RULE_ARN], Tags={"stage": "test"})
    tagging.untag_resources(ResourceARNList=[RULE_ARN], TagKeys=["team"])
    assert tagging.get_resources(ResourceTypeFilters=["cloudwatch"])["ResourceTagMappingList"] == [
        {"ResourceARN": RULE_ARN, "Tags": [{"Key": "stage", "Value": "test"}]}
    ]


@pytest.mark.parametrize(
    ("action", "params", "error"),
    [
        (
            "put_dashboard",
            {"DashboardName": "a b", "DashboardBody": "{}"},
            "InvalidParameterValue: .*DashboardName",
        ),
        (
            "put_dashboard",
            {"DashboardName": "a", "DashboardBody": "[]"},
            "InvalidParameterInput: .*JSON object",
        ),
        (
            "put_dashboard",
            {"DashboardName": "a", "DashboardBody": "{"},
            "InvalidParameterInput: .*JSON object",
        ),
        ("get_dashboard", {"DashboardName": "gone"}, "ResourceNotFound"),
        ("delete_dashboards", {"DashboardNames": []}, "InvalidParameterValue: .*must name a dashboard"),
        (
            "put_insight_rule",
            {"RuleName": "a", "RuleDefinition": "", "RuleState": "ON"},
            "InvalidParameterValue: .*RuleState",
        ),
        (
            "list_tags_for_resource",
            {"ResourceARN": RULE_ARN},
            "ResourceNotFoundException: .*insight-rule/top",
        ),
    ],
)
def test_invalid_request_is_refused(api, action, params, error):
    with pytest.raises(AwsError, match=f"^{error}"):
        getattr(api, action)(**params)
