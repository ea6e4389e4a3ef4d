"""Tests of the image's shell scripts, with a `psql` that only records its calls."""

import gzip
import lzma
import os

import pytest

from support import ROOT
from support.commands import run_command

# Like the real one, it goes on after an error unless ON_ERROR_STOP is set.
PSQL = """#!/bin/bash
while [ $# != 0 ]; do
    case $1 in
        ON_ERROR_STOP=1) stops=1 ;;
        --username) user=$2 ;;
        --dbname) database=$2 ;;
        --file) exec <"$2" ;;
    esac
    shift
done
read -r statement
echo "$user $database $statement" >>"$LOG"
[ "$statement" != wrong ] || [ -z "$stops" ] || exit 3
"""


@pytest.fixture
def run_scripts(tmp_path):
    """Run the init scripts. Return the exit code, and the user, database and SQL of each call of psql."""

    def run(scripts):
        (folder := tmp_path / "init scripts").mkdir()
        for name, content in scripts.items():
            (folder / name).write_bytes(content)
        (tmp_path / "psql").write_text(PSQL)
        (tmp_path / "psql").chmod(0o755)
        (log := tmp_path / "log").touch()
        variables = {"POSTGRES_USER": "ann", "POSTGRES_DB": "shop", "LOG": str(log)}
        variables["PATH"] = f"{tmp_path}{os.pathsep}{os.environ['PATH']}"
        result = run_command([ROOT / "docker/region/run_init_scripts", folder], env=variables)
        return result.returncode, log.read_text().splitlines()

    return run


def test_scripts_of_each_kind_run_in_order_as_the_user(run_scripts):
    scripts = {
        "4.sh": b'echo "sourced $kept" | docker_process_sql',
        "3.sql.xz": lzma.compress(b"xz\n"),
        "2.sql.gz": gzip.compress(b"gz\n"),
        "1.sql": b"plain\n",
        "0.sh": b"kept=variable",
        "notes.txt": b"wrong\n",
    }
    statements = ["plain", "gz", "xz", "sourced variable"]
    assert run_scripts(scripts) == (0, [f"ann shop {statement}" for statement in statements])


@pytest.mark.parametrize(
    ("name", "content"),
    [
        ("1.sql", b"wrong\n"),
        ("1.sql.gz", gzip.compress(b"wrong\n", mtime=0)),
        ("1.sql.gz", b"not compressed"),
        ("1.sh", b"false"),
        ("1.sh", b"exit 0"),
    ],
    ids=["SQL", "compressed SQL", "damaged file", "command", "exit"],
)
def test_failed_script_stops_the_rest(run_scripts, name, content):
    status, calls = run_scripts({name: content, "2.sql": b"later\n"})
    assert (status, "ann shop later" in calls) == (1, False)
