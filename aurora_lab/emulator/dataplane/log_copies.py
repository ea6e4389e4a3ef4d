"""Copies of the log in folders: how far each reaches, which is the longest, and how to cut one off.

A copy has the files that pg_receivewal writes: finished segments under their full names, the unfinished one
with the suffix `.partial`, and the timelines' histories. An unfinished segment has its full size from the
beginning, so only its content shows how far it is written. Segment names are 24 hexadecimal digits, eight for
the timeline and sixteen for the segment, so they sort in the order of the log.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterable, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from secrets import token_hex

from aurora_lab.emulator.dataplane.layout import copy_file, link
from aurora_lab.emulator.runtime.base import Runtime, ToolError

SEGMENT = re.compile("[0-9A-F]{24}")
HISTORY = re.compile(r"[0-9A-F]{8}\.history")
PARTIAL = ".partial"
_SWITCH = re.compile(r"^(\d+)\t([0-9A-F]+)/([0-9A-F]+)", re.MULTILINE)
_LAST_RECORD = re.compile("error in WAL record at ([0-9A-F]+)/([0-9A-F]+)")
_NO_RECORD = ("could not find a valid record", "invalid WAL segment size")
"""PostgreSQL's messages about a segment without a whole record, and about one that has just been begun."""
_ZEROS = bytes(8192)
_COMPLETE = 1 << 64
"""Beyond any position: a segment that is valid to its end."""


@dataclass(frozen=True, slots=True)
class Last:
    """The last segment of a copy."""

    name: str
    """24 hexadecimal digits."""
    file: Path

    @property
    def complete(self) -> bool:
        return self.file.suffix != PARTIAL


def last(folder: Path) -> Last | None:
    """The last segment in a folder, on the newest timeline; None where there is none."""
    found = [Last(file.name.removesuffix(PARTIAL), file) for file in files(folder)]
    found = [each for each in found if SEGMENT.fullmatch(each.name)]
    return max(found, key=lambda each: (each.name, each.complete), default=None)


def finished(folder: Path) -> list[Path]:
    """The finished segments, oldest first."""
    return sorted(file for file in files(folder) if SEGMENT.fullmatch(file.name))


def reach(folder: Path) -> int:
    """The byte of the log up to which a copy's files are written; 0 for an empty copy."""
    found = last(folder)
    if found is None:
        return 0
    try:
        size = found.file.stat().st_size
        filled = size if found.complete else len(written(found.file))
    except OSError:  # just renamed
        return 0
    # Records begin at multiples of eight.
    return start_of(found.name, size) + min(size, (filled + 7) & ~7)


def written(segment: Path) -> bytes:
    """A segment's content, without the zeros that fill its file. Raises OSError."""
    content = segment.read_bytes()
    end = len(content)
    # `rstrip` alone checks single bytes: that took a tenth of an idle region's time.
    while content.endswith(_ZEROS, 0, end):
        end -= len(_ZEROS)
    return content[:end].rstrip(b"\0")


def start_of(segment: str, size: int) -> int:
    """The position at which a segment begins; `size` in bytes."""
    return (int(segment[8:16], 16) << 32) + int(segment[16:24], 16) * size


def forks(history: Path) -> dict[int, int]:
    """The byte of the log at which each earlier timeline ends, by a history file. Raises OSError."""
    found = _SWITCH.findall(history.read_text(encoding="ascii"))
    return {int(timeline): (int(high, 16) << 32) + int(low, 16) for timeline, high, low in found}


def longest(runtime: Runtime, root: Path, copies: Mapping[str, Path]) -> str | None:
    """The name of the copy that reaches furthest; None if there is no log at all.

    If several copies end in the same segment, PostgreSQL itself finds the one with more valid records: the
    bytes after the last valid record may be left from earlier log. Raises ToolError.
    """
    ends = {name: found for name, folder in copies.items() if (found := last(folder)) is not None}
    if not ends:
        return None
    furthest = max(end.name for end in ends.values())
    ends = {name: end for name, end in ends.items() if end.name == furthest}
    for name, end in ends.items():
        if end.complete:
            return name
    different: dict[bytes, str] = {}
    for name, end in ends.items():
        different.setdefault(end.file.read_bytes(), name)
    names = list(different.values())
    if len(names) == 1:
        return names[0]
    with ThreadPoolExecutor(len(names)) as threads:
        valid = threads.map(lambda name: last_valid(runtime, root, ends[name], copies[name].parent), names)
    # If no record begins in the segment, one may still end there: then the copy with more bytes has it.
    filled = [len(written(ends[name].file)) for name in names]
    return max(zip(valid, filled, names, strict=True))[2]


def put_together(runtime: Runtime, copy: Path, target: Path, segments: Collection[str] | None = None) -> None:
    """Make `target` a folder with all of a copy's log under full names, as hard links, for a server.

    Nothing may write to the copy meanwhile. `segments`: the finished segments to include, by default all.
    """
    end = last(copy)
    runtime.make_folder(target)
    for file in files(copy):
        wanted = segments is None or file.name in segments
        if (wanted and SEGMENT.fullmatch(file.name)) or HISTORY.fullmatch(file.name):
            link(file, target / file.name)
    if end is not None and not end.complete:
        link(end.file, target / end.name)


def trim(folder: Path, kept: int, may_go: Callable[[Path], bool]) -> None:
    """Remove the oldest finished segments, except the newest `kept`, up to the first that may not go yet."""
    for segment in finished(folder)[:-kept]:
        if not may_go(segment):
            break
        segment.unlink(missing_ok=True)


def trim_all(folders: Iterable[Path], kept: int, may_go: Callable[[Path], bool]) -> None:
    """Trim all copies at once. A removal may wait for the disk: one thread can't keep up with six receivers."""
    if long := [folder for folder in folders if len(finished(folder)) > kept]:
        with ThreadPoolExecutor(len(long)) as threads:
            list(threads.map(lambda folder: trim(folder, kept, may_go), long))


def rebuild(runtime: Runtime, peer: Path, target: Path, segments: Collection[str] | None = None) -> None:
    """Make `target` a new copy of a peer's log. The peer may go on receiving. Raises ToolError.

    `segments`: the finished segments to include, by default all.
    """
    mark = token_hex(4)
    staging, making = target.with_name(f"staging-{mark}"), target.with_name(f"{target.name}.new-{mark}")
    try:
        put_together(runtime, peer, staging, segments)
        # The peer's unfinished segment is received again from the writer, from its beginning.
        if (end := last(staging)) is not None:
            end.file.rename(staging / (end.name + PARTIAL))
        runtime.copy_tree(staging, making)
        runtime.remove_tree(target)
        making.rename(target)
    except OSError as error:  # The peer has just finished or trimmed a segment.
        raise ToolError(f"{target.name} could not be rebuilt from {peer.name}: {error}") from error
    finally:
        runtime.remove_tree(staging)
        runtime.remove_tree(making)


def cut(folder: Path, end: str) -> int:
    """Remove a copy's files beyond the segment `end`, and reopen that segment. Returns how many changed.

    The log beyond was never acknowledged, and later writers don't have it: the copy would ask for more of it
    forever. The segment itself is received again from its beginning.
    """
    removed = 0
    for file in files(folder):
        name = file.name.removesuffix(PARTIAL)
        if HISTORY.fullmatch(name):
            beyond = name[:8] > end[:8]
        elif SEGMENT.fullmatch(name):
            beyond = name[:8] > end[:8] or name[8:] > end[8:]
            if not beyond and name[8:] == end[8:] and name == file.name:
                _reopen(file)
                removed += 1
        else:
            beyond = False
        if beyond:
            file.unlink()
            removed += 1
    return removed


def _reopen(segment: Path) -> None:
    """Make a finished segment unfinished, as a file of its own: the backup has a link to the finished one."""
    copy_file(segment, segment)
    segment.rename(segment.with_name(segment.name + PARTIAL))


def files(folder: Path) -> list[Path]:
    try:
        return list(folder.iterdir())
    except FileNotFoundError:
        return []


def last_valid(runtime: Runtime, root: Path, end: Last, beside: Path) -> int:
    """Where a segment's last valid record begins; 0 if none begins in it, _COMPLETE for a full one.

    `beside`: a folder for temporary files. Raises ToolError.
    """
    # The tool needs the full name. Each check has its own folder, because several run at a time.
    folder = beside / f"check-{token_hex(4)}"
    runtime.make_folder(folder)
    try:
        link(end.file, folder / end.name)
        runtime.tool(root, "pg_waldump", "--quiet", f"--path={folder}", end.name)
        return _COMPLETE
    except ToolError as error:
        if any(sign in str(error) for sign in _NO_RECORD):
            return 0
        found = _LAST_RECORD.search(str(error))
        if found is None:
            # Without a clear message, never take a copy to be shorter than it is.
            raise
        return (int(found[1], 16) << 32) + int(found[2], 16)
    finally:
        runtime.remove_tree(folder)


# Where copies of a dead writer's log end: what to cut off or drop, and which server has more.
#
# Copies don't all end at the same place. A receiver may have been killed while it began a segment. A writer may have
# died in the middle of a record whose first segment the storage nodes have finished: the next writer opens before
# that record, and lacks the log behind it. And a reader may have replayed log that no read quorum has.

SEGMENT_BYTES = 1 << 20
"""The size of every segment, set by the template."""
_SAFE_SEGMENTS = 48
"""The newest segments that are safe to copy, of the 64 that a server keeps (`wal_keep_size`)."""


def fit(copy: Path, annulled_from: str | None, writer: Path) -> int:
    """Cut off log that the writer, with its log in the folder `writer`, lacks. Returns how many files
    changed.

    That is all log beyond the segment `annulled_from`, and on each earlier timeline beyond the point where
    the writer left it. A receiver with a later segment there would ask for the rest of it forever.
    """
    removed = mend(copy)
    if annulled_from is not None:
        removed += cut(copy, annulled_from)
    kept = {timeline: (position - 1) // SEGMENT_BYTES for timeline, position in _left_at(writer).items()}
    for file in files(copy):
        name = file.name.removesuffix(PARTIAL)
        if SEGMENT.fullmatch(name) and _number(name) > kept.get(int(name[:8], 16), _number(name)):
            file.unlink()
            removed += 1
    end = last(copy)
    if end is not None and end.complete and kept.get(int(end.name[:8], 16)) == _number(end.name):
        # Received again, it leads to the next timeline; no receiver may begin at an earlier one's end.
        _reopen(end.file)
        removed += 1
    return removed


def mend(copy: Path) -> int:
    """Drop a segment that a killed receiver was just creating. Returns the number of dropped files.

    A receiver first fills a new file with zeros: a file without its full size has no log yet, but the
    receiver would refuse to continue with it.
    """
    short = [file for file in files(copy) if file.suffix == PARTIAL and file.stat().st_size != SEGMENT_BYTES]
    for file in short:
        file.unlink()
    return len(short)


def drop_left_behind(copy: Path) -> None:
    """Drop earlier timelines' unfinished last segments, once the next timeline has finished the same segment.

    The next timeline's segment contains all of their log that counts.
    """
    newest = {file.name[8:]: file.name for file in finished(copy)}
    for file in files(copy):
        name = file.name.removesuffix(PARTIAL)
        if file.suffix == PARTIAL and SEGMENT.fullmatch(name) and name < newest.get(name[8:], ""):
            file.unlink(missing_ok=True)


def bring_log(runtime: Runtime, writer: Path, target: Path, copies: Iterable[Path]) -> None:
    """Give a new server, with its log in `target`, earlier segments that some copy hasn't finished, and the
    histories of earlier timelines.

    If the server becomes the writer, the storage nodes will need the rest of those segments. A base backup
    doesn't have it and, without a write quorum, no other copy may. Raises ToolError.
    """
    copies = list(copies)
    behind = [end.name[8:] for copy in copies if (end := last(copy)) is not None]
    first = min((file.name[8:] for file in finished(target)), default="")
    there = finished(writer)
    # The writer may reuse its oldest segments at any time. Segments after the target's first are preallocated
    # files without log: after a long replay there are more of them than of the others.
    wanted = [
        file
        for file in there
        if min(behind, default=first) <= file.name[8:] < first
        and _number(f"{file.name[:8]}{first}") - _number(file.name) <= _SAFE_SEGMENTS
    ]
    newest = max((file.name[:8] for file in there), default="")
    known = {file.name for file in files(target)}
    histories = {file.name: file for folder in (*copies, writer) for file in files(folder)}
    wanted += [
        file
        for name, file in histories.items()
        if HISTORY.fullmatch(name) and name[:8] <= newest and name not in known
    ]
    if not wanted:
        return
    mark = token_hex(4)
    staging, making = target.with_name(f"staging-{mark}"), target.with_name(f"copied-{mark}")
    runtime.make_folder(staging)
    try:
        for file in wanted:
            link(file, staging / file.name)
        runtime.copy_tree(staging, making)
        for file in files(making):
            file.rename(target / file.name)
    except OSError as error:
        raise ToolError(f"Log could not be copied from {writer}: {error}") from error
    finally:
        runtime.remove_tree(staging)
        runtime.remove_tree(making)


def newest(writer: Path, current: str, count: int) -> list[str]:
    """The newest segments of a running server, with its log in the folder `writer`, up to the `current` one.

    Later files are preallocated, without log, and the oldest ones may be reused at any time.
    """
    there = [file.name for file in finished(writer) if file.name[8:] <= current[8:]]
    return sorted(there, key=lambda name: name[8:])[-min(count, _SAFE_SEGMENTS) :]


def covers(runtime: Runtime, root: Path, own: Path, replayed: int, copy: Path) -> bool:
    """Whether a server that has stopped receiving has every whole record of a copy (under full names).

    `own`: its `pg_wal`; `replayed`: the byte up to which it has replayed. A server with all of them must not
    be given the copy: it would take the copy's shorter last segment for its own, and miss log that it has
    replayed. Raises ToolError.
    """
    end = last(copy)
    if end is None:
        return True
    start = start_of(end.name, SEGMENT_BYTES)
    mine = Last(end.name, own / end.name)
    if not mine.file.exists():
        later = any(file.name[:8] == end.name[:8] and file.name > end.name for file in finished(own))
        return later and replayed >= start + SEGMENT_BYTES
    with ThreadPoolExecutor(2) as threads:
        theirs, ours = threads.map(lambda each: last_valid(runtime, root, each, copy.parent), (end, mine))
    if theirs == 0:
        # The segment has at most the end of one record.
        return replayed > start
    return ours >= theirs


def has_strayed(own: Path, replayed: int, others: Iterable[Path]) -> bool:
    """Whether a server has replayed its timeline beyond the point where a newer one left it.

    `own`: its `pg_wal`; `replayed`: the byte up to which it has replayed. No log leads such a server to the
    newer timeline.
    """
    end = last(own)
    timeline = 0 if end is None else int(end.name[:8], 16)
    return any(replayed > _left_at(folder).get(timeline, replayed) for folder in (own, *others))


def newest_timeline(folder: Path) -> int:
    """The newest timeline with log or a history in a folder; 0 if there is none."""
    names = (file.name.removesuffix(PARTIAL) for file in files(folder))
    return max(
        (int(name[:8], 16) for name in names if SEGMENT.fullmatch(name) or HISTORY.fullmatch(name)), default=0
    )


def _number(segment: str) -> int:
    """A segment's number in the log, whatever its timeline."""
    return start_of(segment, SEGMENT_BYTES) // SEGMENT_BYTES


def _left_at(writer: Path) -> dict[int, int]:
    """The byte of the log at which a server left each earlier timeline, from its newest history."""
    histories = sorted(file for file in files(writer) if HISTORY.fullmatch(file.name))
    with suppress(OSError, IndexError):
        return forks(histories[-1])
    return {}
