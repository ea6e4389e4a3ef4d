from aurora_lab.course.exercises import Evidence, Mistake, Passed, Prediction, Wrong, exercise
from aurora_lab.course.region_view import RegionView

from ..common import format_names, read_string
from .common import (
    CLUSTER,
    CONNECTIONS_METRIC,
    DELETE_READERS_CODE,
    DEREGISTER_CODE,
    MAX_READERS,
    PASSENGERS,
    TARGET_CONNECTIONS,
    WRITER,
    fetch_readers,
    require_scalable_target,
    require_tracking_config,
)


def _register_with_policy_code(
    min_capacity: int = 0, target_value: float = 2, metric: str = "DatabaseConnections"
) -> str:
    return f"""
scaling.register_scalable_target(**TARGET, MinCapacity={min_capacity}, MaxCapacity=6)
scaling.put_scaling_policy(
    **TARGET,
    PolicyName="connections",
    PolicyType="TargetTrackingScaling",
    TargetTrackingScalingPolicyConfiguration={{
        "TargetValue": {target_value},
        "PredefinedMetricSpecification": {{"PredefinedMetricType": "RDSReaderAverage{metric}"}},
    }},
)
"""


@exercise(
    "07.1",
    "Register, and wait",
    hints=[
        "Two calls. The first says what to scale, and within which range; the second says which metric to use, and "
        "its target.",
        "`TARGET` goes into both calls, with two asterisks. The metric goes into the policy's configuration, which "
        "is a dictionary inside a dictionary.",
        "Nearly all of it:\n"
        "scaling.register_scalable_target(**TARGET, MinCapacity=..., MaxCapacity=...)\n"
        "scaling.put_scaling_policy(**TARGET, PolicyName='connections', PolicyType='TargetTrackingScaling',\n"
        "    TargetTrackingScalingPolicyConfiguration={\n"
        "        'TargetValue': ..., 'PredefinedMetricSpecification': METRIC})\n"
        "watch(4, minutes=6)\n"
        "state = alarms()['High'][...]",
    ],
    wrong={
        "minimum-of-one": Wrong(
            _register_with_policy_code(min_capacity=1) + "while not readers():\n    time.sleep(0.2)\n",
            "With a minimum of 1, a reader is created whether anyone comes or not. This part shows what a minimum of "
            "0 does, so remove the reader, and register with MinCapacity=0.",
            DEREGISTER_CODE + DELETE_READERS_CODE,
        ),
        "other-metric": Wrong(
            _register_with_policy_code(metric="CPUUtilization"),
            "That policy watches the readers' CPU, so it doesn't notice passengers who are connected and do nothing. "
            "Track the connections.",
            DEREGISTER_CODE,
        ),
        "other-target": Wrong(
            _register_with_policy_code(target_value=8),
            "The target applies to each reader, not to all of them together: 2 connections per reader, and as many "
            "readers as that takes.",
            DEREGISTER_CODE,
        ),
        "other-state": Wrong(
            _register_with_policy_code() + 'state = "OK"\n',
            "OK and ALARM both mean that there's an average to compare with the target. Here, nothing is being "
            "measured at all. Get the state from CloudWatch, as in the last step.",
            DEREGISTER_CODE,
        ),
    },
    variables=("state",),
    prediction=Prediction(
        "abc",
        "c",
        "The metric is an average over the readers. Without a reader, there's no metric [6.5].",
        tempting="**a**. Eight passengers, two per reader: the arithmetic is right, and yet nothing happens.",
        ask="What would you want a system to do when it can't measure?",
        question="A cluster has a writer and no readers. Auto scaling may add up to 6, and its target is 2 "
        "connections per reader. Now there are 8 passengers with a connection each. How many readers will there "
        "be?",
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
            "A writer and no readers: this part shows what happens then.",
            "Remove them with `rds.delete_db_instance(DBInstanceIdentifier=...)`, and start this part over.",
        )
    if limits != (0, MAX_READERS):
        raise Mistake(
            "other-range",
            f"The range is {limits[0]} to {limits[1]}.",
            f"0 to {MAX_READERS}.",
            "Register the target again, with MinCapacity and MaxCapacity from the exercise.",
        )
    tracking = require_tracking_config(region, CONNECTIONS_METRIC, "other-metric")
    if tracking["TargetValue"] != TARGET_CONNECTIONS:
        raise Mistake(
            "other-target", f"The target is {tracking['TargetValue']:g}.", f"{TARGET_CONNECTIONS:g}."
        )
    cluster = region.cluster(CLUSTER) or {}
    connections = [
        connection
        for connection in region.connections(cluster["ReaderEndpoint"])
        if connection.instance == WRITER
    ]
    if len(connections) < PASSENGERS:
        raise Mistake(
            "no-load",
            f"There were {len(connections)} connections to the reader endpoint.",
            f"{PASSENGERS} passengers.",
            "Call `board(8)`, then `watch(4, minutes=6)`.",
        )
    state = read_string(evidence, "state")
    if state != "INSUFFICIENT_DATA":
        raise Mistake(
            "other-state" if state in ("OK", "ALARM") else "no-state",
            f"`state` is {state[:60]}.",
            "The state that CloudWatch shows.",
            "An alarm's state is the text in its field `StateValue`.",
        )
    return Passed(
        f"{len(connections)} connections to the reader endpoint, all of them on {WRITER}. No readers. The alarm: "
        f"{state}."
    )
