from aurora_lab.course.exercises import Evidence, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..drills import verify_drill

DRILL_MAGIC_LINE = "%%drill florist old-names"

_READ_WRITE_SESSIONS = 'connect_args={"target_session_attrs": "read-write"}'


def _drill_program_code(settings: str, on_error: str = "") -> str:
    return f"""{DRILL_MAGIC_LINE}
import itertools
import os
import time

from sqlalchemy import create_engine, text
from sqlalchemy.exc import SQLAlchemyError

engine = create_engine(os.environ["DATABASE_URL"], {settings})
with engine.begin() as session:
    session.execute(text("create table if not exists bill (number int primary key)"))

for number in itertools.count(1):
    stored = False
    while not stored:
        time.sleep(0.02)
        try:
            with engine.begin() as session:
                query = "insert into bill values (:number) on conflict do nothing"
                session.execute(text(query), {{"number": number}})
            stored = True
        except SQLAlchemyError:
            stored = {on_error or "False"}
"""


@exercise(
    "14.9",
    "Pass the drill",
    needs=(),
    hints=[
        "Which setting kept the shop's pool from connecting to a reader?",
        "It's `target_session_attrs`. SQLAlchemy takes psycopg's settings in the dictionary `connect_args`.",
        "Fill in the blank:\n"
        'engine = create_engine(URL, pool_pre_ping=True, connect_args={"target_session_attrs": ...})',
    ],
    wrong={
        "stopped": Wrong(
            _drill_program_code("pool_pre_ping=True, pool_size=20"),
            "The cell's output shows the program's errors. A connection to the old writer still answers the ping, so "
            "make the engine accept only writable sessions.",
        ),
        "missing": Wrong(
            _drill_program_code(_READ_WRITE_SESSIONS, "True"),
            "The program has to retry a bill until it is stored, and must not skip it.",
        ),
        "never-wrote": Wrong(
            _drill_program_code('connect_args={"target_session_attrs": "read-only"}'),
            "The program never stored a bill. The cell's output shows its last lines. Is "
            "`target_session_attrs` set to `read-write`?",
        ),
    },
    prediction=Prediction(
        "abc",
        "b",
        "A ping only tests whether the server answers, and not whether it can write. The old writer answers as a "
        "reader, so the pool keeps that connection [7.12].",
        tempting="**a**. `pool_pre_ping` is the usual advice, and it does help with broken connections.",
        ask="What does your own health check prove, and what does it miss?",
        question="A program retries after every error, and its SQLAlchemy engine has `pool_pre_ping`. The cluster "
        "fails over, and DNS points to the old writer for a while. What does the program do?",
    ),
)
def check_stale_dns_drill(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that the program stored each bill once, across a failover with stale DNS."""
    return verify_drill(region, DRILL_MAGIC_LINE, "bill")
