from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import format_names, read_string, require_cluster
from .common import (
    CLUSTER,
    CONNECTIONS_METRIC,
    CPU_METRIC,
    MAX_READERS,
    POOL_SIZE,
    TARGET_CONNECTIONS,
    WRITER,
    fetch_readers,
    policy_code,
    register_code,
    require_scalable_target,
    require_tracking_config,
)


@exercise(
    "07.1",
    "Register the readers, and add a policy",
    hints=[
        "Copy the code from the task. It has five blanks, written as `...`.",
        "The two capacities and the target are numbers. The metric's name is a string, so it needs quotes.",
        'Use `MinCapacity=0`, `MaxCapacity=6` and `"TargetValue": 2`. The last blank is `"StateValue"`.',
    ],
    wrong={
        "minimum-of-one": Wrong(
            register_code(1) + policy_code() + "app.watch(1)\n",
            "With a minimum of 1, a reader is created regardless of the load. This exercise tests a minimum of 0. "
            "Register with `MinCapacity=0`.",
        ),
        "other-metric": Wrong(
            register_code(0) + policy_code(metric=CPU_METRIC),
            "The policy tracks another metric, which idle connections don't affect. Track the number of connections.",
        ),
        "other-target": Wrong(
            register_code(0) + policy_code(target=8),
            "The target is an average per reader, not a total. Set it to 2 connections.",
        ),
        "other-state": Wrong(
            register_code(0) + policy_code() + 'state = "OK"\n',
            "OK and ALARM both mean that the metric has data, and this one has none. Read the state from "
            "`describe_alarms`.",
        ),
        "no-target": Wrong(
            'state = "INSUFFICIENT_DATA"\n',
            "Call `scaling.register_scalable_target(...)` first, and then add the policy.",
        ),
    },
    variables=("state",),
    prediction=Prediction(
        "abc",
        "c",
        "The metric is an average over the readers. Without a reader, it has no data [6.5].",
        tempting="**a**. Eight connections at two per reader need four readers, but the policy never sees them.",
        ask="What should a system do when its metric has no data?",
        question="A cluster has a writer, no readers, and 8 connections to its reader endpoint. Auto scaling may "
        "add up to 6 readers, with a target of 2 connections each. How many does it add?",
    ),
)
def check_no_metric_without_readers(region: RegionView, evidence: Evidence) -> Passed:
    """Check that the range and policy are right, and that the load on the writer added no reader.

    `state` must show that the alarm has no data.
    """
    readers = fetch_readers(region)
    target = require_scalable_target(region)
    limits = (target["MinCapacity"], target["MaxCapacity"])
    if readers and target["MinCapacity"]:
        raise Mistake(
            "minimum-of-one",
            f"The range is {limits[0]} to {limits[1]}, and there are readers: {format_names(readers)}.",
            "No readers.",
        )
    if readers:
        raise Mistake(
            "a-reader",
            f"There are readers: {format_names(readers)}.",
            "A writer and no readers.",
            "Don't add readers in this exercise. If they come from somewhere else, delete them with "
            "`rds.delete_db_instance(DBInstanceIdentifier=...)`.",
        )
    if limits != (0, MAX_READERS):
        raise Mistake(
            "other-range",
            f"The range is {limits[0]} to {limits[1]}.",
            f"0 to {MAX_READERS}.",
            "Register the target with MinCapacity and MaxCapacity from the exercise.",
        )
    tracking = require_tracking_config(region, CONNECTIONS_METRIC, "other-metric")
    if tracking["TargetValue"] != TARGET_CONNECTIONS:
        raise Mistake(
            "other-target", f"The target is {tracking['TargetValue']:g}.", f"{TARGET_CONNECTIONS:g}."
        )
    cluster = require_cluster(region, CLUSTER)
    connections = [
        connection
        for connection in region.connections(cluster["ReaderEndpoint"])
        if connection.instance == WRITER
    ]
    if len(connections) < POOL_SIZE:
        raise Mistake(
            "no-load",
            f"There were {len(connections)} connections to the reader endpoint.",
            f"{POOL_SIZE} connections.",
            "Run the cell that opens the app's 8 connections, and then your answer.",
        )
    state = read_string(evidence, "state")
    if state != "INSUFFICIENT_DATA":
        raise Mistake(
            "other-state" if state in ("OK", "ALARM") else "no-state",
            f"`state` is {state[:60]}.",
            "The state that CloudWatch shows.",
            "An alarm's state is in its `StateValue` field.",
        )
    return Passed(
        f"{len(connections)} connections to the reader endpoint, all of them on {WRITER}. "
        f"There are no readers, and the alarm's state is {state}."
    )
