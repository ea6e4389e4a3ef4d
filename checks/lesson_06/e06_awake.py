from aurora_lab.course.exercises import Evidence, Mistake, Passed, Pending, Prediction, Wrong, exercise, need
from aurora_lab.course.region_view import RegionView

from ..common import require_available, require_cluster
from .common import CLUSTER, PAUSING_EVENT, WRITER, instance_events, is_paused, query_writer

DEFAULT_AUTO_PAUSE_SECONDS = 300
"""The default of `SecondsUntilAutoPause` (FACTS 5.14)."""
CULPRIT = "tills"
PROGRAMS = ("website", CULPRIT, "report")


@exercise(
    "06.6",
    "Let it sleep",
    hints=[
        "Who's in the list of connections, besides you? And which of the three programs never closes what it opens?",
        "`with psycopg.connect(...)` closes the connection at the end of the block. One program doesn't use `with`, "
        "but its object has a method to close the connection.",
        'Nearly all of it:\nculprit = "..."\ntills.close()\nuntil_asleep(...)',
    ],
    wrong={
        "still-open": Wrong(
            'culprit = "tills"\n',
            "You found the culprit, but its connection is still open. Close it with `tills.close()`, then wait. If "
            "you've done that: is there a second `Tills()` in another variable?",
        ),
        "other-wait": Wrong(
            """
scaling = {"MinCapacity": 0, "MaxCapacity": 16, "SecondsUntilAutoPause": 3600}
rds.modify_db_cluster(DBClusterIdentifier="ferry", ServerlessV2ScalingConfiguration=scaling)
settle()
culprit = "tills"
""",
            "The time until the pause isn't the problem: while a connection is open, the timer never starts. Set "
            "it back to 300, and close the connection.",
            """
scaling = {"MinCapacity": 0, "MaxCapacity": 16, "SecondsUntilAutoPause": 300}
rds.modify_db_cluster(DBClusterIdentifier="ferry", ServerlessV2ScalingConfiguration=scaling)
settle()
""",
        ),
        "other-program": Wrong(
            'culprit = "website"\ntills.close()\nuntil_asleep("ferry-1")\n',
            "That program uses `with`, which closes the connection at the end. Which one was connected the whole time?",
            "tills = Tills()\n",
        ),
    },
    variables=("culprit",),
    prediction=Prediction(
        "abc",
        "b",
        "Any open user connection prevents the pause, even an idle one [5.18].",
        tempting="**a**. Nobody is working, so it should sleep.",
        ask="Which program of yours holds a connection open all night? What would that cost?",
        question="A serverless instance, `ferry-1`, may pause after 5 minutes. Every program has run its last "
        "query for today, but one of them, the tills, still has an idle connection to it. When does `ferry-1` pause?",
    ),
)
def check_idle_connection_closed(region: RegionView, evidence: Evidence) -> Passed:
    """Check that the connection that kept the writer awake is closed, and that the writer has paused."""
    cluster = require_available(require_cluster(region, CLUSTER))
    auto_pause_seconds = cluster.get("ServerlessV2ScalingConfiguration", {}).get("SecondsUntilAutoPause")
    if auto_pause_seconds is None:
        raise Mistake(
            "minimum-above-0",
            "The minimum is above 0, so the cluster never pauses.",
            "A minimum of 0.",
            "Set it back: `give(0, 16)`.",
        )
    if auto_pause_seconds != DEFAULT_AUTO_PAUSE_SECONDS:
        raise Mistake(
            "other-wait",
            f"The cluster pauses after {auto_pause_seconds} seconds.",
            f"A pause after {DEFAULT_AUTO_PAUSE_SECONDS} seconds.",
        )
    culprit = str(need(evidence, "culprit")).strip()
    named_programs = [name for name in PROGRAMS if name.removesuffix("s") in culprit.lower()]
    if named_programs != [CULPRIT]:
        raise Mistake(
            "other-program" if len(named_programs) == 1 else "no-program",
            f"`culprit` is {culprit[:100]}.",
            "The program that kept the writer awake.",
            f"Name one of the three: {', '.join(PROGRAMS)}.",
        )
    if not is_paused(region, WRITER):
        if [text for _, text in instance_events(region, WRITER)[-1:]] == [PAUSING_EVENT]:
            raise Pending(
                "pausing", f"`{WRITER}` has begun to pause.", "It's paused.", "Check again in a moment."
            )
        clients = query_writer(
            region,
            "select coalesce(nullif(application_name, ''), 'a client without a name') from pg_stat_activity"
            " where backend_type = 'client backend' and usename = 'purser' order by 1",
        )
        client_names = ", ".join(str(name) for (name,) in clients)
        if client_names:
            raise Mistake(
                "still-open" if (CULPRIT,) in clients else "other-connection",
                f"`{WRITER}` is awake. Connected: {client_names}.",
                "It's paused.",
                "The tills are gone, but any connection keeps it awake. Is this one of yours, in a cell or a terminal? "
                "Close it, then wait.",
            )
        raise Pending(
            "not-yet",
            f"`{WRITER}` is awake, and `purser` has no connection to it.",
            "It's paused.",
            'That takes at least 300 AWS seconds without a connection. `until_asleep("ferry-1")` waits for it. If it '
            "stays awake: is another user connected, or is someone connected to a reader?",
        )
    return Passed(f"With the connection from the {CULPRIT} closed, `{WRITER}` has paused.")
