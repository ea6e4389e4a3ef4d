"""Stores the log groups, streams and resource policies of CloudWatch Logs, but not their log events."""

from __future__ import annotations

from typing import Any, Final

from moto.logs import models

from aurora_lab.emulator.controlplane.moto.persistence.fields import (
    dump_time,
    load_time,
    read_fields,
    write_fields,
)
from aurora_lab.emulator.controlplane.moto.persistence.kinds import LOG_GROUP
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


RECORD_TYPES: Final = (
    RecordType(LOG_GROUP, ("LogGroupName", "Arn"), lambda logs: logs.groups, _dump_group, _load_group),
    RecordType(Kind("logs:LogStream"), ("Arn",), _collect_streams, _dump_stream, _load_stream),
    RecordType(
        Kind("logs:ResourcePolicy"),
        ("PolicyName",),
        lambda logs: logs.resource_policies,
        _dump_policy,
        _load_policy,
    ),
)
