"""Applies an instance's parameters to its running MySQL server."""

import re
from dataclasses import replace

import pymysql

from aurora_lab.emulator.dataplane.layout import InstanceRecord
from aurora_lab.emulator.dataplane.mysql.server_options import (
    LOWER_CASE_TABLE_NAMES,
    default_options,
    matches_lower_case_setting,
)
from aurora_lab.emulator.dataplane.mysql.servers import MySqlServers
from aurora_lab.emulator.dataplane.mysql.sessions import error_message
from aurora_lab.emulator.dataplane.types import InstanceSpec, ParameterError

_NUMBER = re.compile(r"-?\d+(\.\d+)?")
_OPTION_TO_VARIABLE = {"default_time_zone": "time_zone"}
"""Command-line options whose system variable has a different name."""
_STRING_VARIABLES = ("server_audit_incl_users", "server_audit_excl_users")
"""String variables whose value may look like a number."""
_ER_INCORRECT_GLOBAL_LOCAL_VAR = 1238
"""The error for a variable that can be set only at startup."""


def apply_parameters(servers: MySqlServers, spec: InstanceSpec) -> frozenset[str]:
    """Set the parameters that have changed, and return the names of those that need a restart.

    Parameters are set in alphabetical order. If ParameterError is raised, the earlier ones remain set.
    """
    record = servers.layout.instance_record(spec.name) or InstanceRecord(spec)
    states = [dict(record.last_good_parameters), dict(record.spec.parameters), dict(spec.parameters)]
    pending_restart = set()
    default_values = default_options(servers.template.version)
    with servers.sessions.cached_cursor(spec.name) as cursor:
        for name in sorted(set().union(*states) - {LOWER_CASE_TABLE_NAMES}):
            at_startup, applied, desired = (state.get(name, default_values.get(name)) for state in states)
            if at_startup == applied == desired:
                continue
            variable = _OPTION_TO_VARIABLE.get(name, name)
            try:
                if desired is None:
                    cursor.execute(f"SET GLOBAL {variable} = DEFAULT")
                else:
                    value = desired if name in _STRING_VARIABLES else _coerce_number(desired)
                    cursor.execute(f"SET GLOBAL {variable} = %s", (value,))
            except pymysql.MySQLError as error:
                if error.args[0] != _ER_INCORRECT_GLOBAL_LOCAL_VAR:
                    raise ParameterError(error_message(error)) from error
                if at_startup != desired:
                    pending_restart.add(name)
    servers.layout.set_instance_record(replace(record, spec=spec))
    if not matches_lower_case_setting(spec.parameters, servers.layout.seed):
        raise ParameterError("only a new, empty cluster can change this value")
    return frozenset(pending_restart)


def _coerce_number(value: str) -> str | float:
    """Convert a numeric string to a number, because MySQL rejects strings for numeric variables."""
    if not _NUMBER.fullmatch(value):
        return value
    return float(value) if "." in value else int(value)
