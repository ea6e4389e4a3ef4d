"""The methods that `lab.cluster(...)` had in earlier releases, and where they are now.

New scenarios need no entry here.
"""

from __future__ import annotations

from pkgutil import resolve_name
from typing import Any

RENAMED_METHODS = {
    "about": "describe",
    "add": "add_instance",
    "remove": "delete_instances",
    "settle": "wait_until_available",
    "becomes": "wait_for_status",
    "metric": "wait_for_metric",
    "ask": "query",
    "kill": "kill_writer",
}
SCENARIO_METHODS = {
    "aurora_lab.course.scenarios.lesson_06:ServerlessScenario": {
        "curve": "metric_points",
        "busy": "generate_load",
        "calm": "wait_for_min_capacity",
        "draw": "plot_capacity",
        "diary": "print_pause_events",
        "until_asleep": "wait_until_paused",
    },
    "aurora_lab.course.scenarios.lesson_07:AutoScalingScenario": {
        "activities": "scaling_activities",
        "alarms": "alarms",
        "watch_readers": "watch_readers",
        "scaling": "autoscaling",
    },
    "aurora_lab.course.scenarios.lesson_08:FailoverScenario": {
        "watch": "watch",
        "show": "plot_attempts",
        "lose_answer": "lose_commit_ack",
    },
    "aurora_lab.course.scenarios.drill:DrillScenario": {"drill": "run_drill"},
    "aurora_lab.course.scenarios.trials:ConnectionCutScenario": {"trials": "run_trials"},
    "aurora_lab.course.scenarios.lesson_14:FlowerShopScenario": {
        "open_shop": "set_up",
        "rush": "run_rush",
        "bad_day": "fail_over_with_stale_dns",
        "each": "query_each_connection",
        "proxy": "create_proxy",
        "visit": "run_clients",
        "alive": "count_live_connections",
        "again": "log_in_twice",
        "close_shop": "tear_down",
    },
    "aurora_lab.course.scenarios.lesson_15:ParcelDepotScenario": {
        "open_depot": "set_up",
        "scan": "scan_parcels_during",
        "open_window": "run_maintenance_window",
        "allow_logical_replication": "enable_logical_replication",
        "deployment": "describe_deployment",
        "close_depot": "tear_down",
    },
    "aurora_lab.course.scenarios.lesson_16:PizzeriaScenario": {
        "open_pizzeria": "set_up",
        "incident": "start_incident",
        "night": "start_unattended_incident",
        "deploy": "deploy",
        "table": "print_query",
        "close_pizzeria": "tear_down",
    },
    "aurora_lab.course.scenarios.lesson_17:AuctionScenario": {
        "open_auction": "set_up",
        "customers": "count_fresh_visits",
        "evening": "take_bids",
        "rivals": "run_rival_bids",
        "screens": "start_idle_transactions",
        "vacuum": "update_and_vacuum",
        "report": "run_report_during_ddl",
        "close_auction": "tear_down",
    },
    "aurora_lab.course.scenarios.lesson_18:SchoolScenario": {
        "create_dump": "write_dump",
        "create_group": "create_parameter_group",
        "delete_group": "delete_parameter_group",
        "connect": "connect",
        "sql": "query",
        "logged": "print_binlog_events",
        "exam": "run_exam_with_failover",
        "delete_by_mistake": "delete_grades_by_mistake",
    },
}
"""For each scenario class, its methods by the names that they had on a cluster."""
OLD_NAMES = (*RENAMED_METHODS, *(name for methods in SCENARIO_METHODS.values() for name in methods))


def resolve_old_name(cluster: object, name: str) -> Any:
    """Return the method of `cluster`, or of one of its scenarios, that used to be called `name`.

    Raise AttributeError if there is none.
    """
    if name in RENAMED_METHODS:
        return getattr(cluster, RENAMED_METHODS[name])
    for scenario, methods in SCENARIO_METHODS.items():
        if name in methods:
            return getattr(resolve_name(scenario)(cluster), methods[name])
    # Also reached if a property raised AttributeError. Repeating the lookup raises the original error.
    return object.__getattribute__(cluster, name)


def add_old_methods(cls: Any) -> None:
    """Make the old names work on the instances of `LabCluster`."""
    cls.__getattr__ = resolve_old_name
    # Tab completion asks the instance. `help()` looks at the class, so it doesn't list the old names.
    cls.__dir__ = _list_names


def _list_names(cluster: object) -> list[str]:
    return [*object.__dir__(cluster), *OLD_NAMES]
