"""The table of Aurora MySQL's parameters against a real server: it takes every value that a group takes."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from aurora_lab.emulator.controlplane.parameters.formulas import SAMPLE_HOST
from aurora_lab.emulator.controlplane.parameters.mysql.effects import mysql_server_options
from aurora_lab.emulator.controlplane.parameters.mysql.table import load_parameter_table
from aurora_lab.emulator.controlplane.parameters.parameter import Parameter
from support import marks
from support.live.mysql_cluster import MySqlCluster


def outermost(parameter: Parameter) -> tuple[str, str]:
    """The first and the last value that the parameter can have."""
    if parameter.allowed is None:
        return "SET @a = 1", "SET @a = 2"
    allowed = parameter.allowed.split("-" if parameter.kind in ("integer", "float") else ",")
    return allowed[0], allowed[-1]


def changed() -> Iterator[tuple[Parameter, tuple[str, str]]]:
    """The parameters that a server is told, with their outermost values."""
    for name, parameter in load_parameter_table().parameters.items():
        # The case of names is settled with the volume.
        if parameter.modifiable and name not in (
            *load_parameter_table().never_applied,
            "lower_case_table_names",
        ):
            yield parameter, outermost(parameter)


@marks.mysql
def test_a_running_server_takes_the_dynamic_ones(mysql_cluster: MySqlCluster) -> None:
    mysql_cluster.start()
    for parameter, values in changed():
        for value in values:
            options = mysql_server_options({parameter.name: value}, SAMPLE_HOST)
            if parameter.static:
                continue
            waiting = mysql_cluster.plane.apply_parameters(replace(mysql_cluster.one, parameters=options))
            assert waiting == frozenset(), f"{parameter.name} needs a restart"


@marks.mysql
def test_a_server_starts_with_all_of_them(mysql_cluster: MySqlCluster) -> None:
    mysql_cluster.start()
    for end in (0, 1):
        options = mysql_server_options(
            {parameter.name: values[end] for parameter, values in changed()}, SAMPLE_HOST
        )
        assert len(options) > 70
        notes = mysql_cluster.restart(replace(mysql_cluster.one, parameters=options))
        assert notes == (), "some were left out"
