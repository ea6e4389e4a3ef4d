"""Applies parameters to a running PostgreSQL instance: validates and writes them, then reloads the server."""

from collections.abc import Mapping

from aurora_lab.common.timeouts import wait_until
from aurora_lab.emulator.dataplane.configuration import render_parameters_conf
from aurora_lab.emulator.dataplane.parameters import filter_parameters
from aurora_lab.emulator.dataplane.servers import PostgreSqlServers
from aurora_lab.emulator.dataplane.types import InstanceSpec, NotReachableError, ParameterError

RELOAD_TIMEOUT_SECONDS = 5.0
"""A reload normally takes milliseconds."""
_REJECTED_SETTINGS_SQL = """
    SELECT f.name, f.error FROM pg_file_settings f LEFT JOIN pg_settings s ON s.name = f.name
    WHERE f.error IS NOT NULL AND s.context IS DISTINCT FROM 'postmaster'
"""
"""Lists rejected settings. Parameters that need a restart are excluded, because any change to one shows as an error."""


def reload_parameters(servers: PostgreSqlServers, spec: InstanceSpec) -> frozenset[str]:
    """Write an instance's identifier and parameters, and reload it. Return the names that need a restart.

    Raise NotReachableError or ParameterError. After a ParameterError, no parameter has changed.
    """
    name = spec.name
    layout = servers.layout
    parameters, errors = filter_parameters(servers.template.metadata(), spec.parameters)
    if errors:
        raise ParameterError(next(iter(errors.values())))
    servers.save_spec(spec)
    if servers.find(name) is None:
        return frozenset()  # The parameters are written at the next start.
    file = layout.parameters_file(name)
    previous_text = file.read_text(encoding="utf-8") if file.exists() else ""
    limits = servers.startup_limits(parameters, reader=layout.is_standby(name))
    servers.runtime.write(file, render_parameters_conf(parameters, limits))
    try:
        _validate_on_server(servers, name, parameters)
    except ParameterError:
        servers.runtime.write(file, previous_text)
        raise
    servers.write_parameters(name, parameters, limits)
    _reload_and_wait(servers, name)
    rows = servers.sessions.query(name, "SELECT name FROM pg_settings WHERE pending_restart")
    return frozenset(row[0] for row in rows)


def _validate_on_server(servers: PostgreSqlServers, name: str, parameters: Mapping[str, str]) -> None:
    """Have the server check its files without applying them. Raise ParameterError for a rejected value."""
    for parameter, error in servers.sessions.query(name, _REJECTED_SETTINGS_SQL):
        if parameter is None:
            raise ParameterError(f"The parameters of {name} cannot be read: {error}.")
        if parameter in parameters:
            raise ParameterError(
                f"Parameter {parameter} cannot have the value {parameters[parameter]!r}: {error}."
            )


def _reload_and_wait(servers: PostgreSqlServers, name: str) -> None:
    """Reload the configuration, and wait until this connection's backend has read it."""
    with servers.sessions.cached_connection(name) as connection:

        def load_time() -> object:
            return connection.execute("SELECT pg_conf_load_time()").fetchone()

        previous_load_time = load_time()
        connection.execute("SELECT pg_reload_conf()")
        if not wait_until(lambda: load_time() != previous_load_time, RELOAD_TIMEOUT_SECONDS):
            raise NotReachableError(
                f"{name} did not reload its configuration in {RELOAD_TIMEOUT_SECONDS:g} s."
            )
