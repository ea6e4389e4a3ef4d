from aurora_lab.course.exercises import Evidence, Passed, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from .common import verify_no_orders_lost


def _recreate_pool_code(arguments: str) -> str:
    return f"""
pool.close()
pool = shop({arguments})
florist.bad_day(sell, "fixed")
"""


@exercise(
    "14.2",
    "Keep them out",
    hints=[
        "The pool should refuse a connection that can't write as soon as it's opened, not find out during a sale.",
        "`shop(...)` takes any libpq setting by name.",
        'Nearly all of it: `pool = shop(target_session_attrs="...")`, with the value for sessions that can write.',
    ],
    wrong={
        "some-lost": Wrong(
            _recreate_pool_code(""),
            "The pool still keeps connections to the old writer. Tell `shop` which kind of session it should accept.",
        ),
        "all-lost": Wrong(
            _recreate_pool_code('target_session_attrs="read-only"'),
            "The pool accepted no session that can write. The answer cell prints why it couldn't connect. It only "
            "needs `target_session_attrs`, set to `read-write`.",
        ),
        "no-failover": Wrong(
            """
pool.close()
pool = shop(target_session_attrs="read-write")
florist.rush(sell, "fixed")
""",
            "On a good day, any pool works. Use `florist.bad_day`, which fails over before the rush.",
        ),
    },
)
def check_pool_survives_failover(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that the rush after a failover with stale DNS lost no orders."""
    return verify_no_orders_lost(region, "fixed")
