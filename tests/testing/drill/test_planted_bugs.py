"""Plants a bug at each position of generated transactions, and drills them and their correct twins with `cut`."""

import io
import os
import random
import sys
from pathlib import Path

import pytest

from aurora_lab.cli.drill import CLUSTER_PARAMETERS, DATABASE
from aurora_lab.testing.cluster import MYSQL, POSTGRESQL, temporary_cluster
from aurora_lab.testing.connection_env import build_program_environment
from aurora_lab.testing.drill.findings import explain_unchecked, summarize
from aurora_lab.testing.drill.incidents import INCIDENTS
from aurora_lab.testing.drill.options import DrillOptions
from aurora_lab.testing.drill.outcome import Limits
from aurora_lab.testing.drill.program import ProgramUnderTest
from aurora_lab.testing.drill.run import Drill
from aurora_lab.testing.name_resolution import resolvable_endpoints
from support.live.mysql_cluster import require_mysql_runtime

PROGRAM = Path(__file__).with_name("clients") / "planted_bugs.py"
READS = ("lock", "read")

pytestmark = pytest.mark.slow


def generate_kinds(rng):
    """Yield transactions of one to four statements: each length with only writes, and with a lock or a read."""
    for length, reads in [(1, ()), (2, ()), (3, ()), (4, ()), (2, ["lock"]), (3, ["read"]), (4, READS)]:
        kind = ["order", *rng.sample(["credit", "credit", "line", "spend"], length - len(reads) - 1)]
        rng.shuffle(kind)
        if "read" in reads:
            kind.insert(rng.randint(1, len(kind)), "read")
        yield ["lock"] * ("lock" in reads) + kind


def list_bugs(kind):
    """Return each write, each statement that follows one, and both sides of COMMIT."""
    writes = [index for index, name in enumerate(kind) if name not in READS]
    return [*sorted({*writes, *(index + 1 for index in writes), len(kind)}), "stored"]


KINDS = list(generate_kinds(random.Random(0)))


@pytest.fixture(scope="module", params=[POSTGRESQL, MYSQL])
def cluster(request):
    if request.param == MYSQL:
        require_mysql_runtime()
    parameters = CLUSTER_PARAMETERS[request.param]
    with temporary_cluster(
        "drill", 0, engine=request.param, database=DATABASE, parameters=parameters
    ) as cluster:
        yield cluster


def drill(cluster, arguments, repeats=2):
    """Return the outcome of `cut`, and the statements at which the program saw an error."""
    if "bug=stored" in arguments:
        # On a busy machine, the first fault after COMMIT can come before the drill has seen enough transactions to
        # recognize a duplicate. So there are more faults than positions. The first mistake ends them.
        repeats = 16
    with cluster.connect() as connection:
        connection.cursor().execute("DROP TABLE IF EXISTS orders, items, accounts, tokens")
    variables = build_program_environment(cluster, os.environ)
    log = io.StringIO()
    with resolvable_endpoints(cluster.endpoint_addresses(), variables, cluster.router_address) as strategy:
        program = ProgramUnderTest(
            [sys.executable, str(PROGRAM), *arguments.split()], variables, strategy, log
        )
        incidents = [incident for incident in INCIDENTS if incident.name == "cut"]
        (outcome,) = Drill(cluster, program, DrillOptions(Limits(), 1, repeats=repeats)).run(incidents)
    assert not outcome.skipped
    errors = [line.split()[2] for line in log.getvalue().splitlines() if line.startswith("error at")]
    print(summarize(outcome), errors)
    return outcome, errors


@pytest.mark.parametrize(
    ("kind", "bug"), [(",".join(kind), bug) for kind in KINDS for bug in list_bugs(kind)]
)
def test_planted_bug_fails(cluster, kind, bug):
    outcome, errors = drill(cluster, f"{kind} bug={bug}")
    assert str(kind.count(",") + 1 if bug == "stored" else bug) in errors
    assert set(outcome.mistakes) & (
        {"stores twice"} if bug == "stored" else {"stores a part", "confirms too early"}
    )


@pytest.mark.parametrize("kind", KINDS, ids=",".join)
def test_correct_twin_passes_after_an_error_at_each_position(cluster, kind):
    outcome, errors = drill(cluster, ",".join(kind))
    assert (outcome.mistakes, explain_unchecked(outcome)) == ([], {})
    assert set(errors) == set(map(str, list_bugs(kind)[:-1]))
    assert outcome.strikes == 2 * sum(name not in READS for name in kind) + 2


@pytest.mark.parametrize(
    ("arguments", "mistakes"),
    [
        ("order,credit refund,credit bug=2", ["confirms too early"]),
        ("order,credit refund,credit bug=stored", ["stores twice"]),
        ("credit,credit,order bug=1", ["stores a part"]),
        ("order refund autocommit", []),
        ("order refund autocommit bug=0", ["confirms too early"]),
        ("order,credit savepoints prepared", []),
        ("credit,order threads", []),
        ("credit,order threads bug=1", ["stores a part"]),
        ("order,credit pipeline", []),
    ],
)
def test_other_style_of_program_gets_true_verdict(cluster, arguments, mistakes):
    if "pipeline" in arguments and cluster.engine == MYSQL:
        pytest.skip("PyMySQL has no pipelines")
    outcome, _ = drill(cluster, arguments)
    assert outcome.mistakes == mistakes
    assert mistakes or not explain_unchecked(outcome)


def test_advice_for_positions_that_are_left_reaches_them(cluster):
    outcome, _ = drill(cluster, "order", repeats=1)
    assert outcome.positions_struck == ["`INSERT orders`: after write 1"]
    assert outcome.positions_left == ["`INSERT orders`: in write 1, before COMMIT, after COMMIT"]
    assert f"--strikes {outcome.strikes_needed}" in explain_unchecked(outcome)["positions"]
    outcome, _ = drill(cluster, "order", repeats=outcome.strikes_needed)
    assert (outcome.strikes, explain_unchecked(outcome)) == (4, {})
