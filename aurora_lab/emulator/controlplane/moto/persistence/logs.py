"""Stores the resources of CloudWatch Logs. The log events of one request are one record."""

import time
import uuid
from typing import Any, Final

from moto.logs import models

from aurora_lab.emulator.controlplane.moto.persistence.fields import (
    dump_time,
    load_time,
    read_fields,
    write_fields,
)
from aurora_lab.emulator.controlplane.moto.persistence.kinds import LOG_GROUP
from aurora_lab.emulator.controlplane.moto.persistence.other_resources import with_other_resources
from aurora_lab.emulator.controlplane.moto.persistence.records import Persister, RecordPersister, RecordType
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.emulator.controlplane.store import Document, Kind

GROUP_FIELDS: Final = {
    "LogGroupName": "name",
    "Arn": "arn",
    "RetentionInDays": "retention_in_days",
    "KmsKeyId": "kms_key_id",
}
METRIC_FILTER_FIELDS: Final = ("filterName", "filterPattern", "metricTransformations")


def open_persister(region: RegionState, backend: Any, _app: Any) -> Persister:
    put_log_events = backend.put_log_events

    def put_and_record(group: str, name: str, events: list[Document]) -> Any:
        first_id = models.LogEvent._event_id
        response = put_log_events(group, name, events)
        stream = backend.groups[group].streams[name]
        # moto leaves out events that are too old or too new.
        if accepted := [
            item.to_response_dict() for item in stream.events[-len(events) :] if item.event_id >= first_id
        ]:
            _batches(stream).append(
                {"Id": uuid.uuid4().hex, "LogGroupName": group, "LogStreamName": name, "Events": accepted}
            )
        return response

    backend.put_log_events = put_and_record
    return RecordPersister(region, backend, RECORD_TYPES)


def _dump_group(backend: Any, group: Any) -> Document:
    return {
        **read_fields(group, GROUP_FIELDS),
        "CreationTime": dump_time(group.creation_time),
        "MetricFilters": [
            {field: item[field] for field in METRIC_FILTER_FIELDS}
            for item in backend.filters.metric_filters
            if item["logGroupName"] == group.name
        ],
        "Tags": backend.tagger.get_tag_dict_for_resource(group.arn),
    }


def _load_group(backend: Any, record: Document) -> None:
    name = record["LogGroupName"]
    backend.ensure_log_group(name)
    group = backend.groups[name]
    try:
        write_fields(group, record, GROUP_FIELDS)
        group.creation_time = load_time(record["CreationTime"], group.creation_time)
        backend.tagger.tags[group.arn] = record["Tags"]
        for item in record["MetricFilters"]:
            backend.put_metric_filter(
                item["filterName"], item["filterPattern"], name, item["metricTransformations"]
            )
    except Exception:
        del backend.groups[name]  # It would be stored in place of the record.
        raise


def _collect_streams(backend: Any) -> dict[str, Any]:
    return {stream.arn: stream for group in backend.groups.values() for stream in group.streams.values()}


def _dump_stream(_backend: Any, stream: Any) -> Document:
    return {
        "Arn": stream.arn,
        "LogGroupName": stream.log_group.name,
        "LogStreamName": stream.log_stream_name,
        "CreationTime": dump_time(stream.creation_time),
    }


def _load_stream(backend: Any, record: Document) -> None:
    group = backend.groups[record["LogGroupName"]]
    name = record["LogStreamName"]
    created = record["CreationTime"]
    backend.ensure_log_stream(group.name, name)
    group.streams[name].creation_time = load_time(created, group.streams[name].creation_time)


def _batches(stream: Any) -> Any:
    """Return the records of a stream's events. They are kept on the stream, so that they are deleted with it."""
    return vars(stream).setdefault("batches", [])


def _collect_batches(backend: Any) -> dict[str, Document]:
    return {batch["Id"]: batch for stream in _collect_streams(backend).values() for batch in _batches(stream)}


def _load_batch(backend: Any, record: Document) -> None:
    group = backend.groups[record["LogGroupName"]]
    stream = group.streams[record["LogStreamName"]]
    events = record["Events"]
    days = group.retention_in_days
    if not days or time.time() < events[-1]["timestamp"] / 1000 + days * 86_400:
        stream.put_log_events(events)
        for event in stream.events[-len(events) :]:
            event.ingestion_time = events[0]["ingestionTime"]
        _batches(stream).append(record)


def _dump_policy(_backend: Any, policy: Any) -> Document:
    return {
        "PolicyName": policy.policy_name,
        "PolicyDocument": policy.policy_document,
        "LastUpdatedTime": dump_time(policy.last_updated_time),
    }


def _load_policy(backend: Any, record: Document) -> None:
    policy = models.LogResourcePolicy(record["PolicyName"], record["PolicyDocument"])
    policy.last_updated_time = load_time(record["LastUpdatedTime"], policy.last_updated_time)
    backend.resource_policies[policy.policy_name] = policy


RECORD_TYPES: Final = with_other_resources(
    (
        RecordType(LOG_GROUP, ("LogGroupName", "Arn"), lambda logs: logs.groups, _dump_group, _load_group),
        RecordType(Kind("logs:LogStream"), ("Arn",), _collect_streams, _dump_stream, _load_stream),
        RecordType(Kind("logs:EventBatch"), ("Id",), _collect_batches, lambda _, batch: batch, _load_batch),
        RecordType(
            Kind("logs:ResourcePolicy"),
            ("PolicyName",),
            lambda logs: logs.resource_policies,
            _dump_policy,
            _load_policy,
        ),
    ),
    Kind("logs:Other"),
    "deliveries delivery_destinations delivery_sources destinations export_tasks",
)
