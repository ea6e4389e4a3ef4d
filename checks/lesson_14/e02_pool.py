from aurora_lab.course.exercises import Evidence, Passed, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from .common import verify_no_orders_lost


def _recreate_pool_code(arguments: str) -> str:
    return f"""
pool.close()
pool = open_pool({arguments})
clients.fail_over_with_stale_dns(sell, "fixed")
"""


@exercise(
    "14.2",
    "Fix the pool",
    hints=[
        "The old writer responds, and it hasn't disappeared. What is wrong with a connection to it?",
        "The pool should reject a read-only connection when it opens it, and not during a sale.",
        'Fill in the blank: `pool = open_pool(target_session_attrs="...")`. The pool has to be able to write.',
    ],
    wrong={
        "some-lost": Wrong(
            _recreate_pool_code('options="-c default_transaction_read_only=off"'),
            "The answer cell prints the errors. If they say `read-only`, the pool still keeps connections to the "
            "old writer. That server is healthy, so no timeout or keepalive rejects it. And it is a reader now, "
            "which no setting makes writable.",
        ),
        "all-lost": Wrong(
            _recreate_pool_code('target_session_attrs="read-only"'),
            "No connection in the pool could write, and the answer cell prints why. Set `target_session_attrs` "
            "to `read-write`, with a hyphen.",
        ),
        "no-failover": Wrong(
            """
pool.close()
pool = open_pool(target_session_attrs="read-write")
clients.run_rush(sell, "fixed")
""",
            "Without a failover, any pool works. Keep the cell's last line, which fails over first.",
        ),
    },
)
def check_pool_survives_failover(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that the rush after a failover with stale DNS lost no orders."""
    return verify_no_orders_lost(region, "fixed")
