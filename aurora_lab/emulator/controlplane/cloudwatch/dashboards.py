"""Dashboards and Contributor Insights rules. Both are only recorded: nothing renders or evaluates them."""

import json
import re
from collections.abc import Mapping, Sequence
from typing import Any, Final

from aurora_lab.emulator.controlplane.api.errors import aws_error, invalid_parameter_value
from aurora_lab.emulator.controlplane.cloudwatch.validation import SERVICE, merge_tags
from aurora_lab.emulator.controlplane.state.component import Actions
from aurora_lab.emulator.controlplane.store import Document, Kind, Store

DASHBOARD: Final = Kind[Document]("Dashboard")
"""Dashboards belong to no Region, so the first one stores them. Like rules, they have the fields `arn` and `tags`."""
INSIGHT_RULE: Final = Kind[Document]("InsightRule")
DASHBOARD_NAME = re.compile(r"[A-Za-z0-9_-]{1,255}")
RULE_SCHEMA = '{"Name" : "CloudWatchLogRule", "Version" : 1}'
TagList = Sequence[Mapping[str, Any]]


class DashboardActions(Actions):
    def put_dashboard(self, *, DashboardName: str, DashboardBody: str, Tags: TagList = ()) -> Document:
        if not DASHBOARD_NAME.fullmatch(DashboardName):
            raise invalid_parameter_value(f"The parameter DashboardName must match {DASHBOARD_NAME.pattern}.")
        if not _is_json_object(DashboardBody):
            raise aws_error(
                "DashboardInvalidInputError", "The parameter DashboardBody must be a JSON object.", SERVICE
            )
        store = self.region.regions.first.store
        old = store.get(DASHBOARD, DashboardName)
        arn = f"arn:aws:cloudwatch::{self.region.account}:dashboard/{DashboardName}"
        dashboard = {
            "DashboardName": DashboardName,
            "DashboardArn": arn,
            "DashboardBody": DashboardBody,
            "LastModified": self.region.now(),
            "Size": len(DashboardBody.encode()),
            "arn": arn,
            "tags": old["tags"] if old else merge_tags({}, Tags),
        }
        store.put(DASHBOARD, DashboardName, dashboard)
        return {"DashboardValidationMessages": []}

    def get_dashboard(self, *, DashboardName: str) -> Document:
        dashboard = self.region.regions.first.store.get(DASHBOARD, DashboardName)
        if dashboard is None:
            raise aws_error("DashboardNotFoundError", f"Dashboard {DashboardName} does not exist", SERVICE)
        return dashboard

    def list_dashboards(self, *, DashboardNamePrefix: str = "") -> Document:
        entries = sorted(self.region.regions.first.store.view(DASHBOARD).items())
        return {"DashboardEntries": [item for name, item in entries if name.startswith(DashboardNamePrefix)]}

    def delete_dashboards(self, *, DashboardNames: Sequence[str]) -> None:
        """Delete those that exist, even if the request fails."""
        if not DashboardNames:
            raise invalid_parameter_value("The parameter DashboardNames must name a dashboard.")
        if missing := _delete(self.region.regions.first.store, DASHBOARD, DashboardNames):
            raise aws_error("DashboardNotFoundError", f"Dashboard {missing[0]} does not exist", SERVICE)


class InsightRuleActions(Actions):
    def put_insight_rule(
        self, *, RuleName: str, RuleDefinition: str, RuleState: str = "ENABLED", Tags: TagList = ()
    ) -> None:
        if RuleState not in ("ENABLED", "DISABLED"):
            raise invalid_parameter_value("The parameter RuleState must be ENABLED or DISABLED.")
        region = self.region
        old = region.store.get(INSIGHT_RULE, RuleName)
        rule = {
            "Name": RuleName,
            "State": RuleState,
            "Schema": RULE_SCHEMA,
            "Definition": RuleDefinition,
            "ManagedRule": False,
            "arn": f"arn:aws:cloudwatch:{region.name}:{region.account}:insight-rule/{RuleName}",
            "tags": old["tags"] if old else merge_tags({}, Tags),
        }
        region.store.put(INSIGHT_RULE, RuleName, rule)

    def describe_insight_rules(self, *, NextToken: str = "", MaxResults: int = 500) -> Document:
        rules = [
            rule for name, rule in sorted(self.region.store.view(INSIGHT_RULE).items()) if name >= NextToken
        ]
        next_name = rules[MaxResults]["Name"] if len(rules) > MaxResults else None
        return {"InsightRules": rules[:MaxResults], "NextToken": next_name}

    def enable_insight_rules(self, *, RuleNames: Sequence[str]) -> Document:
        return self._set_rule_state(RuleNames, "ENABLED")

    def disable_insight_rules(self, *, RuleNames: Sequence[str]) -> Document:
        return self._set_rule_state(RuleNames, "DISABLED")

    def delete_insight_rules(self, *, RuleNames: Sequence[str]) -> Document:
        return _format_failures(_delete(self.region.store, INSIGHT_RULE, RuleNames))

    def _set_rule_state(self, names: Sequence[str], state: str) -> Document:
        rules = self.region.store.view(INSIGHT_RULE)
        for rule in filter(None, map(rules.get, names)):
            self.region.store.put(INSIGHT_RULE, rule["Name"], {**rule, "State": state})
        return _format_failures([name for name in names if name not in rules])


def _delete(store: Store, kind: Kind[Document], names: Sequence[str]) -> list[str]:
    """Return the names that didn't exist."""
    stored = store.view(kind)
    for name in names:
        store.delete(kind, name)
    return [name for name in names if name not in stored]


def _format_failures(missing_rules: Sequence[str]) -> Document:
    failure = {"ExceptionType": "ResourceNotFoundException", "FailureDescription": "The rule does not exist."}
    return {"Failures": [{"FailureResource": name, **failure} for name in missing_rules]}


def _is_json_object(text: str) -> bool:
    try:
        return isinstance(json.loads(text), dict)
    except ValueError, RecursionError:
        return False
