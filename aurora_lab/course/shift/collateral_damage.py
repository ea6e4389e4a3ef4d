"""Finds the harm that a learner's fix caused: disconnected programs and changed instances."""

from collections.abc import Mapping
from dataclasses import dataclass

from aurora_lab.course.scenarios.pizzeria_schema import INDEX_STATUS_SQL, LOOKUP_COLUMNS
from aurora_lab.course.shift.clients import ShopClient
from aurora_lab.course.shift.shop import Shop

RECOVERY_CONFLICT = "conflict with recovery"
"""Aurora itself ends some sessions on a reader with this error, so it isn't the learner's doing."""


@dataclass(frozen=True, slots=True)
class Baseline:
    """The state of the shop when an incident starts."""

    disconnect_counts: dict[ShopClient, int]
    instances: dict[str, str]
    indexes: set[str]


def capture_baseline(shop: Shop) -> Baseline:
    indexes = {
        name
        for column in LOOKUP_COLUMNS.values()
        for name, _, _ in shop.admin_query(INDEX_STATUS_SQL, column)
    }
    return Baseline(
        {client: len(client.disconnects) for client in shop.clients()}, shop.instance_classes(), indexes
    )


def find_collateral_damage(
    baseline: Baseline, shop: Shop, culprit: str, final_instances: Mapping[str, str]
) -> list[str]:
    """Return a line for each harm since the baseline. Harm to the program `culprit` doesn't count.

    `final_instances` are the instances as the learner left them. The cluster must have a writer again.
    """
    disconnected = {
        client.program
        for client, count in baseline.disconnect_counts.items()
        if client.program != culprit
        and any(RECOVERY_CONFLICT not in error for error in client.disconnects[count:])
    }
    all_disconnected = disconnected == {client.program for client in baseline.disconnect_counts} - {culprit}
    damage = (
        [f"cut off: {'everybody' if all_disconnected else ', '.join(sorted(disconnected))}"]
        if disconnected
        else []
    )
    for name in sorted(final_instances.keys() | baseline.instances.keys()):
        if name not in baseline.instances:
            damage.append(f"{name} is new, and costs money")
        elif name not in final_instances:
            damage.append(f"{name} was deleted")
        elif final_instances[name] != baseline.instances[name]:
            damage.append(f"{name} was {baseline.instances[name]}, and is now {final_instances[name]}")
    if column := LOOKUP_COLUMNS.get(culprit):
        damage += [
            f"nobody could sell while {index} was built"
            for index, _, concurrently in shop.admin_query(INDEX_STATUS_SQL, column)
            if not concurrently and index not in baseline.indexes
        ]
    return damage
