"""Drills programs that have one bug in their retries or reconnects, and their repairs.

No buggy program may get the exit code 0, and each repair must.

If no other program of these tests has a bug, add a folder for it to `retry_bugs/`:

    bug.py       the program. A line `# drill: --only crash --downtime 10` gives the options for both programs
                 A program that imports pymysql gets an Aurora MySQL cluster
    repair.py    the same program without the bug
    audit.py     optional: runs after the drill, and fails unless the database matches the program's ledger

All three get an empty database in `$DATABASE_URL`, and the path of a file for the ledger in `$LEDGER`. To run one
folder: `uv run pytest tests/testing/drill/test_retry_bugs.py -k serial_key`.
"""

import json
import os
import re
import shlex
import sys
from collections.abc import Iterator
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from aurora_lab.cli.drill import CLUSTER_PARAMETERS, DATABASE, READER_COUNT
from aurora_lab.testing.cluster import MYSQL, ProgramCluster, temporary_cluster
from aurora_lab.testing.connection_env import build_program_environment
from aurora_lab.testing.name_resolution import resolvable_endpoints
from aurora_lab.testing.write_probe import WriteProbe
from support import ROOT
from support.commands import run_command

CASES = sorted(path.parent for path in Path(__file__).with_name("retry_bugs").glob("*/bug.py"))
DRILL = (sys.executable, "-m", "aurora_lab.cli", "drill")
OPTIONS_LINE = re.compile(r"^# drill: (.*)$", re.MULTILINE)
USER_SCHEMAS_SQL = "SELECT nspname::text FROM pg_namespace WHERE nspname = 'public' OR nspowner = %s::regrole"
WALLET = Path(__file__).with_name("clients") / "wallet_variants.py"
SHOP = WALLET.with_name("shop_variants.py")
PARTS = WALLET.with_name("program_parts.py")

pytestmark = [pytest.mark.slow, pytest.mark.timeout(1800)]


@dataclass
class Result:
    incidents: list[dict[str, Any]]
    exit_code: int
    audit_error: str = ""

    @property
    def mistakes(self) -> set[str]:
        return {name for incident in self.incidents for name in incident["mistakes"]}

    @property
    def not_checked(self) -> set[str]:
        return {subject for incident in self.incidents for subject in incident["not_checked"]}

    def __repr__(self) -> str:
        return "\n".join(
            [*(f"{each['incident']}: {each['sentence']}" for each in self.incidents), self.audit_error]
        )


@pytest.fixture(scope="module")
def cluster() -> Iterator[ProgramCluster]:
    with temporary_cluster("drill", READER_COUNT, database=DATABASE) as cluster:
        yield cluster


@pytest.fixture(scope="module")
def mysql_cluster() -> Iterator[ProgramCluster]:
    with temporary_cluster(
        "drill", READER_COUNT, database=DATABASE, engine=MYSQL, parameters=CLUSTER_PARAMETERS[MYSQL]
    ) as cluster:
        yield cluster


@pytest.fixture
def case_cluster(case: Path, request: pytest.FixtureRequest) -> ProgramCluster:
    uses_mysql = "import pymysql" in (case / "bug.py").read_text(encoding="utf-8")
    return request.getfixturevalue("mysql_cluster" if uses_mysql else "cluster")


def empty_database(cluster: ProgramCluster) -> None:
    cluster.wait_until_healthy()
    writer = cluster.writer_and_readers()[0]
    if cluster.engine == MYSQL:
        statements = [f"DROP DATABASE {DATABASE}", f"CREATE DATABASE {DATABASE}"]
    else:
        schemas = cluster.execute_as_admin(writer, USER_SCHEMAS_SQL, cluster.login.user)
        statements = [f"DROP SCHEMA {schema} CASCADE" for (schema,) in schemas]
        statements.append(f"CREATE SCHEMA public AUTHORIZATION {cluster.login.user}")
    for statement in statements:
        cluster.execute_as_admin(writer, statement)


def drill(cluster: ProgramCluster, folder: Path, options: str, program: Path, *arguments: str) -> Result:
    """Drill a program on an empty database, and then run the `audit.py` beside it, if there is one."""
    empty_database(cluster)
    environment = build_program_environment(cluster, os.environ) | {
        "AURORA_LAB_HOME": str(cluster.home.folder),
        "LEDGER": str(folder / "ledger"),
    }
    command = [*DRILL, "--json", "--cluster", cluster.name]
    result = run_command(
        [*command, *shlex.split(options), "--", sys.executable, program, *arguments],
        env=environment,
        timeout=1700,
    )
    assert result.stdout, result.stderr
    incidents = json.loads(result.stdout)["incidents"]
    assert not any(incident["went_wrong"] for incident in incidents), result.stderr
    if not (audit := program.with_name("audit.py")).exists():
        return Result(incidents, result.returncode)
    with resolvable_endpoints(cluster.endpoint_addresses(), environment, cluster.router_address) as names:
        audited = run_command(
            [*names.command_prefix, sys.executable, audit], env=environment | dict(names.variables)
        )
    return Result(
        incidents, result.returncode, f"The audit failed. {audited.stderr}" if audited.returncode else ""
    )


def case_options(case: Path) -> str:
    return " ".join(OPTIONS_LINE.findall((case / "bug.py").read_text(encoding="utf-8")))


@pytest.mark.parametrize("case", CASES, ids=lambda case: case.name)
def test_buggy_program_gets_no_clean_pass(case_cluster: ProgramCluster, tmp_path: Path, case: Path) -> None:
    result = drill(case_cluster, tmp_path, case_options(case), case / "bug.py")
    if case.name == "cached_address" and not all(each["sees_lookups"] for each in result.incidents):
        pytest.skip("the drill can't see a program's lookups on this machine")
    assert result.exit_code == (1 if result.mistakes else 3), result


@pytest.mark.parametrize("case", CASES, ids=lambda case: case.name)
def test_repaired_program_passes_drill_and_audit(
    case_cluster: ProgramCluster, tmp_path: Path, case: Path
) -> None:
    result = drill(case_cluster, tmp_path, case_options(case), case / "repair.py")
    assert not (result.exit_code or result.audit_error), result


@pytest.mark.parametrize(
    ("variant", "options", "mistake"),
    [
        ("always-credits equal-amounts", "--only failover", "stores twice"),
        ("always-credits", "--only vanish", "stores twice"),
        ("always-credits autocommit", "--only crash --downtime 2", "stores twice"),
        ("always-credits threads", "--only crash --downtime 2", "stores twice"),
        ("new-key", "--only failover", "stores twice"),
        ("resumes", "--only cut", "stores a part"),
        ("keeps-connection", "--only failover", "hangs"),
        ("no-refused", "--only crash --downtime 2", "ended"),
        ("no-user-timeout no-pause", "--only vanish --strikes 1", "hangs"),
        ("no-keepalives", "--only vanish", "hangs"),
        ("budget=10", "--only crash --strikes 1", "ended"),
    ],
)
def test_wallet_bug_is_named(
    cluster: ProgramCluster, tmp_path: Path, variant: str, options: str, mistake: str
) -> None:
    result = drill(cluster, tmp_path, options, WALLET, *variant.split())
    assert result.mistakes == {mistake}, result


@pytest.mark.parametrize("variant", ["autocommit", "new-key equal-amounts"])
def test_wallet_bug_that_looks_like_other_work_is_not_checked(
    cluster: ProgramCluster, tmp_path: Path, variant: str
) -> None:
    result = drill(cluster, tmp_path, "--only crash --downtime 2 --strikes 2", WALLET, *variant.split())
    assert (result.mistakes, result.not_checked) == (set(), {"duplicates"}), result


@pytest.mark.parametrize(
    ("variant", "options"),
    [
        ("", "--only failover --only cut --only vanish --only az --only reader --strikes 2"),
        ("threads", "--only crash --only cut --downtime 2 --strikes 2"),
        ("budget=60 backoff", "--only crash --strikes 1"),
    ],
)
def test_correct_wallet_gets_clean_pass(
    cluster: ProgramCluster, tmp_path: Path, variant: str, options: str
) -> None:
    result = drill(cluster, tmp_path, options, WALLET, *variant.split())
    assert result.exit_code == 0, result


@pytest.mark.parametrize(
    ("engine", "parts", "mistakes", "evidence"),
    [
        ("cluster", "confirms upsert", {"stores twice"}, "quantity from"),
        ("mysql_cluster", "confirms counter", {"stores twice"}, "campaigns (id = 1, conversions from"),
        ("cluster", "late-key audit", {"stores twice"}, "orders (id = "),
        ("cluster", "confirms guarded audit logs", set(), "retrying"),
        ("mysql_cluster", "confirms guarded audit counter", set(), "No duplicate was found"),
    ],
)
def test_program_from_parts_gets_true_verdict_with_evidence(
    request: pytest.FixtureRequest, engine: str, parts: str, mistakes: set[str], evidence: str
) -> None:
    folder = request.getfixturevalue("tmp_path")
    result = drill(request.getfixturevalue(engine), folder, "--only cut --strikes 4", PARTS, *parts.split())
    assert (result.mistakes, evidence in repr(result)) == (mistakes, True), result


@pytest.mark.parametrize(
    ("variant", "is_wrong"),
    [("batch", True), ("delete", True), ("late", True), ("undo", False), ("queue", False)],
)
def test_invariant_decides(cluster: ProgramCluster, tmp_path: Path, variant: str, is_wrong: bool) -> None:
    used = "9000 - (select count(*) from credits)" if variant == "delete" else "(select cups from sales)"
    options = f"--only crash --downtime 2 --strikes 1 --check 'select {used} = (select count(*) from orders)'"
    result = drill(cluster, tmp_path, options, SHOP, variant)
    assert ("failed after fault 1 of crash" in repr(result), bool(result.mistakes)) == (is_wrong, is_wrong), (
        result
    )


@pytest.mark.parametrize(
    ("parts", "options", "exit_code"),
    [
        ("counter", "--check 'select count(*) = count(distinct reference) from orders'", 1),
        ("counter", "--may-repeat campaigns", 0),
        ("counter", "--twice 1", 0),
        ("counter late-key", "--may-repeat campaigns", 1),
    ],
)
def test_counter_of_attempts_passes_only_if_it_may_repeat(cluster, tmp_path, parts, options, exit_code):
    options += " --only crash --downtime 2 --strikes 1"
    result = drill(cluster, tmp_path, options, PARTS, "confirms", *parts.split())
    assert (result.exit_code, result.mistakes) == (exit_code, {"stores twice"} if exit_code else set()), (
        result
    )


@pytest.mark.parametrize("engine", ["cluster", "mysql_cluster"])
def test_missing_commit_is_named_with_its_table(
    request: pytest.FixtureRequest, tmp_path: Path, engine: str
) -> None:
    result = drill(request.getfixturevalue(engine), tmp_path, "--only cut", PARTS, "forgets-commit")
    assert result.mistakes == {"hangs"}, result
    assert "It wrote to orders in a transaction that is still open" in repr(result)


def test_sqlalchemy_with_asyncpg_starts_unchanged_and_uses_tls(
    cluster: ProgramCluster, tmp_path: Path
) -> None:
    result = drill(
        cluster, tmp_path, "--only cut --strikes 2", WALLET.with_name("sqlalchemy_asyncpg_stock.py")
    )
    assert result.exit_code == 0, result


def test_worker_of_the_manual_gets_clean_pass(cluster: ProgramCluster, tmp_path: Path) -> None:
    manual = (ROOT / "docs/applications/drill.md").read_text(encoding="utf-8")
    worker = tmp_path / "worker.py"
    worker.write_text(manual.split("```python\n")[1].split("```")[0], encoding="utf-8")
    result = drill(cluster, tmp_path, "--only crash --only cut --only failover --strikes 2", worker)
    assert result.exit_code == 0, result


@pytest.mark.parametrize("pause", [0.05, 6])
def test_idle_program_is_not_credited_with_another_clients_writes(
    cluster: ProgramCluster, pause: float
) -> None:
    empty_database(cluster)
    with cluster.connect() as other_client:
        other_client.execute("CREATE TABLE visits (at timestamptz DEFAULT now())")

        def write() -> Iterator[None]:
            while True:
                other_client.execute("INSERT INTO visits DEFAULT VALUES")
                yield

        environment = build_program_environment(cluster, os.environ)
        environment["AURORA_LAB_HOME"] = str(cluster.home.folder)
        with closing(WriteProbe(write, pause)):
            result = run_command(
                [
                    *DRILL,
                    "--cluster",
                    cluster.name,
                    "--only=reader",
                    "--strikes=1",
                    "--json",
                    "--",
                    "sleep",
                    "999",
                ],
                env=environment,
                timeout=300,
            )
    (incident,) = json.loads(result.stdout)["incidents"]
    assert "Another client writes" in incident["not_checked"]["recovery"]


@pytest.mark.parametrize(
    ("engine", "parts", "incident", "mistakes", "evidence"),
    [
        ("cluster", "relay dies", "crash", {"stopped in part"}, "stopped running `UPDATE orders (quantity)`"),
        (
            "mysql_cluster",
            "relay dies",
            "crash",
            {"stopped in part"},
            "stopped running `UPDATE orders (quantity)`",
        ),
        ("cluster", "relay", "reader", set(), "wasn't repeated"),
        ("mysql_cluster", "relay", "crash", set(), "`UPDATE orders (quantity)`"),
        ("cluster", "staged", "cut", set(), "TRUNCATE staging"),
        ("mysql_cluster", "staged", "cut", set(), "TRUNCATE staging"),
    ],
)
def test_each_kind_of_transaction_is_judged(
    *, request, tmp_path, engine, parts, incident, mistakes, evidence
):
    options = f"--only {incident} --strikes 3{' --downtime 2' * (incident == 'crash')}"
    result = drill(request.getfixturevalue(engine), tmp_path, options, PARTS, "confirms", *parts.split())
    assert (result.mistakes, evidence in repr(result)) == (mistakes, True), result
