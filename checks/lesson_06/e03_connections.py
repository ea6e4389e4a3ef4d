from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import require_available, require_cluster
from .common import CLUSTER, MAX_ACUS, MIN_ACUS, capacity_range, query_writer

REQUIRED_CONNECTIONS = 4500


@exercise(
    "06.3",
    "Forty-five hundred connections",
    leaves="",
    hints=[
        (
            "Look at the table: what's the first maximum that allows at least 4,500 connections? Set it, and see "
            "what `limit()` says."
        ),
        "With a minimum of 0 or 0.5, the limit stays at 2,000. The range has steps of half an ACU: which one comes "
        "next? And nothing changes without a reboot.",
        "Nearly all of it:\ngive(1, ...)\nreboot()",
    ],
    wrong={
        "maximum-too-small": Wrong(
            "give(1, 16)\n",
            "In the table, 16 ACUs only allow 3,360 connections. Take the first maximum there with at least 4,500.",
        ),
        "maximum-too-large": Wrong(
            "give(1, 64)\n",
            "A larger maximum allows no more connections, and it raises the cap on your bill: one bad query can "
            "use all of it. A smaller one from the table will do.",
        ),
        "capped": Wrong(
            "give(0.5, 32)\n",
            "With a minimum of 0 or 0.5, you never get more than 2,000, even after a reboot. Choose a larger minimum.",
        ),
        "not-rebooted": Wrong(
            "give(1, 32)\n",
            "The range is right. But the server started with the old value and keeps it until you reboot.",
        ),
    },
    prediction=Prediction(
        "abc",
        "b",
        "A maximum of 32 would allow 5,000, but with a minimum of 0 or 0.5, the limit is capped at 2,000 [5.11].",
        tempting="**a**. You raised the maximum and restarted, as the documentation says. The minimum matters, too.",
        ask="How many connections does your database accept today, before it refuses the next one?",
        question="A new application will open up to 4,500 connections. You give a serverless cluster a range "
        "of 0.5 to 32 ACUs, and reboot the instance. How many connections does it allow?",
    ),
)
def check_max_connections(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that the cluster has the smallest range that allows 4,500 connections.

    The writer must have been rebooted since the range was set.
    """
    min_acus, max_acus = capacity_range(require_available(require_cluster(region, CLUSTER)))
    (max_connections,) = query_writer(
        region, "select setting::integer from pg_settings where name = 'max_connections'"
    )[0]
    seen = f"The range is {min_acus:g} to {max_acus:g} ACUs; `max_connections` is {max_connections:,}."
    if max_acus < 2 * MAX_ACUS:
        raise Mistake(
            "maximum-too-small", seen, f"A maximum from the table, for {REQUIRED_CONNECTIONS:,} connections."
        )
    if max_acus > 2 * MAX_ACUS:
        raise Mistake(
            "maximum-too-large",
            seen,
            f"The smallest maximum in the table for {REQUIRED_CONNECTIONS:,} connections.",
        )
    if min_acus <= MIN_ACUS:
        raise Mistake("capped", seen, f"At least {REQUIRED_CONNECTIONS:,} connections.")
    if min_acus > 1:
        raise Mistake(
            "minimum-too-large",
            seen,
            "The smallest minimum that works.",
            "Only 0 and 0.5 are capped [5.11]. The steps above them, half an ACU each, aren't.",
        )
    if max_connections < REQUIRED_CONNECTIONS:
        raise Mistake("not-rebooted", seen, f"At least {REQUIRED_CONNECTIONS:,} connections.")
    return Passed(seen)
