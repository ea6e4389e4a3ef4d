"""Tests that `import aurora_lab` loads no heavy dependencies, and leaves signals alone."""

import sys

from support.commands import run_command


def test_importing_package_loads_no_boto3_psycopg_or_ipython() -> None:
    code = (
        "import sys, aurora_lab; "
        "print([name for name in ('boto3', 'botocore', 'psycopg', 'IPython') if name in sys.modules])"
    )
    result = run_command([sys.executable, "-c", code], check=True, timeout=None)
    assert result.stdout.strip() == "[]"


def test_only_the_entry_point_changes_what_ctrl_c_does() -> None:
    code = """
import signal, sys
sys.argv = ["aurora-lab"]
import aurora_lab.cli.__main__, aurora_lab.cli.main

def report():
    print(signal.getsignal(signal.SIGINT) is signal.default_int_handler)

report()
aurora_lab.cli.main.main = report
aurora_lab.cli.__main__.run()
"""
    assert run_command([sys.executable, "-c", code], check=True, timeout=None).stdout.split() == [
        "True",
        "False",
    ]
