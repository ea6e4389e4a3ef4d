from aurora_lab.course.exercises import Evidence, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import verify_drill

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
    "Get it through",
    leaves="",
    hints=[
        "What did the pool in 14.2 need, to avoid keeping connections to a reader?",
        "`target_session_attrs`, for sessions that can write. SQLAlchemy takes psycopg's settings in `connect_args`, a "
        "dictionary.",
        "Nearly all of it:\n"
        'engine = create_engine(URL, pool_pre_ping=True, connect_args={"target_session_attrs": ...})',
    ],
    wrong={
        "stopped": Wrong(
            _drill_program_code("pool_pre_ping=True, pool_size=20"),
            "The program's connection leads to the old writer, which is a reader now. It passes every test, so the "
            "pool keeps it. Have the engine accept only sessions that can write, as in 14.2.",
        ),
        "missing": Wrong(
            _drill_program_code(_READ_WRITE_SESSIONS, "True"),
            "The engine is fine now. But a bill that can't be stored has to be tried again, not left out.",
        ),
        "never-wrote": Wrong(
            _drill_program_code('connect_args={"target_session_attrs": "read-only"}'),
            "The program never stored a bill. The drill shows its last lines, which say why. Is "
            "`target_session_attrs` set to `read-write`, as in 14.2?",
        ),
    },
    prediction=Prediction(
        "abc",
        "b",
        "A ping asks whether somebody answers, not whether they can write. The old writer answers, as a reader, so the "
        "pool keeps the connection [7.12].",
        tempting="**a**. `pool_pre_ping` is the first answer in every forum, and it does help when connections are "
        "really broken.",
        ask="What does your own health check prove, and what doesn't it?",
        question="After an error, a program tries the same bill again. Its SQLAlchemy engine has "
        "`pool_pre_ping`, which tests each connection before it's lent out. Then there's a failover, and for a "
        "while, DNS still leads to the old writer. What happens to the program?",
    ),
)
def check_stale_dns_drill(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that the program stored each bill once, across a failover with stale DNS."""
    return verify_drill(region, DRILL_MAGIC_LINE, "bill")
