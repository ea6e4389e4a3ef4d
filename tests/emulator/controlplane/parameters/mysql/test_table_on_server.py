"""A real MySQL server accepts the boundary values of every modifiable parameter in the parameter table."""

from collections.abc import Iterator
from dataclasses import replace

import pytest

from aurora_lab.emulator.controlplane.parameters.formulas import SAMPLE_HOST
from aurora_lab.emulator.controlplane.parameters.mysql.effects import mysql_server_options
from aurora_lab.emulator.controlplane.parameters.mysql.table import load_parameter_table
from aurora_lab.emulator.controlplane.parameters.parameter import Parameter
from support.live.mysql_cluster import MySqlCluster


def boundary_values(parameter: Parameter) -> tuple[str, str]:
    """Return the first and the last allowed value."""
    if parameter.allowed is None:
        return "SET @a = 1", "SET @a = 2"
    allowed = parameter.allowed.split("-" if parameter.kind in ("integer", "float") else ",")
    return allowed[0], allowed[-1]


def applied_parameters() -> Iterator[tuple[Parameter, tuple[str, str]]]:
    """Yield the parameters that are passed to a server, with their boundary values."""
    for name, parameter in load_parameter_table().parameters.items():
        # lower_case_table_names is fixed when the volume is created.
        if parameter.modifiable and name not in (
            *load_parameter_table().never_applied,
            "lower_case_table_names",
        ):
            yield parameter, boundary_values(parameter)


@pytest.mark.slow
def test_running_server_applies_boundary_values_of_dynamic_parameters(mysql_cluster: MySqlCluster) -> None:
    mysql_cluster.start()
    for parameter, values in applied_parameters():
        for value in values:
            options = mysql_server_options({parameter.name: value}, SAMPLE_HOST)
            if parameter.static:
                continue
            pending = mysql_cluster.plane.apply_parameters(replace(mysql_cluster.one, parameters=options))
            assert pending == frozenset(), f"{parameter.name} needs a restart"


@pytest.mark.slow
def test_server_starts_with_all_parameters_at_boundary_values(mysql_cluster: MySqlCluster) -> None:
    mysql_cluster.start()
    for end in (0, 1):
        options = mysql_server_options(
            {parameter.name: values[end] for parameter, values in applied_parameters()}, SAMPLE_HOST
        )
        assert len(options) > 70
        messages = mysql_cluster.restart(replace(mysql_cluster.one, parameters=options))
        assert messages == (), "some parameters were dropped"
