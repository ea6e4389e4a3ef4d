"""Keeps a cell from repeating calls that the learner has already made in the console.

A second `create-db-cluster` would fail, and a second failover would undo the first. So when calls are inserted into a
cell, the home gets a record of them, with the resource ids of the clusters and instances that they name. A kernel skips
recorded calls as long as their names lead to the same resources. It sends them if they were edited, if those resources
were deleted or created again, or if the home has no record, as a grader's doesn't.
"""

import dataclasses
import hashlib
import json
import re
import time
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from functools import lru_cache
from pathlib import Path
from typing import Any

from botocore.exceptions import BotoCoreError, ClientError

from aurora_lab.common.atomic_write import write_atomically
from aurora_lab.common.home import Home, RegionInfo
from aurora_lab.common.timeouts import StallTimeout
from aurora_lab.common.wording import one_line
from aurora_lab.course.display.cards import Card, Status
from aurora_lab.course.formats.answer_insertion import BLOCK
from aurora_lab.emulator.client.boto_client import create_region_client
from aurora_lab.emulator.client.client import NOT_RUNNING_MESSAGE, RegionError
from aurora_lab.emulator.runtime.progress_bar import download_heartbeat

POLL_SECONDS = 0.25
REQUEST_TIMEOUT_SECONDS = 30
WAIT_TIMEOUT_SECONDS = 120.0
"""How long a cell waits for a status to change."""
DELETING = "deleting"
TRANSITIONAL_STATUS = re.compile(r".*ing\b.*")
"""Matches `creating`, `failing-over`, `backing-up` and the like."""
OTHER_REGION = re.compile(r"""(?:--region |region_name=)["']?([a-z]{2}-[a-z]+-\d)""")
RESOURCE_KINDS = (
    ("describe_db_clusters", "DBClusters", "DBClusterIdentifier", "DbClusterResourceId", "Status"),
    ("describe_db_instances", "DBInstances", "DBInstanceIdentifier", "DbiResourceId", "DBInstanceStatus"),
)


@dataclass(frozen=True, slots=True)
class Database:
    """A cluster or an instance."""

    name: str
    resource_id: str
    status: str


@dataclass(frozen=True, slots=True)
class SkippedCalls:
    title: str
    code: str


def record_calls(home: Home, code: str, source: str) -> None:
    """Record that the console has made the calls in `code`, which are now in a cell. Raises RegionError, OSError.

    The records of the cell's other calls are renewed, because the new calls may have deleted what those name.
    """
    others = [block["code"] for block in BLOCK.finditer(source) if _record_path(home, block["code"]).exists()]
    for calls in (code, *others):
        resource_ids = _resource_ids(home, calls)
        path = _record_path(home, calls)
        path.parent.mkdir(parents=True, exist_ok=True)
        write_atomically(path, json.dumps(resource_ids))


def forget_calls_since(home: Home, timestamp: float) -> None:
    """Drop the records of calls that a rollback has undone, so that their cells send them."""
    for path in _record_path(home, "").parent.glob(f"{'[0-9a-f]' * 32}.json"):
        if path.stat().st_mtime > timestamp:
            path.unlink(missing_ok=True)


def skip_recorded_calls(home: Home, source: str) -> tuple[str, list[SkippedCalls]]:
    """Return a cell's source with the recorded calls blanked out, and those calls. Line numbers stay the same."""
    skipped: list[SkippedCalls] = []

    def replace(block: re.Match[str]) -> str:
        if not _is_done(home, block["code"]):
            return block[0]
        skipped.append(SkippedCalls(block["title"].strip(), block["code"]))
        return "#" + "\n" * block[0].count("\n")

    return BLOCK.sub(replace, source), skipped


def wait_for_skipped_calls(home: Home, skipped: list[SkippedCalls]) -> Card:
    """Wait as the calls' waiters would have, because the rest of the cell relies on it. Return the cell's notice."""
    code = "\n".join(calls.code for calls in skipped)
    timeout = StallTimeout(WAIT_TIMEOUT_SECONDS)
    busy = tuple[Database, ...]()
    with suppress(RegionError, KeyboardInterrupt):
        while (busy := _transitioning_databases(home, code)) and not timeout.expired(
            (busy, download_heartbeat())
        ):
            time.sleep(POLL_SECONDS)
    explanation = (
        "These calls weren't sent again. A grader runs them in a new region. To send them here, too, delete the "
        "comments above and below them."
    )
    return Card(
        Status.INFO,
        f"{', '.join(calls.title for calls in skipped)}: already done in the console",
        (("", explanation), *(("Not ready", f"`{item.name}` is still {item.status}.") for item in busy)),
    )


def _is_done(home: Home, code: str) -> bool:
    try:
        recorded = json.loads(_record_path(home, code).read_bytes())
        return bool(recorded == _resource_ids(home, code))
    except OSError, ValueError, RegionError:
        return False


def _record_path(home: Home, code: str) -> Path:
    digest = hashlib.sha256(one_line(code).encode(errors="replace")).hexdigest()
    return home.folder / "course" / "console-calls" / f"{digest[:32]}.json"


def _resource_ids(home: Home, code: str) -> list[str]:
    # A resource that is being deleted counts as gone, because it will be when the cell runs.
    return sorted(item.resource_id for item in _named_databases(home, code) if item.status != DELETING)


def _transitioning_databases(home: Home, code: str) -> tuple[Database, ...]:
    return tuple(item for item in _named_databases(home, code) if TRANSITIONAL_STATUS.fullmatch(item.status))


def _named_databases(home: Home, code: str) -> Iterator[Database]:
    """Yield the clusters and instances whose names occur in `code`. Raises RegionError."""
    if (info := home.info()) is None:
        raise RegionError(NOT_RUNNING_MESSAGE)
    words = set(re.findall(r"[\w-]+", code.lower()))
    try:
        for region in sorted({info.region, *OTHER_REGION.findall(code)}):
            for operation, list_key, name_key, id_key, status_key in RESOURCE_KINDS:
                pages = (
                    _rds_client(dataclasses.replace(info, region=region)).get_paginator(operation).paginate()
                )
                for item in pages.search(list_key):
                    if item[name_key] in words:
                        yield Database(item[name_key], item[id_key], item[status_key])
    except (BotoCoreError, ClientError) as error:
        raise RegionError(f"The region didn't list its databases: {error}") from error


@lru_cache(maxsize=4)
def _rds_client(info: RegionInfo) -> Any:
    return create_region_client(
        info, "rds", read_timeout=REQUEST_TIMEOUT_SECONDS, retries={"total_max_attempts": 1}
    )


class CallSkipper:
    """Skips recorded calls in the cells that an IPython shell runs."""

    def __init__(self, shell: Any, home: Home) -> None:
        self._shell = shell
        self._home = home
        self._skipped: list[SkippedCalls] = []
        shell.events.register("pre_run_cell", self._before_cell)

    def transform(self, lines: list[str]) -> list[str]:
        # A kernel transforms a cell more than once, so the notice can't be shown here.
        source, self._skipped = skip_recorded_calls(self._home, "".join(lines))
        return source.splitlines(keepends=True) if self._skipped else lines

    def _before_cell(self, info: Any) -> None:
        skipped, self._skipped = self._skipped, []
        if skipped and BLOCK.search(info.raw_cell):
            self._shell.display_pub.publish(wait_for_skipped_calls(self._home, skipped).mime_bundle())
