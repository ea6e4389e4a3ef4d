"""DSQL clusters for tests, driven by the clients that a learner has."""

from __future__ import annotations

from typing import Any

import psycopg

from support.local_region import LocalRegion, eventually

Rows = list[tuple[Any, ...]]

LEFT = """
    SELECT format('DROP %s %I CASCADE', CASE relkind WHEN 'v' THEN 'VIEW' ELSE 'TABLE' END, relname)
    FROM pg_class WHERE relnamespace = 'public'::regnamespace AND relkind IN ('r', 'v')
    UNION ALL SELECT format('DROP FUNCTION %s', oid::regprocedure)
    FROM pg_proc WHERE pronamespace = 'public'::regnamespace
"""
"""How to remove what a test has made."""


class DsqlCluster:
    """One cluster, with connections as its admin."""

    def __init__(self, region: LocalRegion, identifier: str = "") -> None:
        """The cluster of that identifier, as it is.

        Without one, the region's cluster, empty; it is made where there is none. It may stay for the next test.
        """
        self.region = region
        self.api = region.boto("dsql")
        self.identifier = identifier or self._any()
        self.api.get_waiter("cluster_active").wait(identifier=self.identifier)
        self.host = str(self.api.get_cluster(identifier=self.identifier)["endpoint"])
        while not identifier and (left := self.ask(LEFT)):
            self.ask(left[0][0])

    def _any(self) -> str:
        there = self.api.list_clusters()["clusters"]
        made = there[0] if there else self.api.create_cluster(deletionProtectionEnabled=False)
        return str(made["identifier"])

    def token(self, **asked: Any) -> str:
        """What stands in for a password."""
        return str(self.api.generate_db_connect_admin_auth_token(self.host, self.region.info.region, **asked))

    def connect(self, **options: Any) -> psycopg.Connection[Any]:
        """A connection that commits when it is told to."""
        asked = {"user": "admin", "password": self.token(), "autocommit": False, **options}
        return self.region.connect(self.host, **asked)

    def ask(self, *statements: str, **options: Any) -> Rows:
        """Run statements on a connection of their own, each by itself; the rows of the last."""
        with self.connect(autocommit=True, **options) as connection:
            cursors = [connection.execute(statement.encode()) for statement in statements]
            return cursors[-1].fetchall() if cursors[-1].description else []

    def refusal(self, *statements: str, block: bool = False) -> tuple[str, str]:
        """SQLSTATE and message with which the last of some statements is refused."""
        with self.connect(autocommit=not block) as connection:
            for statement in statements[:-1]:
                connection.execute(statement.encode())
            try:
                connection.execute(statements[-1].encode())
            except psycopg.Error as error:
                connection.rollback()
                return error.sqlstate or "", str(error).splitlines()[0]
        raise AssertionError(f"not refused: {statements[-1]}")


def delete_dsql_clusters(region: LocalRegion) -> None:
    """Remove every DSQL cluster, and see that they are gone."""
    api = region.boto("dsql")
    for item in api.list_clusters()["clusters"]:
        identifier = item["identifier"]
        eventually(lambda i=identifier: api.get_cluster(identifier=i)["status"] == "ACTIVE", "it is at rest")
        if api.get_cluster(identifier=identifier)["deletionProtectionEnabled"]:
            api.update_cluster(identifier=identifier, deletionProtectionEnabled=False)
            api.get_waiter("cluster_active").wait(identifier=identifier)
        api.delete_cluster(identifier=identifier)
    eventually(lambda: not api.list_clusters()["clusters"], "the DSQL clusters are deleted")
