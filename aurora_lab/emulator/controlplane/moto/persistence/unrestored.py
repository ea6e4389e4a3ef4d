"""Tells the user about stored records that can't be restored, and keeps them in the state file."""

import logging
import traceback
import uuid
from contextlib import suppress
from typing import Final

from aurora_lab.common.home import Home
from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.startup_notices import add_startup_notice
from aurora_lab.emulator.controlplane.store import Document, Kind, Store

log = logging.getLogger(__name__)

REPLACED_RECORD: Final = Kind[Document]("ReplacedRecord")
"""An unrestored record whose id or name a new resource has taken."""


def report_unrestored(home: Home, subject: str, error: Exception) -> None:
    """Log the failure, and leave a notice for `aurora-lab start`. `subject` is like "the bucket shop"."""
    # The error's message may quote the record, which may hold a secret or key material.
    frames = "".join(traceback.format_tb(error.__traceback__))
    log.error("could not restore %s: %s\n%s", subject, type(error).__name__, frames)
    with suppress(OSError):  # A full disk must not keep the other records from being restored.
        add_startup_notice(home, _explain(subject))


def unrestored_error(subject: str) -> AwsError:
    """Return the error for a request that needs such a resource. "Not found" would suggest that it was deleted."""
    return AwsError("ResourceNotRestored", _explain(subject), 409, sender=False)


def keep_replaced_record(store: Store, kind: Kind[Document], name: str) -> None:
    """Move an unrestored record out of the way of a new resource."""
    copy = {"Kind": kind, "Id": name, "Record": store.get_uncached(kind, name)}
    store.put(REPLACED_RECORD, str(uuid.uuid4()), copy)
    store.delete(kind, name)


def _explain(subject: str) -> str:
    return (
        f"The local Aurora region could not restore {subject}. Its record is kept in the state file, and the "
        "region's log has the cause. Update aurora-lab and restart the region, or create the resource again."
    )
