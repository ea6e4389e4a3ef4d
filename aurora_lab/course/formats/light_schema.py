"""Imports jsonschema without a slow parser that the lab doesn't need. Import this before reading notebooks.

If `rfc3987_syntax` is installed, importing jsonschema compiles a grammar for IRIs, which takes 2 s of CPU time. A
checkout doesn't have that package, but the installed lab does.

So the few modules that import nbformat, nbval or Jupyter import this one first. `aurora_lab/__init__.py` would be
simpler, but it would change jsonschema in every program that only uses the pytest fixtures.
"""

import sys

if "jsonschema" not in sys.modules and "rfc3987_syntax" not in sys.modules:
    sys.modules["rfc3987_syntax"] = None  # type: ignore[assignment]  # makes importing it fail
    try:
        import jsonschema  # type: ignore[import-untyped] # noqa: F401
    finally:
        del sys.modules["rfc3987_syntax"]
