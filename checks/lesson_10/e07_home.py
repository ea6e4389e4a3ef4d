from aurora_lab.course.exercises import Evidence, Mistake, Passed, Pending, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..looks import number
from .looks import at_home, need_oregon, need_rescue, the_world, writer_of

GB, MILLIONS, HOURS = 100, 300, 730
STORAGE, WRITES, INSTANCE = 0.10, 0.20, 0.26


@exercise(
    "10.7",
    "Price it, and go home",
    hints=[
        "For the price: which item on the list goes away when nobody reads the copy? For the move: the refusal tells "
        "you what's missing.",
        "`headless` is storage plus replicated writes. And a writer is an instance, which Oregon doesn't have.",
        "Nearly all of it:\n"
        "headless = 100 * 0.10 + 300 * ...\n"
        "full = headless + 730 * ...\n"
        "oregon.add(...)\n"
        "move(oregon)",
    ],
    wrong={
        "free-writes": Wrong(
            "headless = 100 * 0.10\nfull = headless + 730 * 0.26\n",
            "The writes that cross the ocean are missing. You pay for them for every copy, with or without an "
            "instance, and even on I/O-Optimized [8.8].",
        ),
        "only-the-instance": Wrong(
            "headless = 0\nfull = 730 * 0.26\n",
            "Without an instance, the copy is still a volume: someone is storing 100 GB, and the writes keep coming.",
        ),
        "one-hour": Wrong(
            "headless = 100 * 0.10 + 300 * 0.20\nfull = headless + 0.26\n",
            "$0.26 is the price of one hour (2026-07), and a month has 730.",
        ),
        "still-in-ireland": Wrong(
            "headless = 100 * 0.10 + 300 * 0.20\nfull = headless + 730 * 0.26\nmove(oregon)\n",
            "The prices are right. But `oregon` has no instance, and a headless cluster can't take over [9.4]. Give it "
            "one, then move.",
        ),
    },
    variables=("full", "headless"),
    prediction=Prediction(
        "abc",
        "c",
        "The storage does the copying [9.2]. You only need an instance to read the copy, or to let it take over.",
        tempting="**a**. No instance, no database: that's how it looks on the map.",
        ask="What would a copy without an instance be good for?",
        question="Ireland is the writer of a global database, and Oregon has a copy, just in case. You delete "
        "the only instance in Oregon. What happens to the copy?",
    ),
)
def check_home(region: RegionView, evidence: Evidence) -> Passed:
    """Both prices of the copy, and the writer in Oregon."""
    full, headless = number(evidence, "full"), number(evidence, "headless")
    storage, writes, instance = GB * STORAGE, MILLIONS * WRITES, HOURS * INSTANCE
    seen = f"`full` is {full:,.2f}, and `headless` is {headless:,.2f}."
    expected = "Dollars a month, just for the copy in Oregon."
    copy = storage + writes

    def are(for_full: float, for_headless: float) -> bool:
        return abs(full - for_full) <= 1 and abs(headless - for_headless) <= 1

    if are(storage + instance, storage):
        raise Mistake("free-writes", seen, expected)
    if are(instance, 0) or are(copy + instance, 0):
        raise Mistake("only-the-instance", seen, expected)
    if abs(headless - copy) <= 1 and abs(full - headless - INSTANCE) < 0.01:
        raise Mistake("one-hour", seen, expected)
    if are(12 * (copy + instance), 12 * copy):
        raise Mistake("a-year", seen, expected, "That's what it costs in a whole year. Divide both by 12.")
    if are(copy, copy + instance):
        raise Mistake(
            "swapped", seen, expected, "The two are swapped: `headless` is the one without an instance."
        )
    if abs(headless - copy) > 1:
        raise Mistake(
            "other-headless",
            seen,
            expected,
            f"`headless` isn't right yet. It has two parts: {GB} GB of storage, and {MILLIONS} million writes, which "
            "are priced by the million. What does each come to?",
        )
    if abs(full - copy - instance) > 1:
        raise Mistake(
            "other-price",
            seen,
            expected,
            f"`headless` is right. `full` is all of that, plus one instance for {HOURS} hours.",
        )
    need_oregon(region)
    need_rescue(region)
    world = the_world(region)
    now = writer_of(world)
    home = at_home(region, "oregon").cluster("oregon")
    if now != "oregon" and world["Status"] != "available":
        raise Pending(
            "on-the-way",
            f"{seen} `{now}` is the writer, and a move is in progress.",
            "`oregon` is the writer again.",
            "Run `oregon.settle()`, which waits until it's done. Then check again.",
        )
    if now != "oregon" and home and home["DBClusterMembers"]:
        raise Mistake(
            "not-moved",
            f"{seen} `{now}` writes.",
            "`oregon` is the writer again.",
            "The prices are right, and `oregon` has an instance. Now it can take over: run `move(oregon)`, "
            "without adding another one.",
        )
    if now != "oregon":
        raise Mistake("still-in-ireland", f"{seen} `{now}` writes.", "`oregon` is the writer again.")
    return Passed(f"{seen} `oregon` is the writer again.")
