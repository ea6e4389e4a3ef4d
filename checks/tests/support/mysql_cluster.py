"""An Aurora MySQL cluster of the tests' own: one data plane, its instances, and a learner's connections to them."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import pymysql
import pytest

from aurora_lab.emulator.dataplane.cluster_servers import EventMessages
from aurora_lab.emulator.dataplane.mysql.plane import MySqlPlane
from aurora_lab.emulator.dataplane.mysql.template import MySqlTemplate
from aurora_lab.emulator.dataplane.types import InstanceSpec, MasterUser
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.emulator.runtime.mysql.server import MySqlRuntime
from aurora_lab.emulator.runtime.mysql.versions import DEFAULT_VERSION
from support.small_cluster import DATABASE, Ground, SmallCluster, make_ground, reboot

MASTER = MasterUser("teacher", "correct-horse'\\%s-9")


class MySqlCluster(SmallCluster):
    master = MASTER

    def new_plane(self) -> MySqlPlane:
        return MySqlPlane(self.runtime, self.folder, self.template, *self.tls, self.password)

    def start(self, readers: int = 0) -> MySqlCluster:
        """Also with a table."""
        super().start(readers)
        self.ask(self.one, "CREATE TABLE acknowledged (i int)")
        return self

    def restart(self, instance: InstanceSpec) -> EventMessages:
        return reboot(self.plane, instance)

    def connect(self, instance: InstanceSpec, **options: Any) -> pymysql.connections.Connection[Any]:
        """Connect as a learner (autocommit)."""
        host, port = self.address(instance)
        login = {"user": MASTER.username, "password": MASTER.password, "database": DATABASE}
        return pymysql.connect(
            host=host, port=port, autocommit=True, connect_timeout=10, **{**login, **options}
        )

    def ask(
        self, instance: InstanceSpec, statement: str, *values: Any, **options: Any
    ) -> list[tuple[Any, ...]]:
        with self.connect(instance, **options) as connection, connection.cursor() as cursor:
            cursor.execute(statement, values or None)
            return list(cursor.fetchall())


def mysql_runtime(version: str = DEFAULT_VERSION) -> MySqlRuntime:
    """Skips with the reason where no MySQL server can be had."""
    runtime = MySqlRuntime(version)
    try:
        runtime.version()
    except RuntimeUnavailableError as error:
        pytest.skip(f"MySQL cannot run here: {error}")
    return runtime


@contextmanager
def mysql_ground(version: str = DEFAULT_VERSION) -> Iterator[Ground]:
    runtime = mysql_runtime(version)
    with make_ground(runtime, lambda folder: MySqlTemplate(runtime, folder, version), MySqlCluster) as ground:
        yield ground
