"""DSQL clusters in a `LocalRegion`, accessed with the same clients that a learner uses."""

from typing import Any

import psycopg

from support.live.region import LocalRegion, eventually

Rows = list[tuple[Any, ...]]

CLEANUP_SQL = """
    SELECT format('DROP %s %I CASCADE', CASE relkind WHEN 'v' THEN 'VIEW' ELSE 'TABLE' END, relname)
    FROM pg_class WHERE relnamespace = 'public'::regnamespace AND relkind IN ('r', 'v')
    UNION ALL SELECT format('DROP FUNCTION %s', oid::regprocedure)
    FROM pg_proc WHERE pronamespace = 'public'::regnamespace
"""
"""Generates the statements that drop whatever a test has created."""


class DsqlCluster:
    """A DSQL cluster, with connections as its admin."""

    def __init__(self, region: LocalRegion, identifier: str = "") -> None:
        """Attach to the cluster `identifier` without changing it.

        Without an identifier, reuse the region's cluster or create one, and empty it. Later tests may reuse it.
        """
        self.region = region
        self.api = region.boto_client("dsql")
        self.identifier = identifier or self._find_or_create()
        self.api.get_waiter("cluster_active").wait(identifier=self.identifier)
        self.host = str(self.api.get_cluster(identifier=self.identifier)["endpoint"])
        while not identifier and (drops := self.query(CLEANUP_SQL)):
            self.query(drops[0][0])

    def _find_or_create(self) -> str:
        existing = self.api.list_clusters()["clusters"]
        cluster = existing[0] if existing else self.api.create_cluster(deletionProtectionEnabled=False)
        return str(cluster["identifier"])

    def auth_token(self, **params: Any) -> str:
        return str(
            self.api.generate_db_connect_admin_auth_token(self.host, self.region.info.region, **params)
        )

    def connect(self, **options: Any) -> psycopg.Connection[Any]:
        """Connect as admin, with autocommit off by default."""
        params = {"user": "admin", "password": self.auth_token(), "autocommit": False, **options}
        return self.region.connect(self.host, **params)

    def query(self, *statements: str, **options: Any) -> Rows:
        """Run statements on a new connection in autocommit mode, and return the rows of the last one."""
        with self.connect(autocommit=True, **options) as connection:
            cursors = [connection.execute(statement.encode()) for statement in statements]
            return cursors[-1].fetchall() if cursors[-1].description else []

    def expect_error(self, *statements: str, in_transaction: bool = False) -> tuple[str, str]:
        """Run statements of which the last must fail, and return its SQLSTATE and message."""
        with self.connect(autocommit=not in_transaction) as connection:
            for statement in statements[:-1]:
                connection.execute(statement.encode())
            try:
                connection.execute(statements[-1].encode())
            except psycopg.Error as error:
                connection.rollback()
                return error.sqlstate or "", str(error).splitlines()[0]
        raise AssertionError(f"not refused: {statements[-1]}")


def delete_dsql_clusters(region: LocalRegion) -> None:
    """Delete every DSQL cluster, and wait until they are gone."""
    api = region.boto_client("dsql")
    for item in api.list_clusters()["clusters"]:
        identifier = item["identifier"]
        eventually(
            lambda i=identifier: api.get_cluster(identifier=i)["status"] == "ACTIVE", "the cluster is active"
        )
        if api.get_cluster(identifier=identifier)["deletionProtectionEnabled"]:
            api.update_cluster(identifier=identifier, deletionProtectionEnabled=False)
            api.get_waiter("cluster_active").wait(identifier=identifier)
        api.delete_cluster(identifier=identifier)
    eventually(lambda: not api.list_clusters()["clusters"], "the DSQL clusters are deleted")
