from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from .looks import LAST, ask, the_cluster

PROGRAMS = """select application_name, backend_xmin is not null from pg_stat_activity
  where application_name in ('guide', 'screen')"""
SCREEN = "select pid from pg_stat_activity where application_name = 'screen'"
FEW_ROWS = 2500
"""Dead rows that may be left: those of one change of prices are twice as many."""
AGAIN = "hammer.screens()\nhammer.vacuum()"


def _ended(where: str) -> str:
    return f"""
session = psycopg.connect(
    host=hammer.instances()["hammer-3"]["Endpoint"]["Address"], autocommit=True
)
session.execute("select pg_terminate_backend(pid) from pg_stat_activity where {where}")
session.close()
hammer.vacuum()
"""


@exercise(
    "17.4",
    "Let them go",
    hints=[
        "The lowest `feedback_xmin` belongs to the reader that needs the oldest rows.",
        "On that reader: `select pid, application_name, state, backend_xmin from pg_stat_activity`. Whoever has no "
        "`backend_xmin` needs no old rows.",
        "Nearly all of it:\n"
        'session = psycopg.connect(host=hammer.instances()["hammer-3"]["Endpoint"]["Address"], autocommit=True)\n'
        'session.execute("select pg_terminate_backend(pid) from pg_stat_activity where application_name = ...")',
    ],
    wrong={
        "still-there": Wrong(
            'hammer.ask("vacuum full lots")\n',
            "Vacuum has to keep what somebody can still see, and so does `vacuum full`. Which reader has the lowest "
            "`feedback_xmin`? Its sessions show up only in its own `pg_stat_activity`.",
        ),
        "harmed": Wrong(
            _ended("state = 'idle in transaction'"),
            "It was in nobody's way. Did you end both sessions, or was the kernel restarted? Run the cell with "
            "`hammer.screens()` again, and end only the session that has a `backend_xmin`.",
            AGAIN,
        ),
        "not-yet": Wrong(
            _ended("application_name = 'screen'").replace("hammer.vacuum()\n", ""),
            "That session is gone, so run `hammer.vacuum()`. If rows are still not removable, does another session "
            "have a `backend_xmin`, maybe one of your own?",
        ),
    },
    copied=lambda region: int(region.sql(LAST, SCREEN)[0][0]),
    prediction=Prediction(
        "abc",
        "b",
        "All instances share the volume, so a row that somebody on a reader can still see must stay in it.",
        tempting="**a**. That's how it is on the writer. But vacuum has just tried, and it can't.",
        ask="Who could be reading from your replicas for hours without your knowing?",
        question='`vacuum` says that 5,000 rows are "dead but not yet removable". On the writer, nobody has a '
        "transaction open. Who still needs those rows?",
    ),
)
def check_vacuum(region: RegionView, _evidence: Evidence) -> Passed:
    """The program that wanted the old rows is gone, the other one isn't, and neither are there dead rows."""
    the_cluster(region)
    there = {str(name): bool(needs) for name, needs in region.sql(LAST, PROGRAMS)}
    if any(there.values()):
        raise Mistake(
            "still-there",
            "A session on one of the readers still needs the old rows.",
            "That session is ended.",
        )
    # A report's new column ends it, too.
    if "guide" not in there and not ask(region, "select 1 from reports limit 1"):
        raise Mistake("harmed", f"On `{LAST}`, the program `guide` isn't connected.", "It goes on reading.")
    ((dead,),) = ask(region, "select n_dead_tup from pg_stat_user_tables where relname = 'lots'")
    if int(dead) > FEW_ROWS:
        raise Mistake("not-yet", f"The table has {dead} dead rows.", "Vacuum has removed them.")
    left = ", and the program `guide` is still reading" if "guide" in there else ""
    return Passed(f"Vacuum has removed the dead rows{left}.")
