"""Undoes what a refused request has changed in moto's objects, which have no transactions.

Objects are restored in place. So references between them stay valid, and what has no record, such as the exported
logs of a database, comes back too.
"""

from collections import OrderedDict
from collections.abc import Collection
from typing import Any, Final

from aurora_lab.common.type_aliases import Document

CONTAINERS: Final = (dict, list, set)
MAX_FOLLOWED_ITEMS = 100
"""A larger container holds bulk data, such as log events. Only its membership is saved, and not each item's state."""


class UndoLog:
    """Holds shallow copies of containers and of objects' attributes. The first copy of each counts."""

    def __init__(self) -> None:
        self._copies: dict[int, tuple[Any, Any]] = {}
        self._entries: dict[tuple[int, str], tuple[Document, Any]] = {}
        self._followed: set[tuple[int, int]] = set()

    def save_backend(self, backend: Any, names: Collection[str] = ()) -> None:
        """Save which resources and tags a backend has, and the resources that it keeps under one of `names`."""
        attributes = vars(backend)
        self.save_container(attributes)
        helpers = [vars(value) for value in attributes.values() if _is_model(value)]
        for owner in (attributes, *helpers):
            for value in owner.values():
                if isinstance(value, CONTAINERS):
                    self.save_container(value)
                if isinstance(value, dict):
                    self._save_entries(value, names)

    def _save_entries(self, index: dict[Any, Any], names: Collection[str]) -> None:
        if isinstance(next(iter(dict.values(index)), None), CONTAINERS):
            for entry in dict.values(index):
                if isinstance(entry, CONTAINERS):
                    self.save_container(entry)
        for name in names:
            self.save_model(dict.get(index, name))

    def save_model(self, model: Any, *, skip: Any = None, hops: int = 2) -> None:
        """Save a resource, and the objects that it refers to directly, such as a group's rules, except `skip`."""
        self._follow(model, hops, skip)

    def _follow(self, value: Any, hops: int, skip: Any) -> None:
        if value is skip or (id(value), hops) in self._followed:
            return
        if isinstance(value, CONTAINERS):
            self.save_container(value)
            items = dict.values(value) if isinstance(value, dict) else value
            if len(items) > MAX_FOLLOWED_ITEMS:
                return
            self._followed.add((id(value), hops))
        elif hops and _is_model(value):
            self.save_container(vars(value))
            self._followed.add((id(value), hops))
            items = vars(value).values()
            hops = hops - 1
        else:
            return
        for item in items:
            self._follow(item, hops, skip)

    def save_container(self, container: Any) -> None:
        if id(container) not in self._copies:
            self._copies[id(container)] = (container, _base_type(container)(container))

    def save_entry(self, index: Document, name: str) -> None:
        """Save one entry of a dictionary that is too large to copy, or the fact that it is missing."""
        self._entries.setdefault((id(index), name), (index, index.get(name)))
        self.save_model(index.get(name))

    def roll_back(self) -> None:
        for (_, name), (index, value) in self._entries.items():
            if value is None:
                index.pop(name, None)
            else:
                index[name] = value
        for container, copy in self._copies.values():
            # moto's subclasses of dict give their methods side effects.
            base = _base_type(container)
            base.clear(container)
            (base.extend if base is list else base.update)(container, copy)


def _base_type(container: Any) -> Any:
    return next(base for base in (OrderedDict, *CONTAINERS) if isinstance(container, base))


def _is_model(value: Any) -> bool:
    """Return whether this is an object of moto's, other than a backend, through which everything is reachable."""
    return (
        type(value).__module__.startswith("moto.")
        and not type(value).__name__.endswith("Backend")
        and not isinstance(value, CONTAINERS)
        and hasattr(value, "__dict__")
    )
