"""Tests that `import aurora_lab` loads no heavy dependencies."""

from __future__ import annotations

import sys

from support.commands import run_command


def test_importing_package_loads_no_boto3_psycopg_or_ipython() -> None:
    code = (
        "import sys, aurora_lab; "
        "print([name for name in ('boto3', 'botocore', 'psycopg', 'IPython') if name in sys.modules])"
    )
    result = run_command([sys.executable, "-c", code], check=True, timeout=None)
    assert result.stdout.strip() == "[]"
