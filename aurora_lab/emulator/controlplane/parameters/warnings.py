"""Reports the parameter values that would harm an instance on AWS, and those that the lab caps or ignores.

A lab server has neither its class's memory nor the full value of a capped parameter, so it runs where AWS's wouldn't.
"""

from collections.abc import Iterator, Mapping
from contextlib import suppress

from aurora_lab.emulator.controlplane.parameters import aurora, rds
from aurora_lab.emulator.controlplane.parameters.effects import (
    IGNORED_VALUES,
    LOCK_LIMIT_PARAMETERS,
    instance_host_spec,
    user_parameter_values,
)
from aurora_lab.emulator.controlplane.parameters.formulas import HostSpec, evaluate_formula, is_formula
from aurora_lab.emulator.controlplane.schema.documents import Cluster, Instance
from aurora_lab.emulator.controlplane.simple_resources.instance_classes import GIB, is_serverless
from aurora_lab.emulator.controlplane.state.region_state import RegionState
from aurora_lab.models.serverless import BYTES_PER_CONNECTION

CACHE_UNIT_BYTES = {"shared_buffers": 8192, "innodb_buffer_pool_size": 1}
OPERATION_MEMORY = {
    "work_mem": (1024, 20),
    "sort_buffer_size": (1, 20),
    "join_buffer_size": (1, 20),
    "maintenance_work_mem": (1024, 1),
    "autovacuum_work_mem": (1024, 1),
}
"""The bytes of each parameter's unit, and how many operations of that size should fit into memory at once."""
BYTES_PER_LOCK = 200
"""The shared memory for each slot of PostgreSQL's lock tables, as measured on a lab server."""
DEFAULT_LOCKS_PER_TRANSACTION = 64


def report_parameters(
    region: RegionState,
    cluster: Cluster | None,
    instance: Instance,
    applied: Mapping[str, str],
    previous: Mapping[str, str] | None = None,
) -> None:
    """Emit an event for each warning about the `applied` settings, except those unchanged from `previous`."""
    for name, category, message in parameter_warnings(region, cluster, instance, applied):
        if previous is None or previous.get(name) != applied.get(name):
            region.add_event("db-instance", instance["DBInstanceIdentifier"], [category], message)


def parameter_warnings(
    region: RegionState, cluster: Cluster | None, instance: Instance, applied: Mapping[str, str]
) -> Iterator[tuple[str, str, str]]:
    """Yield the parameter, the event category and the message of each warning about values that users have set."""
    host = instance_host_spec(cluster, instance)
    requested = _whole_numbers(user_parameter_values(region.store, cluster, instance), host)
    size = f"the {_format_gib(host.memory_bytes)} of this {instance['DBInstanceClass']}"
    startup = _startup_bytes(requested, host, instance)
    culprits = [
        name for name in (*CACHE_UNIT_BYTES, "max_connections", *LOCK_LIMIT_PARAMETERS) if name in requested
    ]
    if culprits and startup > host.memory_bytes:
        values = " and ".join(f"{name} = {requested[name]}" for name in culprits)
        unit = " shared_buffers counts pages of 8 kB, not bytes." if "shared_buffers" in culprits else ""
        yield (
            culprits[0],
            "failure",
            f"On AWS, expect the status incompatible-parameters: with {values}, the server needs at least "
            f"{_format_gib(startup)} to start, more than {size}.{unit} It runs here only because this is the lab.",
        )
    elif requested.get("max_connections", 0) > (usual := host.memory_bytes // BYTES_PER_CONNECTION):
        yield (
            "max_connections",
            "notification",
            f"On AWS, max_connections = {requested['max_connections']} risks running out of memory: {size} are "
            f"enough for about {usual} connections.",
        )
    free = host.memory_bytes - startup
    for name, (unit_bytes, operations) in OPERATION_MEMORY.items():
        if 0 < free < requested.get(name, 0) * unit_bytes * operations:
            yield (
                name,
                "notification",
                f"On AWS, {name} = {requested[name]} risks running out of memory: a single operation may use "
                f"{_format_gib(requested[name] * unit_bytes)}, and the cache leaves {_format_gib(free)} of {size}.",
            )
    if ignored := applied.get(IGNORED_VALUES):
        yield IGNORED_VALUES, "notification", f"These parameter values have no effect in the lab: {ignored}."
    for name, value in _whole_numbers(applied, host).items():
        if value < requested.get(name, value):
            yield (
                name,
                "notification",
                f"The lab caps {name} at {value}. Its group asks for {requested[name]}.",
            )


def _startup_bytes(requested: Mapping[str, int], host: HostSpec, instance: Instance) -> int:
    """Return a lower bound of the memory that the server allocates when it starts on AWS."""
    # A serverless instance's cache follows its capacity (FACTS 5.13).
    caches = {} if is_serverless(instance) else requested
    if instance["Engine"] == "aurora-mysql":
        default = 0 if is_serverless(instance) else host.memory_bytes * 3 // 4
        return caches.get("innodb_buffer_pool_size", default)
    defaults = (aurora if instance["Engine"].startswith("aurora") else rds).SYSTEM_DEFAULTS
    default = 0 if is_serverless(instance) else evaluate_formula(defaults["shared_buffers"], host)
    connections = requested.get("max_connections", min(host.memory_bytes // BYTES_PER_CONNECTION, 5000))
    locks = sum(requested.get(name, DEFAULT_LOCKS_PER_TRANSACTION) for name in LOCK_LIMIT_PARAMETERS)
    cache = caches.get("shared_buffers", default) * CACHE_UNIT_BYTES["shared_buffers"]
    return cache + connections * locks * BYTES_PER_LOCK


def _whole_numbers(values: Mapping[str, str], host: HostSpec) -> dict[str, int]:
    numbers = {}
    for name, value in values.items():
        with suppress(ValueError):  # not a whole number, or a formula for one
            numbers[name] = evaluate_formula(value, host) if is_formula(value) else int(value)
    return numbers


def _format_gib(size_bytes: int) -> str:
    return f"{size_bytes / GIB:,.1f} GiB"
