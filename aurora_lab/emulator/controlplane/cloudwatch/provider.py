"""CloudWatch's API. An action without a method, or a parameter that its method lacks, is refused by name."""

from collections.abc import Callable, Mapping, Sequence

from aurora_lab.emulator.controlplane.api.errors import aws_error, not_implemented_error
from aurora_lab.emulator.controlplane.cloudwatch.alarm_actions import AlarmActions
from aurora_lab.emulator.controlplane.cloudwatch.alarm_documents import ALARM, all_alarms
from aurora_lab.emulator.controlplane.cloudwatch.dashboards import (
    DASHBOARD,
    INSIGHT_RULE,
    DashboardActions,
    InsightRuleActions,
    TagList,
)
from aurora_lab.emulator.controlplane.cloudwatch.metric_actions import MetricActions
from aurora_lab.emulator.controlplane.cloudwatch.validation import SERVICE, merge_tags
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document


def taggable_resources(region: RegionState) -> dict[str, Document]:
    """Return the resources by ARN. Each has the field `tags`."""
    others = region.regions.first.store.all(DASHBOARD) + region.store.all(INSIGHT_RULE)
    return {
        **{alarm["alarm_arn"]: {"tags": {}, **alarm} for alarm in all_alarms(region)},
        **{item["arn"]: item for item in others},
    }


class CloudWatchProvider(MetricActions, AlarmActions, DashboardActions, InsightRuleActions):
    def list_tags_for_resource(self, *, ResourceARN: str) -> Document:
        tags = self._require_resource(ResourceARN)["tags"]
        return {"Tags": [{"Key": key, "Value": value} for key, value in tags.items()]}

    def tag_resource(self, *, ResourceARN: str, Tags: TagList) -> None:
        self._update_tags(ResourceARN, lambda tags: merge_tags(tags, Tags))

    def untag_resource(self, *, ResourceARN: str, TagKeys: Sequence[str]) -> None:
        self._update_tags(ResourceARN, lambda tags: {key: tags[key] for key in tags if key not in TagKeys})

    def _update_tags(self, arn: str, update: Callable[[Mapping[str, str]], dict[str, str]]) -> None:
        store = (self.region.regions.first if ":dashboard/" in arn else self.region).store
        with store.transaction():
            resource = self._require_resource(arn)
            tags = update(resource["tags"])
            if "alarm_arn" not in resource:
                kind = DASHBOARD if "DashboardName" in resource else INSIGHT_RULE
                store.put(kind, arn.partition("/")[2], {**resource, "tags": tags})
            elif resource["name"] in store.view(ALARM):
                store.put(ALARM, resource["name"], {**resource, "tags": tags})
            else:
                raise not_implemented_error("Tagging the alarm of a scaling policy")

    def _require_resource(self, arn: str) -> Document:
        resource = taggable_resources(self.region).get(arn)
        if resource is None:
            raise aws_error("ResourceNotFoundException", f"The resource {arn} does not exist.", SERVICE)
        return resource
