"""An Aurora MySQL cluster without a control plane: a data plane, its instances, and connections to them."""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import pymysql
import pytest

from aurora_lab.common.tls import unverified_client_context
from aurora_lab.emulator.dataplane.cluster_servers import EventMessages
from aurora_lab.emulator.dataplane.mysql.plane import MySqlPlane
from aurora_lab.emulator.dataplane.mysql.template import MySqlTemplate
from aurora_lab.emulator.dataplane.types import InstanceSpec, MasterUser
from aurora_lab.emulator.runtime.base import RuntimeUnavailableError
from aurora_lab.emulator.runtime.mysql.server import MySqlRuntime
from aurora_lab.emulator.runtime.mysql.versions import DEFAULT_VERSION
from support.live.cluster import DATABASE, ClusterFactory, DataPlaneCluster, make_cluster_factory, reboot

MASTER = MasterUser("teacher", "correct-horse'\\%s-9")


class MySqlCluster(DataPlaneCluster):
    master = MASTER

    def new_plane(self) -> MySqlPlane:
        return MySqlPlane(self.runtime, self.folder, self.template, *self.tls, self.password)

    def start(self, readers: int = 0) -> MySqlCluster:
        """Start the cluster, and create the table `acknowledged`."""
        super().start(readers)
        self.query(self.one, "CREATE TABLE acknowledged (i int)")
        return self

    def restart(self, instance: InstanceSpec) -> EventMessages:
        return reboot(self.plane, instance)

    def connect(self, instance: InstanceSpec, **options: Any) -> pymysql.connections.Connection[Any]:
        """Connect as a learner (autocommit)."""
        host, port = self.address(instance)
        login = {"user": MASTER.username, "password": MASTER.password, "database": DATABASE}
        # The data plane shares the test's thread, so PyMySQL's own context could break the administrator's sessions.
        defaults = {**login, "ssl": unverified_client_context()}
        return pymysql.connect(
            host=host, port=port, autocommit=True, connect_timeout=10, **{**defaults, **options}
        )

    def query(
        self, instance: InstanceSpec, statement: str, *values: Any, **options: Any
    ) -> list[tuple[Any, ...]]:
        with self.connect(instance, **options) as connection, connection.cursor() as cursor:
            cursor.execute(statement, values or None)
            return list(cursor.fetchall())


def require_mysql_runtime(version: str = DEFAULT_VERSION) -> MySqlRuntime:
    """Return a MySQL runtime. Skip the test if no MySQL server is available."""
    runtime = MySqlRuntime(version)
    try:
        runtime.version()
    except RuntimeUnavailableError as error:
        pytest.skip(f"MySQL cannot run here: {error}")
    return runtime


@contextmanager
def make_mysql_cluster_factory(version: str = DEFAULT_VERSION) -> Iterator[ClusterFactory]:
    runtime = require_mysql_runtime(version)
    with make_cluster_factory(
        runtime, lambda folder: MySqlTemplate(runtime, folder, version), MySqlCluster
    ) as factory:
        yield factory
