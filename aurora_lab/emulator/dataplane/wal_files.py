"""Lists, compares, trims and rebuilds folders of WAL files, such as the storage nodes' copies.

A copy has the files that pg_receivewal writes: complete segments under their full names, the partial one with
the suffix `.partial`, and timeline history files. A partial segment has its full size from the start, so only
its content shows how far it is written. Segment names have 24 hexadecimal digits, eight for the timeline and
sixteen for the segment, so they sort in WAL order.

After a writer has died, the copies may end at different points. A receiver may have been killed while it created
a segment. The writer may have died inside a record whose first segment the storage nodes have completed; the next
writer then opens before that record, and lacks the WAL after it. And a reader may have replayed WAL that no read
quorum has. The functions in this module handle these cases: they decide what to truncate, and which server has more
WAL.
"""

import re
from collections.abc import Callable, Collection, Iterable, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from secrets import token_hex

from aurora_lab.emulator.dataplane.hard_links import copy_atomically, link_or_copy
from aurora_lab.emulator.runtime.base import Runtime, ToolError

SEGMENT_PATTERN = re.compile("[0-9A-F]{24}")
HISTORY_PATTERN = re.compile(r"[0-9A-F]{8}\.history")
PARTIAL_SUFFIX = ".partial"
_HISTORY_LINE = re.compile(r"^(\d+)\t([0-9A-F]+/[0-9A-F]+)", re.MULTILINE)
_LAST_RECORD_ERROR = re.compile("error in WAL record at ([0-9A-F]+/[0-9A-F]+)")
_NO_RECORD_ERRORS = ("could not find a valid record", "invalid WAL segment size")
"""PostgreSQL's messages for a segment without a whole record, and for one that has just been created."""
_ZERO_PAGE = bytes(8192)
_MAX_LSN = 1 << 64
"""A sentinel greater than any LSN, used for a segment that is valid to its end."""

SEGMENT_BYTES = 1 << 20
"""The size of every segment, set by the template."""
_MAX_SAFE_SEGMENTS = 48
"""How many of a server's newest segments are safe to copy. It keeps 64 (`wal_keep_size`), and recycles older ones."""


@dataclass(frozen=True, slots=True)
class SegmentFile:
    """A complete or partial WAL segment on disk."""

    name: str
    """24 hexadecimal digits."""
    file: Path

    @property
    def is_complete(self) -> bool:
        return self.file.suffix != PARTIAL_SUFFIX


def newest_segment(folder: Path) -> SegmentFile | None:
    """Return the last segment of the newest timeline in a folder, or None if there is none."""
    segments = [SegmentFile(file.name.removesuffix(PARTIAL_SUFFIX), file) for file in list_files(folder)]
    segments = [segment for segment in segments if SEGMENT_PATTERN.fullmatch(segment.name)]
    return max(segments, key=lambda segment: (segment.name, segment.is_complete), default=None)


def complete_segments(folder: Path) -> list[Path]:
    """Return the complete segments in a folder, oldest first."""
    return sorted(file for file in list_files(folder) if SEGMENT_PATTERN.fullmatch(file.name))


def end_lsn(folder: Path) -> int:
    """Return the LSN up to which the WAL in a folder is written, or 0 if it has none."""
    segment = newest_segment(folder)
    if segment is None:
        return 0
    try:
        size = segment.file.stat().st_size
        written_bytes = size if segment.is_complete else len(read_written_bytes(segment.file))
    except OSError:  # just renamed
        return 0
    # Records begin at multiples of eight.
    return segment_start_lsn(segment.name, size) + min(size, (written_bytes + 7) & ~7)


def read_written_bytes(segment: Path) -> bytes:
    """Return a segment's content without its zero padding. Raise OSError."""
    content = segment.read_bytes()
    end = len(content)
    # Strip whole pages first. `rstrip` checks single bytes, which costs a tenth of an idle region's CPU time.
    while content.endswith(_ZERO_PAGE, 0, end):
        end -= len(_ZERO_PAGE)
    return content[:end].rstrip(b"\0")


def segment_start_lsn(segment: str, size: int = SEGMENT_BYTES) -> int:
    """Return the LSN at which a segment begins. `size` is the segment size in bytes."""
    return (int(segment[8:16], 16) << 32) + int(segment[16:24], 16) * size


def parse_timeline(name: str) -> int:
    """Return the timeline of a segment or a history file."""
    return int(name[:8], 16)


def segment_number(segment: str) -> int:
    """Return a segment's number, ignoring its timeline."""
    return segment_start_lsn(segment) // SEGMENT_BYTES


def parse_lsn(text: str) -> int:
    """Return the number that PostgreSQL prints as `16/B374D848`."""
    high, low = text.split("/")
    return (int(high, 16) << 32) + int(low, 16)


def read_timeline_ends(history: Path) -> dict[int, int]:
    """Return the LSN at which each earlier timeline ends, from a history file. Raise OSError."""
    lines = _HISTORY_LINE.findall(history.read_text(encoding="ascii"))
    return {int(timeline): parse_lsn(lsn) for timeline, lsn in lines}


def find_longest_copy(runtime: Runtime, root: Path, copies: Mapping[str, Path]) -> str | None:
    """Return the name of the copy with the most WAL, or None if none has any.

    If several copies end in the same segment, pg_waldump decides which has more valid records, because the bytes
    after the last valid record may be left from earlier WAL. Raise ToolError.
    """
    ends = {
        name: segment for name, folder in copies.items() if (segment := newest_segment(folder)) is not None
    }
    if not ends:
        return None
    newest_name = max(end.name for end in ends.values())
    ends = {name: end for name, end in ends.items() if end.name == newest_name}
    for name, end in ends.items():
        if end.is_complete:
            return name
    distinct: dict[bytes, str] = {}
    for name, end in ends.items():
        distinct.setdefault(end.file.read_bytes(), name)
    names = list(distinct.values())
    if len(names) == 1:
        return names[0]
    with ThreadPoolExecutor(len(names)) as threads:
        last_records = threads.map(
            lambda name: last_valid_record_lsn(runtime, root, ends[name], copies[name].parent), names
        )
    # Even if no record begins in the segment, one may end there, so break ties by the number of written bytes.
    written_bytes = [len(read_written_bytes(ends[name].file)) for name in names]
    return max(zip(last_records, written_bytes, names, strict=True))[2]


def link_for_replay(
    runtime: Runtime, source: Path, target: Path, segments: Collection[str] | None = None
) -> None:
    """Fill `target` with hard links to the WAL in `source`, without `.partial`, so that a server can replay it.

    Nothing may write to `source` meanwhile. `segments` selects the complete segments, by default all.
    """
    end = newest_segment(source)
    runtime.make_folder(target)
    for file in list_files(source):
        is_selected = segments is None or file.name in segments
        if (is_selected and SEGMENT_PATTERN.fullmatch(file.name)) or HISTORY_PATTERN.fullmatch(file.name):
            link_or_copy(file, target / file.name)
    if end is not None and not end.is_complete:
        link_or_copy(end.file, target / end.name)


def trim_copy(folder: Path, keep_count: int, can_remove: Callable[[Path], bool]) -> None:
    """Remove old complete segments, keeping the newest `keep_count`. Stop at the first that can't be removed."""
    for segment in complete_segments(folder)[:-keep_count]:
        if not can_remove(segment):
            break
        segment.unlink(missing_ok=True)


def trim_copies(folders: Iterable[Path], keep_count: int, can_remove: Callable[[Path], bool]) -> None:
    """Trim all copies in parallel. A removal may wait for the disk, so one thread can't keep up with six receivers."""
    if oversized := [folder for folder in folders if len(complete_segments(folder)) > keep_count]:
        with ThreadPoolExecutor(len(oversized)) as threads:
            list(threads.map(lambda folder: trim_copy(folder, keep_count, can_remove), oversized))


def rebuild_copy(runtime: Runtime, peer: Path, target: Path, segments: Collection[str] | None = None) -> None:
    """Replace `target` with a copy of a peer's WAL. The peer may keep receiving. Raise ToolError.

    `segments` selects the complete segments, by default all.
    """
    suffix = token_hex(4)
    staging = target.with_name(f"staging-{suffix}")
    temp_dir = target.with_name(f"{target.name}.new-{suffix}")
    try:
        link_for_replay(runtime, peer, staging, segments)
        # Mark the newest segment as partial, so that the receiver requests it from the writer again, from its
        # beginning.
        if (end := newest_segment(staging)) is not None:
            end.file.rename(staging / (end.name + PARTIAL_SUFFIX))
        runtime.copy_tree(staging, temp_dir)
        runtime.remove_tree(target)
        temp_dir.rename(target)
    except OSError as error:  # The peer has just completed or trimmed a segment.
        raise ToolError(f"{target.name} could not be rebuilt from {peer.name}: {error}") from error
    finally:
        runtime.remove_tree(staging)
        runtime.remove_tree(temp_dir)


def truncate_after_segment(folder: Path, end: str) -> int:
    """Remove the files after the segment `end`, and make that one partial. Return the number of changed files.

    The later WAL was never acknowledged and later writers lack it, so the receiver would request its continuation
    forever. The segment `end` is received again from its beginning.
    """
    changed = 0
    for file in list_files(folder):
        name = file.name.removesuffix(PARTIAL_SUFFIX)
        if HISTORY_PATTERN.fullmatch(name):
            is_beyond = name[:8] > end[:8]
        elif SEGMENT_PATTERN.fullmatch(name):
            is_beyond = name[:8] > end[:8] or name[8:] > end[8:]
            if not is_beyond and name[8:] == end[8:] and name == file.name:
                _make_partial(file)
                changed += 1
        else:
            is_beyond = False
        if is_beyond:
            file.unlink()
            changed += 1
    return changed


def _make_partial(segment: Path) -> None:
    """Turn a complete segment into a partial one. Copy it first, because the archive has a hard link to it."""
    copy_atomically(segment, segment)
    segment.rename(segment.with_name(segment.name + PARTIAL_SUFFIX))


def list_files(folder: Path) -> list[Path]:
    try:
        return list(folder.iterdir())
    except FileNotFoundError:
        return []


def last_valid_record_lsn(runtime: Runtime, root: Path, segment: SegmentFile, temp_parent: Path) -> int:
    """Return the LSN of a segment's last valid record: 0 if none begins in it, _MAX_LSN if the segment is full.

    Temporary files are created in `temp_parent`. Raise ToolError.
    """
    # pg_waldump needs the full name. Use a separate folder, because several checks run at once.
    folder = temp_parent / f"check-{token_hex(4)}"
    runtime.make_folder(folder)
    try:
        link_or_copy(segment.file, folder / segment.name)
        runtime.run_tool(root, "pg_waldump", "--quiet", f"--path={folder}", segment.name)
        return _MAX_LSN
    except ToolError as error:
        if any(message in str(error) for message in _NO_RECORD_ERRORS):
            return 0
        match = _LAST_RECORD_ERROR.search(str(error))
        if match is None:
            # Don't guess after an unknown error, because the copy could be judged shorter than it is.
            raise
        return parse_lsn(match[1])
    finally:
        runtime.remove_tree(folder)


def truncate_to_writer(wal_dir: Path, last_valid_segment: str | None, writer_wal: Path) -> int:
    """Remove the WAL in `wal_dir` that the writer lacks. Return the number of changed files.

    That is all WAL after `last_valid_segment`, and the WAL of each earlier timeline after the writer forked from it.
    A receiver with such a segment would request the rest of it forever.
    """
    changed = drop_truncated_partials(wal_dir)
    if last_valid_segment is not None:
        changed += truncate_after_segment(wal_dir, last_valid_segment)
    last_segments = {
        timeline: (lsn - 1) // SEGMENT_BYTES for timeline, lsn in _timeline_ends(writer_wal).items()
    }
    for file in list_files(wal_dir):
        name = file.name.removesuffix(PARTIAL_SUFFIX)
        if SEGMENT_PATTERN.fullmatch(name) and segment_number(name) > last_segments.get(
            parse_timeline(name), segment_number(name)
        ):
            file.unlink()
            changed += 1
    end = newest_segment(wal_dir)
    if (
        end is not None
        and end.is_complete
        and last_segments.get(parse_timeline(end.name)) == segment_number(end.name)
    ):
        # A receiver can't start at the very end of an earlier timeline. Receiving the segment again moves it on to
        # the next timeline.
        _make_partial(end.file)
        changed += 1
    return changed


def drop_truncated_partials(wal_dir: Path) -> int:
    """Remove segments that a killed receiver was just creating. Return their number.

    A receiver first fills a new file with zeros. A file below its full size has no WAL yet, but the receiver would
    refuse to continue with it.
    """
    truncated = [
        file
        for file in list_files(wal_dir)
        if file.suffix == PARTIAL_SUFFIX and file.stat().st_size != SEGMENT_BYTES
    ]
    for file in truncated:
        file.unlink()
    return len(truncated)


def drop_superseded_partials(wal_dir: Path) -> None:
    """Remove partial segments of earlier timelines once the next timeline has completed the same segment.

    That segment contains all their valid WAL.
    """
    newest_by_number = {file.name[8:]: file.name for file in complete_segments(wal_dir)}
    for file in list_files(wal_dir):
        name = file.name.removesuffix(PARTIAL_SUFFIX)
        if (
            file.suffix == PARTIAL_SUFFIX
            and SEGMENT_PATTERN.fullmatch(name)
            and name < newest_by_number.get(name[8:], "")
        ):
            file.unlink(missing_ok=True)


def copy_wal_for_lagging_nodes(
    runtime: Runtime, writer_wal: Path, target: Path, copies: Iterable[Path]
) -> None:
    """Copy earlier segments that some storage node hasn't completed, and history files, to a new `pg_wal`.

    If the new server becomes the writer, the nodes will need the rest of those segments. A base backup doesn't include
    them, and if there is no write quorum, no other node may have them either. Raise ToolError.
    """
    copies = list(copies)
    node_ends = [end.name[8:] for copy in copies if (end := newest_segment(copy)) is not None]
    first = min((file.name[8:] for file in complete_segments(target)), default="")
    available = complete_segments(writer_wal)
    # Skip the writer's oldest segments, which it may recycle at any time. Count their age back from the target's
    # first segment, not from the writer's last file: the later files may be preallocated ones without WAL, and after
    # a long replay most files are.
    to_copy = [
        file
        for file in available
        if min(node_ends, default=first) <= file.name[8:] < first
        and segment_number(f"{file.name[:8]}{first}") - segment_number(file.name) <= _MAX_SAFE_SEGMENTS
    ]
    newest_timeline_name = max((file.name[:8] for file in available), default="")
    existing = {file.name for file in list_files(target)}
    histories = {file.name: file for folder in (*copies, writer_wal) for file in list_files(folder)}
    to_copy += [
        file
        for name, file in histories.items()
        if HISTORY_PATTERN.fullmatch(name) and name[:8] <= newest_timeline_name and name not in existing
    ]
    if not to_copy:
        return
    suffix = token_hex(4)
    staging = target.with_name(f"staging-{suffix}")
    temp_dir = target.with_name(f"copied-{suffix}")
    runtime.make_folder(staging)
    try:
        for file in to_copy:
            link_or_copy(file, staging / file.name)
        runtime.copy_tree(staging, temp_dir)
        for file in list_files(temp_dir):
            file.rename(target / file.name)
    except OSError as error:
        raise ToolError(f"WAL could not be copied from {writer_wal}: {error}") from error
    finally:
        runtime.remove_tree(staging)
        runtime.remove_tree(temp_dir)


def recent_segment_names(pg_wal: Path, current: str, count: int) -> list[str]:
    """Return the newest `count` segments of a running server, up to the `current` one.

    Later files are preallocated and have no WAL. The oldest ones may be recycled at any time.
    """
    names = [file.name for file in complete_segments(pg_wal) if file.name[8:] <= current[8:]]
    return sorted(names, key=lambda name: name[8:])[-min(count, _MAX_SAFE_SEGMENTS) :]


def has_all_records(runtime: Runtime, root: Path, pg_wal: Path, replayed_lsn: int, copy: Path) -> bool:
    """Return whether a standby that has stopped receiving has every whole record of `copy`.

    The segments in `copy` have no `.partial` suffix. A standby with all records must not be given the copy: it would
    replace its last segment with the copy's shorter one, and lose WAL that it has replayed. Raise ToolError.
    """
    end = newest_segment(copy)
    if end is None:
        return True
    start = segment_start_lsn(end.name)
    local_end = SegmentFile(end.name, pg_wal / end.name)
    if not local_end.file.exists():
        has_later_segment = any(
            file.name[:8] == end.name[:8] and file.name > end.name for file in complete_segments(pg_wal)
        )
        return has_later_segment and replayed_lsn >= start + SEGMENT_BYTES
    with ThreadPoolExecutor(2) as threads:
        copy_lsn, local_lsn = threads.map(
            lambda segment: last_valid_record_lsn(runtime, root, segment, copy.parent), (end, local_end)
        )
    if copy_lsn == 0:
        # The segment has at most the end of one record.
        return replayed_lsn > start
    return local_lsn >= copy_lsn


def has_diverged(pg_wal: Path, replayed_lsn: int, others: Iterable[Path]) -> bool:
    """Return whether a server has replayed its timeline beyond the point where a newer one forked from it.

    Such a server can never reach the newer timeline.
    """
    end = newest_segment(pg_wal)
    timeline = 0 if end is None else parse_timeline(end.name)
    return any(
        replayed_lsn > _timeline_ends(folder).get(timeline, replayed_lsn) for folder in (pg_wal, *others)
    )


def newest_timeline(folder: Path) -> int:
    """Return the newest timeline with a segment or history file in a folder, or 0 if there is none."""
    names = (file.name.removesuffix(PARTIAL_SUFFIX) for file in list_files(folder))
    return max(
        (
            parse_timeline(name)
            for name in names
            if SEGMENT_PATTERN.fullmatch(name) or HISTORY_PATTERN.fullmatch(name)
        ),
        default=0,
    )


def _timeline_ends(pg_wal: Path) -> dict[int, int]:
    """Return the LSN at which a server left each earlier timeline, from its newest history file."""
    histories = sorted(file for file in list_files(pg_wal) if HISTORY_PATTERN.fullmatch(file.name))
    with suppress(OSError, IndexError):
        return read_timeline_ends(histories[-1])
    return {}
