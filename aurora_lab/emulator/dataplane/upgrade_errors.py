"""Finds out why `pg_upgrade` failed. Its output only names a file, so these files are read:

log/pg_upgrade_internal.log    the checks, with an explanation of a failed one
log/pg_upgrade_dump_OID.log    the restore of a database's schema in the new version, up to the first error
NAME.txt                       the objects that a check has found
"""

import re
from pathlib import Path

from aurora_lab.common.wording import one_line
from aurora_lab.emulator.runtime.server_log import read_log_from

OUTPUT_DIR = "pg_upgrade_output.d"
MAX_LISTED_OBJECTS = 5
_DATABASE_LINE = re.compile(r'connecting to new database "(.*)"')
_CREATING_LINE = re.compile(r"pg_restore: creating (.*)")
_ERROR_LINE = re.compile(r"pg_(?:restore|dump): error: (?:could not execute query: ERROR:\s+)?(.*)")
_CONNECTION_LOST = re.compile(
    "server closed the connection|administrator command|is shutting down|connection to server .* failed"
)
"""Errors that only follow from another error. Databases are restored in parallel, and when one fails, the others lose
their server.
"""
_FAILED_CHECK = re.compile(r"^\S.*\bfatal\s*$(.*)", re.MULTILINE | re.DOTALL)
_OBJECT_LIST_PATH = re.compile(r"^\s*(/.*\.txt)\s*$", re.MULTILINE)
_TRAILING_HINT = re.compile(r"\s*(A list of|Consult the last|You can find).*", re.DOTALL)


def explain_upgrade_failure(data: Path) -> str:
    """Return why `pg_upgrade` failed, as a sentence without a period, or an empty string if unknown."""
    restore_errors = [
        _parse_restore_error(read_log_from(file, 0))
        for file in sorted(data.glob(f"{OUTPUT_DIR}/*/log/pg_upgrade_dump_*.log"))
    ]
    if errors := sorted(
        filter(None, restore_errors), key=lambda message: bool(_CONNECTION_LOST.search(message))
    ):
        return errors[0]
    for file in data.glob(f"{OUTPUT_DIR}/*/log/pg_upgrade_internal.log"):
        if check_error := _parse_check_error(read_log_from(file, 0)):
            return check_error
    return ""


def _parse_restore_error(text: str) -> str:
    error = _ERROR_LINE.search(text)
    if error is None:
        return ""
    reason = error[1].strip().rstrip(".")
    preceding = text[: error.start()]
    databases = _DATABASE_LINE.findall(preceding)
    created_objects = _CREATING_LINE.findall(preceding)
    if not databases or not created_objects:
        return reason
    failed_object = created_objects[-1].replace('"', "")
    return (
        f"the new version does not accept the {failed_object} in the database {databases[-1]}: {reason}. "
        "Change or drop it before the upgrade"
    )


def _parse_check_error(text: str) -> str:
    match = _FAILED_CHECK.search(text)
    if match is None:
        return ""
    message = one_line(_TRAILING_HINT.sub("", match[1])).rstrip(".")
    message = message[:1].lower() + message[1:]
    names: list[str] = []
    for file in _OBJECT_LIST_PATH.findall(match[1]):
        names += [one_line(line) for line in read_log_from(Path(file), 0).splitlines() if line.strip()]
    listing = list_objects(names)
    return f"{message} ({listing})" if listing else message


def list_objects(names: list[str]) -> str:
    """Join the first few names for a message."""
    shown = ", ".join(names[:MAX_LISTED_OBJECTS])
    return f"{shown}, …" if len(names) > MAX_LISTED_OBJECTS else shown
