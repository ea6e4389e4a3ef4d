from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import require_available, require_cluster
from .common import CLUSTER, MAX_ACUS, MIN_ACUS, capacity_range, query_writer, set_range_code

REQUIRED_CONNECTIONS = 4500


@exercise(
    "06.3",
    "Allow 4,500 connections",
    hints=[
        "Start from the code in the cell above. Its maximum is already large enough.",
        "A minimum of 0 or 0.5 caps the limit at 2,000. Capacity comes in steps of 0.5, so which minimum is next?",
        'Use `"MinCapacity": 1`, and keep the reboot.',
    ],
    wrong={
        "maximum-too-small": Wrong(
            set_range_code(1, 16),
            "That maximum allows too few connections. Use the first one in the table that allows at least 4,500.",
        ),
        "maximum-too-large": Wrong(
            set_range_code(1, 64),
            "Above 32 ACUs, you get no more connections, but a bad query can cost you more. Use a smaller maximum.",
        ),
        "capped": Wrong(
            set_range_code(0.5, 32),
            "A minimum of 0 or 0.5 caps the limit at 2,000, even after a reboot. Choose a larger minimum.",
        ),
        "not-rebooted": Wrong(
            set_range_code(1, 32),
            "The range is right, but the instance keeps its old limit until you reboot it.",
        ),
    },
    prediction=Prediction(
        "abc",
        "b",
        "A maximum of 32 would allow 5,000, but a minimum of 0 or 0.5 caps the limit at 2,000 [5.11].",
        tempting="**a**. That's what the table says. But the minimum matters, too.",
        ask="What is the connection limit of your own database?",
        question="You give a serverless cluster a range of 0.5 to 32 ACUs, and reboot its instance. How many "
        "connections does it allow?",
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
            "Only a minimum of 0 or 0.5 caps the limit [5.11]. The next step up is enough.",
        )
    if max_connections < REQUIRED_CONNECTIONS:
        raise Mistake("not-rebooted", seen, f"At least {REQUIRED_CONNECTIONS:,} connections.")
    return Passed(seen)
