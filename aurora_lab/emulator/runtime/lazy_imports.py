"""Modules that are imported on first use, so that a region starts faster and uses less memory.

    from aurora_lab.emulator.runtime.lazy_imports import psycopg

Use them inside functions only. A test checks which modules a region has imported by the time it is ready.
"""

import threading
from importlib import import_module
from typing import TYPE_CHECKING, Any

__all__ = [
    "botocore_exceptions",
    "botocore_loaders",
    "botocore_model",
    "cbor2",
    "difflib",
    "installer",
    "nss_wrapper",
    "psycopg",
    "scramp",
    "sql",
    "sysv_limits",
    "tarfile",
]

_import_lock = threading.RLock()
"""Two threads that import different modules of one package could otherwise deadlock."""


class _LazyModule:
    """A proxy for a module. Unlike a `lazy import`, it takes `_import_lock`."""

    def __init__(self, name: str) -> None:
        self._name = name
        self._module: Any = None

    def __getattr__(self, name: str) -> Any:
        if self._module is None:
            with _import_lock:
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

    from aurora_lab.emulator.runtime import installer, nss_wrapper, sysv_limits
else:
    botocore_exceptions = _LazyModule("botocore.exceptions")
    botocore_loaders = _LazyModule("botocore.loaders")
    botocore_model = _LazyModule("botocore.model")
    cbor2 = _LazyModule("cbor2")
    difflib = _LazyModule("difflib")
    installer = _LazyModule("aurora_lab.emulator.runtime.installer")
    nss_wrapper = _LazyModule("aurora_lab.emulator.runtime.nss_wrapper")
    psycopg = _LazyModule("psycopg")
    scramp = _LazyModule("scramp")
    sql = _LazyModule("psycopg.sql")
    sysv_limits = _LazyModule("aurora_lab.emulator.runtime.sysv_limits")
    tarfile = _LazyModule("tarfile")
