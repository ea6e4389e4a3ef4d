"""Tests what `aurora-lab drill` asks of the drill, and how it reports the outcomes, without a region."""

import json
import shlex
from contextlib import contextmanager, nullcontext
from types import SimpleNamespace
from xml.etree import ElementTree

import pytest

from aurora_lab.cli import drill
from aurora_lab.testing.drill.options import FaultProgress
from aurora_lab.testing.drill.outcome import CheckError, DrillError, Limits, Outcome
from support import marks
from support.fakes.lab_api import cluster_status
from support.fakes.script import patch_imports

pytestmark = marks.isolated_cli

PERMANENT = {"upgrade", "switchover", "password"}


@pytest.fixture(autouse=True)
def seen(monkeypatch, home):
    """What the drill was given. It passes every incident, unless `outcomes` has other fields or an error for it."""
    seen = SimpleNamespace(outcomes={}, watched=None)
    target = SimpleNamespace(
        home=home,
        engine="aurora-mysql",
        endpoint_addresses=lambda: "addresses",
        router_address="router",
        has_dedicated_address="yes",
        describe=lambda: {"DbClusterResourceId": "cluster-SHOP"},
    )

    def temporary_cluster(name, readers, progress, **options):
        progress("making a cluster")
        seen.cluster = (name, readers, options)
        return nullcontext(target)

    def open_existing_cluster(opened_home, name, environ):
        seen.cluster = (opened_home.folder, name, environ["PGUSER"])
        return target

    @contextmanager
    def restore_if_killed(cluster):
        seen.watched = cluster is target
        yield

    def create_drill(cluster, program, options):
        def run(incidents, on_outcome):
            for number, incident in enumerate(incidents, 1):
                options.check_resources()
                position = "in write 1 of `INSERT [a]`" * (number == 1)
                options.on_fault(
                    FaultProgress(number, len(incidents), incident.name, position, None if position else 65)
                )
                fields = seen.outcomes.get(incident.name, {})
                if isinstance(fields, BaseException):
                    raise fields
                on_outcome(Outcome(incident.name, incident.description, **{"confirmed": 1, **fields}))

        assert cluster is target
        vars(seen).update(program=program, limits=options.limits, seed=options.seed, options=vars(options))
        return SimpleNamespace(run=run)

    monkeypatch.setenv("PGUSER", "ann")
    patch_imports(
        monkeypatch,
        drill,
        temporary_cluster=temporary_cluster,
        open_existing_cluster=open_existing_cluster,
        restore_if_killed=restore_if_killed,
        build_program_environment=lambda cluster, environ: cluster is target and environ["PGUSER"],
        resolvable_endpoints=lambda *arguments: nullcontext(arguments),
        ProgramUnderTest=lambda *arguments: SimpleNamespace(arguments=arguments, kill=None),
        Drill=create_drill,
    )
    return seen


def test_defaults_give_a_new_postgresql_cluster_and_allow_for_backoff(run_cli, seen):
    result = run_cli("drill", "--json", "true", "--json")
    assert result.exit_code == 0, result.output
    options = {"engine": "aurora-postgresql", "database": "app", "sign_in": "password"}
    assert seen.cluster == ("drill", 2, {**options, "parameters": {"rds.logical_replication": "1"}})
    assert seen.program.arguments == (("true", "--json"), "ann", ("addresses", "ann", "router"), None)
    assert seen.limits == Limits(5, 0, 0, allows_backoff=True)
    assert seen.options == seen.options | {
        "skip_reasons": {},
        "restart_on_exit": False,
        "repeats": 5,
        "check_reads": True,
        "check_kinds": True,
        "downtime": None,
        "refuses_connections": "yes",
        "is_shared": False,
        "invariants": [],
        "has_long_crash": True,
        "may_repeat": (),
    }
    report = json.loads(result.stdout)
    assert report["seed"] == seen.seed in range(1 << 16)
    assert [incident["incident"] for incident in report["incidents"]] == list(drill.INCIDENT_NAMES)


def test_options_are_used_and_repeated_in_a_command_that_can_be_pasted(run_cli, seen, home):
    options = (
        "--only crash --only cut --engine aurora-mysql --sign-in secret --gap 0.0 --downtime 7.0 --strikes 1"
    )
    words = [
        "--seed",
        "0",
        *options.split(),
        "--lost",
        "0",
        "--twice",
        "0",
        "--may-repeat",
        "log",
        "--restart",
        "--no-strict",
    ]
    words += ["--home", str(home.folder), "--", "true", "a b"]
    result = run_cli("drill", *words)
    assert result.exit_code == 0, result.output
    assert result.stdout.endswith(f"\nTo repeat this drill: aurora-lab drill {shlex.join(words)}\n")
    assert result.stderr.splitlines() == [
        "making a cluster",
        "fault 1 of 2: crash, in write 1 of `INSERT [a]`",
        "fault 2 of 2, about 1:05 left: cut",
    ]
    assert result.stdout.index("1 of 2") < result.stdout.index("2 of 2")
    assert (seen.seed, seen.limits) == (0, Limits(0, 0, 0, allows_backoff=False))
    assert [seen.options[name] for name in ("restart_on_exit", "repeats", "downtime", "may_repeat")] == [
        True,
        1,
        7,
        ("log",),
    ]
    assert (seen.cluster[2]["sign_in"], seen.cluster[2]["parameters"]) == (
        "secret",
        drill.CLUSTER_PARAMETERS["aurora-mysql"],
    )


@pytest.mark.parametrize(
    ("clusters", "only", "skipped"),
    [
        (["shop"], [], PERMANENT),
        (["shop", "other"], [], {*PERMANENT, "az"}),
        (["shop", "other"], ["--only=az", "--only=upgrade"], {"switchover", "password"}),
    ],
)
def test_users_cluster_is_watched_and_spared_what_was_not_selected(
    *, run_cli, seen, region, home, clusters, only, skipped
):
    region.clusters = [cluster_status(name) for name in clusters]
    assert run_cli("drill", "--cluster=shop", *only, "--", "true").exit_code == 0
    assert (seen.cluster, seen.watched, seen.options["is_shared"]) == (
        (home.folder, "shop", "ann"),
        True,
        True,
    )
    assert {name: "permanently" in reason for name, reason in seen.options["skip_reasons"].items()} == {
        name: name in PERMANENT for name in skipped
    }


def test_drill_that_ends_early_reports_the_incidents_that_it_did_not_reach(run_cli, seen, tmp_path):
    seen.outcomes["cut"] = DrillError("The program is gone.")
    junit = tmp_path / "report.xml"
    options = ["--only=cut", "--only=crash", "--seed=9", "--downtime=7", "--json", f"--junit={junit}"]
    result = run_cli("drill", *options, "--", "true")
    assert (result.exit_code, result.stderr.splitlines()[-1]) == (1, "aurora-lab: The program is gone.")
    report = json.loads(result.stdout)
    assert (report["seed"], report["downtime"], report["passed"]) == (9, 7, False)
    assert [(each["incident"], each["skipped"], each["passed"]) for each in report["incidents"]] == [
        ("crash", "", True),
        ("cut", f"{drill.NOT_REACHED_REASON}: The program is gone", False),
    ]
    suite = next(ElementTree.parse(junit).iter("testsuite"))
    assert (suite.get("name"), suite.get("errors")) == ("aurora-lab drill, seed 9", "1")
    assert suite.findtext("system-out").splitlines() == report["conditions"]


def test_one_failed_incident_fails_the_drill(run_cli, seen):
    seen.outcomes["cut"] = {"skipped": "the drill itself failed", "went_wrong": True}
    result = run_cli("drill", "--only=cut", "--only=crash", "--", "true")
    assert (result.exit_code, "To repeat" in result.stdout) == (1, True)


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ("", "Which program?"),
        ("--cluster=shop --sign-in=secret true", "--sign-in only applies to a new cluster"),
        ("--cluster=shop --engine=aurora-mysql true", "--engine only applies to a new cluster"),
        ("--engine=aurora-mysql --sign-in=token true", "doesn't accept auth tokens"),
        ("--downtime=nan true", "--downtime must be a number"),
        ("--downtime=0 true", "Invalid value for '--downtime'"),
        ("--downtime=0.5 --only=cut true", "incidents: failover, crash, vanish, az, upgrade."),
        ("--strikes=0 true", "Invalid value for '--strikes'"),
        ("--seed=-1 true", "Invalid value for '--seed'"),
        ("--gap=-1 true", "Invalid value for '--gap'"),
        ("--lost=-1 true", "Invalid value for '--lost'"),
        ("--twice=-1 true", "Invalid value for '--twice'"),
        ("--log=. true", "is a directory"),
        ("--junit=. true", "is a directory"),
        ("--junit=no/such/folder.xml true", "Can't write no/such/folder.xml: No such file or directory."),
        ("--cluster=shop true", "The region is not running."),
        ("no-such-program true", "The program 'no-such-program' was not found."),
    ],
)
def test_options_that_cannot_work_are_refused_before_a_cluster_is_made(run_cli, seen, arguments, message):
    result = run_cli("drill", *arguments.split())
    assert (result.exit_code, result.stdout, hasattr(seen, "cluster")) == (1, "", False)
    assert message in result.stderr


@pytest.mark.extended
@pytest.mark.parametrize(
    ("check", "message"),
    [
        ("missing.sql", "neither a SELECT nor an existing file"),
        ("select(1);commit", "only SELECTs"),
        ("", "neither a SELECT"),
        (".", "Is a directory"),
        ("select 'a", "isn't closed"),
        ("select * from acount", 'relation "acount" does not exist'),
    ],
)
def test_mistake_in_a_check_is_in_every_format_and_has_its_own_exit_code(
    run_cli, seen, tmp_path, check, message
):
    seen.outcomes["cut"] = CheckError('relation "acount" does not exist')
    (junit := tmp_path / "report.xml").write_text("an earlier report")
    result = run_cli("drill", "--only=cut", f"--check={check}", "--json", f"--junit={junit}", "true")
    assert (result.exit_code, hasattr(seen, "cluster")) == (2, "acount" in check)
    report = json.loads(result.stdout)
    assert report["verdict"].startswith("- The drill is incomplete.")
    (error,) = ElementTree.parse(junit).find("testcase")
    assert error.tag == "error"
    for text in (result.stderr, report["incidents"][0]["sentence"], error.get("message")):
        assert message in text


def test_check_is_split_by_the_rules_of_the_existing_clusters_engine(run_cli, seen, region):
    region.clusters = [cluster_status("shop")]
    assert run_cli("drill", "--cluster=shop", "--check=select 1; # it's all", "true").exit_code == 0
    assert seen.options["invariants"] == ["select 1"]


def test_each_format_has_the_warning(run_cli, seen, tmp_path):
    found = {"out_of_step": ["jobs", "results"]}
    seen.outcomes["cut"] = {**found, "invariant_count": 1, "invariants_held": 1}
    junit = tmp_path / "report.xml"
    text = " ".join(run_cli("drill", "--only=cut", f"--junit={junit}", "true").stdout.split())
    (incident,) = json.loads(run_cli("drill", "--only=cut", "--json", "true").stdout)["incidents"]
    assert "✓ The program passed the drill, with a warning." in text
    assert len(incident["warnings"]) == 1
    for report in (text, incident["sentence"], junit.read_text()):
        assert "Warning: The writes to jobs and results" in report


@pytest.mark.parametrize("uses_time", [False, True])
def test_age_of_the_newest_fault_is_said_once_if_a_check_reads_the_clock(run_cli, seen, uses_time):
    fields = {
        "invariant_count": 1,
        "invariants_held": 1,
        "fault_age_seconds": 12.9,
        "checks_use_time": uses_time,
    }
    seen.outcomes = dict.fromkeys(["cut", "crash"], fields)
    text = " ".join(run_cli("drill", "--only=cut", "--only=crash", "true").stdout.split())
    assert text.count("the newest fault had been over for 12 s") == uses_time


@pytest.mark.parametrize(
    ("options", "code", "result"),
    [([], 3, "failure"), (["--strict"], 3, "failure"), (["--no-strict"], 0, "skipped")],
)
def test_unchecked_incident_is_marked_and_has_its_own_exit_code(
    *, run_cli, seen, tmp_path, options, code, result
):
    seen.outcomes["cut"] = {"confirmed": 0}
    command = ["drill", "--only=cut", "--only=crash", f"--junit={tmp_path / 'report.xml'}", *options]
    text = run_cli(*command, "true")
    assert (text.exit_code, text.stdout.count("? cut"), text.stdout.count("✓ crash")) == (code, 2, 2)
    report = json.loads(run_cli(*command, "--json", "true").stdout)
    assert (report["passed"], report["verdict"][0]) == (not code, "?")
    assert [each["passed"] for each in report["incidents"]] == [True, not code]
    assert ElementTree.parse(tmp_path / "report.xml").find(f"*[@name='cut: lost rows']/{result}") is not None
    assert run_cli("drill", "--only=crash", *options, "true").exit_code == 0


@pytest.mark.parametrize("option", ["--strict", "--no-strict"])
def test_drill_in_which_nothing_ran_fails_in_every_format(run_cli, seen, tmp_path, option):
    seen.outcomes["password"] = {"skipped": "it needs --sign-in secret"}
    result = run_cli("drill", "--only=password", option, "--json", f"--junit={tmp_path / 'a.xml'}", "true")
    report = json.loads(result.stdout)
    assert (result.exit_code, report["passed"], report["verdict"][:17]) == (1, False, "✗ No incident ran")
    assert ElementTree.parse(tmp_path / "a.xml").getroot().get("errors") == "1"


@pytest.mark.parametrize(
    ("skipped", "options", "code"),
    [
        ("password", "", 0),
        ("password", "--only=password --only=crash", 3),
        ("password", "--only=password --only=crash --no-strict", 0),
        ("cut", "", 3),
    ],
)
def test_skipped_incident_is_not_checked_if_it_was_selected_or_applies(run_cli, seen, skipped, options, code):
    seen.outcomes[skipped] = {"skipped": "a reason"}
    result = run_cli("drill", *options.split(), "true")
    assert result.exit_code == code
    assert (f"couldn't check: {skipped}." in result.stdout) == bool(code or options)


def test_failure_outranks_what_was_not_checked(run_cli, seen):
    seen.outcomes = {"cut": {"confirmed": 0}, "crash": {"mistakes": ["ended"]}}
    assert run_cli("drill", "true").exit_code == 1


def test_interrupt_before_the_first_result_says_that_the_drill_is_incomplete(run_cli, seen):
    seen.outcomes["cut"] = KeyboardInterrupt()
    result = run_cli("drill", "--only=cut", "true")
    assert result.exit_code == 130
    assert "The drill is incomplete." in result.stdout and "To repeat this drill" in result.stdout


def test_limit_on_disk_covers_only_the_drilled_cluster_of_the_users_region(
    run_cli, region, home, monkeypatch
):
    region.clusters = [cluster_status("shop"), cluster_status("other")]
    limited = []
    patch_imports(
        monkeypatch, drill, limit_resources=lambda folders, _: limited.extend(folders) or nullcontext(list)
    )
    assert run_cli("drill", "--cluster=shop", "true").exit_code == 0
    assert limited == [home.data / "clusters/cluster-shop", home.bucket / "backups/cluster-shop"]
