from aurora_lab.course.exercises import Evidence, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from .common import verify_no_orders_lost


def _recreate_engine_code(extra_arguments: str) -> str:
    return f"""
engine.dispose()
engine = create_engine(URL, **options{extra_arguments})
florist.bad_day(bill, "accounting, fixed")
"""


@exercise(
    "14.3",
    "The same cure",
    hints=[
        "It's the setting from 14.2. The only question is where SQLAlchemy wants it.",
        "`connect_args` is a dictionary: the setting's name and its value.",
        'Nearly all of it: `engine = create_engine(URL, **options, connect_args={"target_session_attrs": "..."})`',
    ],
    wrong={
        "some-lost": Wrong(
            _recreate_engine_code(""),
            (
                "The engine pings its connections, but connections to a reader pass the ping, too. It should "
                "never have kept them: pass the setting from 14.2 in `connect_args`. (`pool_recycle` also "
                "replaces them, but orders are lost until it does. And keep the name `engine`: `bill` uses it.)"
            ),
        ),
        "all-lost": Wrong(
            _recreate_engine_code(', connect_args={"target_session_attrs": "standby"}'),
            "The engine refuses every session that can write. It needs the same value as the pool in 14.2.",
        ),
        "no-failover": Wrong(
            """
engine.dispose()
engine = create_engine(URL, **options, connect_args={"target_session_attrs": "read-write"})
florist.rush(bill, "accounting, fixed")
""",
            "That was a rush on a quiet day. Only a failover shows whether the engine recovers: call "
            "`florist.bad_day`.",
        ),
    },
    prediction=Prediction(
        "abc",
        "b",
        "The connections that the engine opened while DNS was wrong lead to a reader, and still pass the ping. Those "
        "that it opens later, because it's busy, are fine.",
        tempting="**c**. In 14.9, nothing was stored anymore. But there was only one connection.",
        ask="Which is easier to notice: a program that hangs, or one that loses some of its orders?",
        question="An SQLAlchemy engine with `pool_pre_ping` serves seven customers at a time, and opens more "
        "connections when it's busy. There was a failover, and for a while, DNS led to the old writer. It's "
        "right again now, and 42 bills come in. How many of them are lost?",
    ),
)
def check_engine_survives_failover(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that the SQLAlchemy engine lost no bills in the rush after a failover with stale DNS."""
    return verify_no_orders_lost(region, "accounting, fixed")
