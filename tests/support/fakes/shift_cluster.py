"""The cluster of a shift on the scenarios' fakes. Its programs are recorded, and get no threads."""

from typing import Any

from aurora_lab.course.scenarios.pizzeria_programs import Program
from aurora_lab.testing.cluster import JsonRows, Login, ProgramCluster
from support.fakes.scenarios import ScenarioFakes
from support.fakes.sql import FakeConnection

WRITER_HOST = "pizzeria.cluster.rds.test"


class FakeShiftCluster(ProgramCluster):
    """Has the writer `pizzeria-1` and the reader `pizzeria-2`. An admin's session has the parameter `instance`."""

    def __init__(self, fakes: ScenarioFakes) -> None:
        super().__init__(fakes.home, "pizzeria", Login("owner", "dough", "pizza"))
        self.started: list[Program] = []
        self.joined: list[Program] = []
        self._fakes = fakes
        fakes.add_cluster("pizzeria")
        fakes.add_instance("pizzeria-1", "pizzeria")
        fakes.add_instance("pizzeria-2", "pizzeria")
        fakes.patch(Program, "start", lambda program: self.started.append(program))  # noqa: PLW0108 - a method
        fakes.patch(Program, "join", lambda program, _seconds: self.joined.append(program))

    def status(self) -> dict[str, Any]:
        instances = [
            {
                "id": name,
                "role": "writer" if name == self._fakes.writers[self.name] else "reader",
                "status": item["DBInstanceStatus"],
                "server": "running",
                "endpoint": item["Endpoint"]["Address"],
            }
            for name, item in self._fakes.instances.items()
            if item["DBClusterIdentifier"] == self.name
        ]
        return {"status": self._fakes.clusters[self.name]["Status"], "instances": instances, "volume": None}

    def writer_and_readers(self) -> tuple[str, list[str]]:
        writer = self._fakes.writers[self.name]
        return writer, sorted(item["id"] for item in self.status()["instances"] if item["id"] != writer)

    def connect(self, host: str = "", **options: Any) -> Any:
        return self._fakes.db.connect(host=host or self.endpoint, **options)

    def execute_as_admin(self, instance: str, sql: str, *values: Any) -> JsonRows:
        assert instance in self._fakes.instances
        return [
            list(row)
            for row in FakeConnection(self._fakes.db.run, {"instance": instance}).execute(sql, values)
        ]

    def terminations(self) -> list[tuple[str, str]]:
        """Return the program and the instance of each request to terminate sessions."""
        return [
            (item.values[0], item.session.params["instance"]) for item in self._fakes.db.find("pg_terminate")
        ]
