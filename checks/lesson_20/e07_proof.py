from aurora_lab.course.exercises import Evidence, Mistake, Passed, Wrong, exercise
from aurora_lab.course.region_view import RegionView
from aurora_lab.course.scenarios.lesson_20 import OLD_INSTANCE, TRIAL_CLUSTER

from ..common import read_number_dict, require_available_writer
from .common import NEW_CLUSTER, read_orders, require_new_cluster, require_old_instance, require_trial_writer


def _answer(expression: str, explanation: str) -> Wrong:
    source = f"""
def count_missing(host):
    stored = {{row[0] for row in lab.query(host, "select id from orders")}}
    return {expression}

missing = {{"trial": count_missing(trial_host), "new": count_missing(new_host)}}
"""
    return Wrong(source, explanation)


@exercise(
    "20.7",
    "Count the lost orders",
    variables=["missing"],
    hints=[
        "`confirmed` and `stored` are both sets of order numbers. Add a `return` line to the function.",
        "For two sets, `a - b` has the elements of `a` that aren't in `b`.",
        "Subtract `stored` from `confirmed`, and return the `len` of the result.",
    ],
    wrong={
        "constant": _answer(
            "0",
            "A test that can't fail proves nothing. `shop-trial` is missing every order placed after the dump: "
            "count those.",
        ),
        "no-return": _answer(
            "print(len(confirmed - stored))",
            "The function has to give the count back with `return`. `print` only displays it.",
        ),
        "negative": _answer(
            "len(confirmed) - len(stored)",
            "The table also has the orders from before this lesson, so the row count doesn't tell you much. "
            "Compare the order numbers themselves.",
        ),
        "other-count": _answer(
            "max(confirmed) - max(stored)",
            "Count the numbers that are in `confirmed`, but not in `stored`. An order can be lost anywhere, not only "
            "at the end.",
        ),
    },
)
def check_proof(region: RegionView, evidence: Evidence) -> Passed:
    """Compare the counts with the databases. Each confirmed order is on the old instance or on the new cluster."""
    answer = evidence.get("missing")
    if isinstance(answer, dict) and isinstance(answer.get("trial"), list):
        raise Mistake(
            "not-counted",
            "Your function returns a collection of order numbers.",
            "The number of missing orders.",
            "Count them with `len(...)`.",
        )
    if isinstance(answer, dict) and answer.get("trial", 0) is None:
        raise Mistake("no-return", "Your function returns `None`.", "The number of missing orders.")
    missing = read_number_dict(evidence, "missing", "trial", "new")
    require_old_instance(region)
    trial = read_orders(region, require_trial_writer(region))
    new = read_orders(region, require_available_writer(region, require_new_cluster(region)))
    confirmed = read_orders(region, OLD_INSTANCE) | new
    seen = (
        f"Your function returns {missing['trial']:,.0f} for `{TRIAL_CLUSTER}`, "
        f"and {missing['new']:,.0f} for `{NEW_CLUSTER}`."
    )
    expected = "For each cluster, the number of confirmed orders that it is missing."
    if min(missing["trial"], missing["new"]) < 0:
        raise Mistake("negative", seen, expected)
    if missing["trial"] == 0 and confirmed - trial:
        raise Mistake("constant", seen, expected)
    if (missing["trial"], missing["new"]) != (len(confirmed - trial), len(confirmed - new)):
        raise Mistake("other-count", seen, expected)
    if missing["new"]:
        raise Mistake(
            "orders-lost",
            seen,
            f"No order is missing on `{NEW_CLUSTER}`.",
            "Your function is right, and has found lost orders. Correct the cutover.",
        )
    return Passed(
        f"`{NEW_CLUSTER}` has all {len(confirmed):,} confirmed orders. `{TRIAL_CLUSTER}` is missing "
        f"{len(confirmed - trial):,}."
    )
