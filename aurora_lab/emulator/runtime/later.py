"""Libraries that are imported when they are first used, so that a region is ready sooner, and smaller.

    from aurora_lab.emulator.runtime.later import psycopg

Use them inside functions only. A test lists what a region has imported when it is ready.
"""

from __future__ import annotations

import threading
from importlib import import_module
from typing import TYPE_CHECKING, Any

__all__ = [
    "botocore_exceptions",
    "botocore_loaders",
    "botocore_model",
    "cbor2",
    "difflib",
    "psycopg",
    "scramp",
    "sql",
    "tarfile",
]

_importing = threading.RLock()
"""Two threads that enter a package by different modules may each wait for the other's."""


class _Later:
    """Stands for a module. `importlib.util.LazyLoader` isn't safe with threads before Python 3.12."""

    def __init__(self, name: str) -> None:
        self._name = name
        self._module: Any = None

    def __getattr__(self, name: str) -> Any:
        if self._module is None:
            with _importing:
                import_module(self._name.partition(".")[0])
                self._module = import_module(self._name)
        return getattr(self._module, name)


if TYPE_CHECKING:
    import difflib
    import tarfile

    import botocore.exceptions as botocore_exceptions
    import botocore.loaders as botocore_loaders
    import botocore.model as botocore_model
    import cbor2
    import psycopg
    import scramp  # type: ignore[import-untyped]
    from psycopg import sql
else:
    botocore_exceptions = _Later("botocore.exceptions")
    botocore_loaders = _Later("botocore.loaders")
    botocore_model = _Later("botocore.model")
    cbor2 = _Later("cbor2")
    difflib = _Later("difflib")
    psycopg = _Later("psycopg")
    scramp = _Later("scramp")
    sql = _Later("psycopg.sql")
    tarfile = _Later("tarfile")
