"""DescribeEvents and DescribeEventCategories: the region's event log in the API's format."""

import json
from collections.abc import Sequence
from datetime import datetime, timedelta

from aurora_lab.emulator.controlplane.api.codec.scalars import to_utc_datetime
from aurora_lab.emulator.controlplane.state.clock import iso_timestamp
from aurora_lab.emulator.controlplane.state.common import (
    Filters,
    invalid_parameter_combination,
    invalid_parameter_value,
    reject_filters,
)
from aurora_lab.emulator.controlplane.state.component import Actions
from aurora_lab.emulator.controlplane.state.events import EVENT_CATEGORIES
from aurora_lab.emulator.controlplane.store import EVENT_RETENTION_DAYS, Document, pick_fields

DEFAULT_DURATION = timedelta(minutes=60)
"""The default of `DescribeEvents.Duration` in AWS's API."""
EVENT_RETENTION = timedelta(days=EVENT_RETENTION_DAYS)
RESPONSE_FIELDS = ("SourceIdentifier", "SourceType", "Message", "EventCategories", "SourceArn")


class EventActions(Actions):
    def describe_events(
        self,
        *,
        SourceIdentifier: str | None = None,
        SourceType: str | None = None,
        StartTime: datetime | str | None = None,
        EndTime: datetime | str | None = None,
        Duration: int | None = None,
        EventCategories: Sequence[str] | None = None,
        Filters: Filters | None = None,
    ) -> Document:
        """List the events of the last hour or of the requested time range, oldest first.

        Raises InvalidParameterValue, or InvalidParameterCombination for an identifier without its type or an end
        before the start.
        """
        reject_filters(Filters)
        if SourceIdentifier is not None and SourceType is None:
            raise invalid_parameter_combination(
                "SourceType must be specified when SourceIdentifier is specified."
            )
        start, end = self._resolve_time_range(StartTime, EndTime, Duration)

        def read_page(first: int, count: int) -> list[tuple[int, Document]]:
            events = self.region.store.events(
                first - 1,
                count,
                start=iso_timestamp(start),
                end=iso_timestamp(end),
                source_type=SourceType,
                source=SourceIdentifier,
                categories=json.dumps(EventCategories) if EventCategories else None,
            )
            return [
                (item["sequence"], pick_fields(item, RESPONSE_FIELDS) | {"Date": item["at"]})
                for item in events
            ]

        return {"Events": read_page}

    def describe_event_categories(
        self, *, SourceType: str | None = None, Filters: Filters | None = None
    ) -> Document:
        """List the event categories of each of Aurora's source types. Raises InvalidParameterValue."""
        reject_filters(Filters)
        if SourceType is not None and SourceType not in EVENT_CATEGORIES:
            raise invalid_parameter_value(
                "Invalid event source type. Feature may be disabled. Valid types are "
                + ", ".join(map(repr, sorted(EVENT_CATEGORIES)))
            )
        return {
            "EventCategoriesMapList": [
                {"SourceType": source, "EventCategories": list(categories)}
                for source, categories in EVENT_CATEGORIES.items()
                if SourceType in (None, source)
            ]
        }

    def _resolve_time_range(
        self, start: datetime | str | None, end: datetime | str | None, minutes: int | None
    ) -> tuple[datetime, datetime]:
        if minutes is not None and minutes < 1:
            raise invalid_parameter_value(
                f"Invalid value {minutes} for parameter Duration: it must be at least 1 minute."
            )
        now = to_utc_datetime(self.region.now())
        last = to_utc_datetime(end or now)
        # The duration applies only without a start, and counts back from the end.
        duration = (
            min(timedelta(minutes=minutes), EVENT_RETENTION) if minutes is not None else DEFAULT_DURATION
        )
        first = to_utc_datetime(start or last - duration)
        if first > last:
            raise invalid_parameter_combination("StartTime must be earlier than EndTime.")
        return max(first, now - EVENT_RETENTION), last
