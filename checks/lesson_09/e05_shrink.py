from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from .common import SMALL_TABLE_BYTES, query_writer

UNDELIVERED = 5000
"""The number of undelivered parcels in the initial load."""
COLUMNS = ("id", "address", "delivered", "note")

_DELETE = 'billed("delete from parcel where delivered")\n'
_RELOAD = "billed(*LOAD)\n"
_REINSERT = """billed('''insert into parcel select n, 'Lane ' || n * 7919 % 40000, false, repeat(md5(n::text), 12)
    from generate_series(10, 50000, 10) n on conflict do nothing''')
"""


@exercise(
    "09.5",
    "Get the space back",
    hints=[
        "A file full of holes is as large as one without. You need a new file, with only what you keep.",
        "Create a table from the rows `where not delivered`, drop the old one, and give the new one its name.",
        "Nearly all of it:\n"
        "billed(\n"
        '    "create table kept as select * from parcel where ...",\n'
        '    "drop table ...",\n'
        '    "alter table kept rename to parcel",\n'
        ")",
    ],
    wrong={
        "only-deleted": Wrong(
            _RELOAD + _DELETE,
            "The rows are gone, but their pages are still there, full of holes. Move what's left into a new table, "
            "and drop the old one.",
            _RELOAD,
        ),
        "only-vacuumed": Wrong(
            _DELETE + 'billed("vacuum parcel")\n',
            "VACUUM makes the holes available to new rows. It gives back empty pages only at the very end of the "
            "table. Move what's left into a new one.",
            _RELOAD,
        ),
        "rewritten-too-early": Wrong(
            _RELOAD + 'billed("vacuum full parcel")\n' + _DELETE,
            (
                "The table was rewritten, but the deleted rows were copied, too. Did `VACUUM FULL` run before the "
                "`DELETE`, or right after it, while the reader could still need them [7.52]? Wait a few seconds, and "
                "run it again. Or copy what's left into a new table, which needs no waiting."
            ),
            _RELOAD,
        ),
        "only-copied": Wrong(
            _DELETE + 'billed("create table kept as select * from parcel where not delivered")\n',
            "A copy frees nothing while the old table is there. If it has every undelivered parcel, drop `parcel`, "
            "and give the copy that name: `alter table ... rename to parcel`.",
            'billed("drop table kept")\n' + _RELOAD,
        ),
        "no-table": Wrong(
            _DELETE + 'billed("create table kept as select * from parcel", "drop table parcel")\n',
            "If you've copied what's left into a new table, give it the old name: `alter table kept rename to "
            "parcel`. If there's no copy, load the parcels again with `billed(*LOAD)`.",
            'billed("drop table kept")\n' + _RELOAD,
        ),
        "lost-parcels": Wrong(
            'billed("delete from parcel where not delivered")\n',
            "Parcels that haven't been delivered yet are missing. Load them again with `billed(*LOAD)`, and keep "
            "every row `where not delivered`.",
            _REINSERT,
        ),
        "old-table-kept": Wrong(
            'billed("create table kept as select * from parcel where not delivered",\n'
            '       "alter table parcel rename to old", "alter table kept rename to parcel")\n',
            "`parcel` is small, but you pay for the whole volume, with every table on it. The space only comes back "
            "when you drop the large one.",
            'billed("drop table old")\n' + _RELOAD,
        ),
    },
    prediction=Prediction(
        "abc",
        "c",
        "The volume shrinks after DROP and TRUNCATE, but not after DELETE [8.35]. A deleted row leaves a hole in its "
        "page, and the page stays.",
        tempting="**a**. Less data, less money.",
        ask="What deletes old rows in your systems, and has anyone ever looked at the size afterward?",
        question="You delete nine out of ten rows from the largest table of an Aurora cluster. Storage is billed "
        "by the GB. When does the storage bill go down?",
    ),
)
def check_space_reclaimed(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that `parcel` is small and has all undelivered parcels, and that no large table remains."""
    query = """
        select count(*) filter (where delivered), count(*) filter (where not delivered and id <= 50000),
               pg_total_relation_size('parcel'), pg_relation_filenode('parcel') <> 'parcel'::regclass::oid,
               (select coalesce(max(vacuum_count), 0) from pg_stat_user_tables where relname = 'parcel')
        from parcel
    """
    if query_writer(region, "select to_regclass('parcel')") == [(None,)]:
        raise Mistake(
            "no-table", "There is no table `parcel`.", "A small one, with every undelivered parcel."
        )
    columns = query_writer(
        region, "select attname::text from pg_attribute where attrelid = 'parcel'::regclass"
    )
    if missing_columns := [name for name in COLUMNS if (name,) not in columns]:
        raise Mistake(
            "lost-columns",
            f"`parcel` has no column `{missing_columns[0]}`.",
            "Every undelivered parcel, with all of its columns.",
            "Load the parcels again with `billed(*LOAD)`, and copy them with `select *`.",
        )
    ((delivered, undelivered, parcel_bytes, is_rewritten, vacuum_count),) = query_writer(region, query)
    seen = (
        f"`parcel` has {undelivered} of the {UNDELIVERED} original parcels that must stay, {delivered} delivered "
        f"ones, and takes {parcel_bytes / 1e6:.1f} MB."
    )
    expected = (
        f"The {UNDELIVERED} undelivered parcels, any that came later, and less than {SMALL_TABLE_BYTES / 1e6:g} "
        "MB."
    )
    if undelivered < UNDELIVERED:
        raise Mistake("lost-parcels", seen, expected)
    if undelivered > UNDELIVERED:
        raise Mistake(
            "copied-twice",
            f"`parcel` has {undelivered} rows for the {UNDELIVERED} original parcels that must stay.",
            "Each of them once.",
            "Were they copied twice? Copy them once more, with `select distinct *`, and replace `parcel` with that.",
        )
    if delivered:
        raise Mistake(
            "nothing-deleted",
            seen,
            expected,
            "Delete the delivered parcels, or leave them out of the new table.",
        )
    if parcel_bytes > SMALL_TABLE_BYTES and (copy := _find_small_copy(region)):
        raise Mistake("only-copied", f"{seen} The small table `{copy}` has the same columns.", expected)
    if parcel_bytes > SMALL_TABLE_BYTES and is_rewritten:
        raise Mistake("rewritten-too-early", seen, expected)
    if parcel_bytes > SMALL_TABLE_BYTES:
        # The initial load runs one VACUUM itself.
        raise Mistake("only-vacuumed" if vacuum_count > 1 else "only-deleted", seen, expected)
    sizes_query = (
        "select relname::text, pg_total_relation_size(relid) from pg_stat_user_tables order by 2 desc"
    )
    for name, table_bytes in query_writer(region, sizes_query):
        if table_bytes > SMALL_TABLE_BYTES:
            raise Mistake(
                "old-table-kept",
                f"The table `{name}` still takes {table_bytes / 1e6:.1f} MB.",
                "The space is free again.",
            )
    return Passed(seen)


def _find_small_copy(region: RegionView) -> str:
    """Return the name of another small, non-empty table with all columns of `parcel`, or ''."""
    query = f"""
        select relname::text from pg_stat_user_tables
        where relname <> 'parcel' and pg_relation_size(relid) between 1 and {SMALL_TABLE_BYTES}
          and (select count(*) from pg_attribute where attrelid = relid and attname in {COLUMNS}) = {len(COLUMNS)}
    """
    return next((str(name) for (name,) in query_writer(region, query)), "")
