"""Asks the region what is wrong with the databases that a check has read. Other clusters don't belong on its card."""

from contextlib import suppress
from typing import Any

from aurora_lab.common.type_aliases import Document
from aurora_lab.course.region_view import RegionGoneError, SqlError

METHODS_WITH_A_DATABASE = frozenset(
    {"cluster", "instance", "instances", "endpoints", "sql", "mysql", "query", "can_log_in_to_mysql"}
)
"""Their first argument is the name of a cluster or an instance, or a host name that starts with one."""
METHODS_WITH_HISTORY = frozenset(
    {"connections", "metric", "metered_usage", "cloudwatch_requests", "dsql_transactions"}
)
UNAVAILABLE = (AttributeError, RegionGoneError, SqlError)
"""A fake in tests, or a region that is gone, can't be asked."""


class TrackingView:
    """Stands in for a RegionView, and records which clusters and instances a check reads."""

    def __init__(self, view: Any) -> None:
        self._view = view
        self.databases: set[str] = set()
        self.reads_history = False

    def __getattr__(self, name: str) -> Any:
        attribute = getattr(self._view, name)
        self.reads_history |= name in METHODS_WITH_HISTORY
        if name not in METHODS_WITH_A_DATABASE:
            return attribute

        def call(*args: Any, **kwargs: Any) -> Any:
            self.databases.update(str(database).partition(".")[0] for database in args[:1])
            return attribute(*args, **kwargs)

        return call

    def diagnose(self, method_name: str) -> str:
        """Join the messages of a method such as `problems`, without those that are only about other databases."""
        messages: list[str] = []
        with suppress(*UNAVAILABLE):
            messages = list(getattr(self._view, method_name)())
            if messages:
                own, others = self._split_problems()
                messages = [text for text in messages if text in own or text not in others]
        return " ".join(messages)

    def resources_in_transition(self) -> tuple[str, ...]:
        with suppress(*UNAVAILABLE):
            return tuple(self._view.resources_in_transition())
        return ()

    def _split_problems(self) -> tuple[str, str]:
        """Return the problems of the databases that were read, and those of the others."""
        status = self._view.status()
        own: list[str] = []
        others: list[str] = []
        for database in (*status["clusters"], *status.get("databases", ())):
            parts: list[Document] = [database, *database.get("instances", ())]
            problems = own if any(part["id"] in self.databases for part in parts) else others
            problems += [part.get("problem", "") for part in parts]
            problems += database.get("proxy_problems", ())
        return "\n".join(own), "\n".join(others)
