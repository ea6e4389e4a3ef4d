from aurora_lab.common.wording import pluralize
from aurora_lab.course.exercises import Evidence, Mistake, Passed, Pending, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import format_names
from .common import (
    MANUAL_READERS,
    POOL_SIZE,
    WRITER,
    auto_scaled_readers,
    count_sessions,
    fetch_readers,
    policy_code,
    register_code,
    require_scalable_target,
    scale_out_times,
    verify_unchanged_limit_and_target,
)


@exercise(
    "07.2",
    "Trigger a scale-out",
    hints=[
        "The metric counts only connections to readers. `app.count_connections()` shows where the app's are.",
        "They were opened before there was a reader, so they are on the writer. An open connection never moves.",
        "Close them all with `app.set_connections(0)`. Then open new ones.",
    ],
    wrong={
        "still-at-the-writer": Wrong(
            "app.set_connections(8)\n",
            "Which connections does the policy's metric count? And when did the app open these?",
        ),
        "by-the-minimum": Wrong(
            register_code(4),
            "A higher minimum adds readers regardless of the load. Leave it at 0, and let the policy add them.",
        ),
        "other-target": Wrong(
            policy_code(target=0.5),
            "The policy was right, so leave its target at 2. Which connections count toward its metric?",
        ),
        "other-load": Wrong(
            "app.set_connections(0)\napp.set_connections(3)\napp.watch(4)\n",
            "The app needs as many connections as before. Open 8, and then wait with `app.watch(4)`.",
        ),
    },
    prediction=Prediction(
        "abc",
        "c",
        "The target calls for four readers. Your two count toward that [6.4], so auto scaling adds two.",
        tempting="**a**. That's the total, but two readers already exist.",
        ask="What else adds and removes servers in your systems? Do those tools know about each other?",
        question="You've added two readers manually, and they have 8 connections in total. The target is 2 "
        "connections per reader. How many readers does auto scaling **add**?",
    ),
)
def check_first_scale_out(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that the app's connections have moved to the readers, and that the high alarm added readers."""
    readers = fetch_readers(region)
    auto_scaled = auto_scaled_readers(readers)
    if not readers.keys() >= MANUAL_READERS:
        raise Mistake(
            "not-by-hand",
            f"The cluster has these readers: {format_names(readers)}."
            if readers
            else "The cluster has no readers.",
            f"{format_names(MANUAL_READERS)} among them, added by you.",
            "Add both with `rail.add_instance(...)`. Without a reader, the policy has no metric.",
        )
    minimum = require_scalable_target(region)["MinCapacity"]
    if minimum > len(MANUAL_READERS):
        raise Mistake("by-the-minimum", f"The minimum is {minimum}.", "Readers that the high alarm added.")
    verify_unchanged_limit_and_target(region)
    available = [name for name, reader in readers.items() if reader["DBInstanceStatus"] == "available"]
    on_readers = sum(count_sessions(region, name) for name in available)
    expected = f"The app's {POOL_SIZE} connections on the readers."
    on_writer = count_sessions(region, WRITER)
    # One session on the writer may be the learner's own, in a terminal.
    if on_writer > 1:
        raise Mistake(
            "still-at-the-writer",
            f"The readers have {on_readers} of the connections, and the writer has {on_writer}.",
            expected,
        )
    if on_readers != POOL_SIZE:
        raise Mistake("other-load", f"The readers have {pluralize(on_readers, 'connection')}.", expected)
    if not (auto_scaled and scale_out_times(region)):
        raise Pending(
            "not-yet",
            "The connections are on the readers, but auto scaling hasn't added a reader yet.",
            "At least one reader added by auto scaling.",
            "The high alarm takes three minutes. Wait with `app.watch(4)`.",
        )
    return Passed(
        f"Auto scaling added {len(auto_scaled)} readers to your {len(MANUAL_READERS)}, so there are {len(readers)} "
        f"for {POOL_SIZE} connections."
    )
