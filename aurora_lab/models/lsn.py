"""The Aurora papers' rules for deriving a volume's durable LSN from the LSNs of its segments.

    SCL   of one segment: its chain of records is complete up to here (FACTS 2.22)
    PGCL  of one protection group: a write quorum of its segments is complete up to here (FACTS 2.23)
    VCL   of the volume: every record up to here has met the quorum of its own group (FACTS 2.24, 2.25)
    CPL   a record that ends a mini-transaction, after which the log may be truncated (FACTS 2.26)
    VDL   of the volume: the highest CPL that is not above the VCL (FACTS 2.28)

Each is an inclusive upper bound. The rules only compare LSNs, so they hold both for the papers' consecutive numbers
and for PostgreSQL's byte positions.

A volume of PostgreSQL's WAL is a single protection group. Its VCL is the PGCL, each record ends a mini-transaction,
and its VDL is the end of the last whole record up to the VCL.
"""

from collections.abc import Iterable, Mapping

from aurora_lab.models.quorum import AURORA_QUORUM, Quorum


def protection_group_complete_lsn(scls: Iterable[int], quorum: Quorum = AURORA_QUORUM) -> int:
    """Return the PGCL: the Vw-th largest SCL of the group's segments (FACTS 2.23).

    `scls` has one value per known segment. Segments that have never responded may be omitted, and count as empty.
    Return 0 if fewer than Vw are known, because no LSN is then proven to have a quorum.
    """
    ordered = sorted(scls, reverse=True)
    if len(ordered) > quorum.copies:
        raise ValueError(f"{len(ordered)} segments are too many for the quorum {quorum}.")
    return ordered[quorum.write - 1] if len(ordered) >= quorum.write else 0


def volume_complete_lsn(issued: Iterable[tuple[int, str]], pgcls: Mapping[str, int], before: int = 0) -> int:
    """Return the VCL: the LSN just below the lowest record that its own group's PGCL doesn't cover yet.

    `issued` has the LSN and group of the writer's records, in any order. Records up to an earlier VCL (`before`) may
    be omitted. The lowest PGCL would be wrong, because a group without outstanding records must not hold back the
    volume (FACTS 2.25). The highest PGCL would skip gaps.
    """
    highest = before
    first_incomplete = None
    for lsn, group in issued:
        highest = max(highest, lsn)
        if lsn > pgcls.get(group, 0) and (first_incomplete is None or lsn < first_incomplete):
            first_incomplete = lsn
    return highest if first_incomplete is None else max(before, first_incomplete - 1)


def volume_durable_lsn(cpls: Iterable[int], complete: int) -> int:
    """Return the VDL: the highest CPL up to the VCL `complete`, or 0 if there is none (FACTS 2.28)."""
    return max((cpl for cpl in cpls if cpl <= complete), default=0)
