from dataclasses import replace

from ..failover_exercise import define_failover_exercise
from .common import CLUSTER

check_program_survived = replace(
    define_failover_exercise("05.11", CLUSTER, needs="05.4"),
    hints=[
        "For step 1, catch `psycopg.OperationalError`, too. Connecting can also fail, so it belongs in the `try`.",
        "Before the insert, connect again if the session is closed. For step 2, change only the SQL.",
        "Fill in the rest:\n"
        "        try:\n"
        "            if session.closed:\n"
        "                session = psycopg.connect(autocommit=True, connect_timeout=5)\n"
        '            session.execute("insert into orders values (%s) on conflict ...", [number])\n'
        "            ...\n"
        "        except (psycopg.errors.ReadOnlySqlTransaction, ...) as error:",
    ],
)
