"""Tests of `docker/region/start.py`, the image's entrypoint, on free ports and without a container."""

import importlib.util
import os
import re
import shutil
import subprocess
import tomllib
from collections.abc import Iterator
from contextlib import closing, suppress
from http.client import HTTPConnection
from pathlib import Path
from types import ModuleType
from typing import Any
from unittest.mock import Mock

import psutil
import psycopg
import pytest

from aurora_lab.common.home import Home
from aurora_lab.common.ports import find_free_port
from aurora_lab.emulator.client import client
from aurora_lab.emulator.runtime.binaries import find_binaries
from aurora_lab.testing.cluster import ProgramCluster
from support import ROOT
from support.live.region import make_short_temp_folder, template_folder

pytestmark = pytest.mark.extended

LOGIN = {"POSTGRES_USER": "shop", "POSTGRES_PASSWORD": "test", "DB_CLUSTER_IDENTIFIER": "till"}


@pytest.fixture(scope="module")
def entrypoint() -> ModuleType:
    spec = importlib.util.spec_from_file_location("start", ROOT / "docker" / "region" / "start.py")
    assert spec is not None and spec.loader is not None
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    module.TEMPLATES_FOLDER = template_folder()
    module.API_PORT, module.WRITER_PORT, module.READER_PORT = ports = free_ports(3)
    assert len(set(ports)) == 3
    return module


def free_ports(count: int) -> list[int]:
    ports: list[int] = []
    while len(ports) < count:
        ports.append(find_free_port(ports))
    return ports


@pytest.fixture(scope="module")
def cluster(entrypoint: ModuleType) -> Iterator[ProgramCluster]:
    folder = make_short_temp_folder()
    home = Home(folder / "home")
    created: ProgramCluster = entrypoint.cluster_from_environment(home, LOGIN)
    try:
        entrypoint.start_region(home, created.name)
        entrypoint.create_cluster(
            created, entrypoint.parse_parameters(["postgres", "-c", "fsync=off", "-c", "max_connections=77"])
        )
        yield created
    finally:
        client.stop_region(home)
        shutil.rmtree(home.data, ignore_errors=True)
        shutil.rmtree(folder)


def query_one(port: int, sql: str, **options: Any) -> Any:
    settings = {"user": "shop", "password": "test", "dbname": "shop", "sslmode": "require", **options}
    with psycopg.connect(host="localhost", port=port, connect_timeout=10, **settings) as connection:
        return connection.execute(sql.encode()).fetchone()


def test_writer_and_reader_ports_reach_their_instances_with_parameters_set(
    entrypoint: ModuleType, cluster: ProgramCluster
) -> None:
    recovering = "SELECT pg_is_in_recovery(), current_setting('max_connections')"
    assert query_one(entrypoint.WRITER_PORT, recovering) == (False, "77")
    assert query_one(entrypoint.READER_PORT, recovering) == (True, "77")
    assert cluster.endpoint == "till.cluster-clocalregion.us-west-2.rds.amazonaws.com"


def test_only_published_ports_listen_beyond_loopback(entrypoint: ModuleType, cluster: ProgramCluster) -> None:
    info = cluster.home.info()
    assert info is not None
    region = psutil.Process(info.pid)
    listening = set()
    for process in (region, *region.children(recursive=True)):
        with suppress(psutil.NoSuchProcess):  # sessions and autovacuum workers come and go
            listening |= {
                tuple(item.laddr)
                for item in process.net_connections("inet")
                if item.status == psutil.CONN_LISTEN
            }
    published = {entrypoint.API_PORT, entrypoint.WRITER_PORT, entrypoint.READER_PORT}
    assert {port for ip, port in listening if not ip.startswith("127.")} == published


@pytest.mark.usefixtures("cluster")
def test_published_api_rejects_foreign_host_and_origin_headers(entrypoint: ModuleType) -> None:
    def status(**headers: str) -> int:
        with closing(HTTPConnection("127.0.0.1", entrypoint.API_PORT, timeout=10)) as connection:
            connection.request("GET", "/_lab/clock", headers={"Host": "aurora:4566", **headers})
            return connection.getresponse().status

    assert status() == 200
    assert status(Host="page.example:4566") == 403
    assert status(Origin="http://page.example") == 403


@pytest.mark.slow
@pytest.mark.parametrize(
    ("user", "password", "database"),
    [
        ("user", "password", "test-db"),
        ("Shop", 'a p@ss/"wörd" 100%s {0}\'', "template1"),
        ("a name of more than 16 {characters}", "x" * 120, ""),
    ],
    ids=["reserved", "quotes", "long"],
)
def test_names_that_the_api_refuses_get_the_master_users_privileges(
    entrypoint: ModuleType, cluster: ProgramCluster, user: str, password: str, database: str
) -> None:
    variables = {"POSTGRES_USER": user, "POSTGRES_PASSWORD": password, "POSTGRES_DB": database}
    other = entrypoint.cluster_from_environment(cluster.home, variables)
    entrypoint.create_cluster(other, {})
    try:
        with other.connect() as connection:
            connection.execute("CREATE EXTENSION pg_stat_statements; CREATE TABLE t (); CREATE ROLE clerk")
            names = connection.execute("SELECT current_user, current_database()").fetchone()
        assert names == (user, database or user)
        assert other.describe()["MasterUsername"] == ("Shop" if user == "Shop" else "postgres")
    finally:
        other.delete()


@pytest.mark.essential
@pytest.mark.parametrize(("variables", "database"), [({}, "shop"), ({"POSTGRES_DB": "orders"}, "orders")])
def test_database_is_named_after_the_user_by_default(entrypoint: ModuleType, variables, database) -> None:
    login = entrypoint.cluster_from_environment(None, LOGIN | variables).login
    assert (login.user, login.password, login.database) == ("shop", "test", database)


@pytest.mark.essential
def test_parameters_are_read_except_those_that_aurora_fixes(entrypoint: ModuleType) -> None:
    arguments = ["-c", "fsync=off", "-c", "full_page_writes=off", "-c", "search_path=a=b"]
    assert entrypoint.parse_parameters(arguments) == {"search_path": "a=b"}
    assert entrypoint.parse_parameters(["postgres", *arguments]) == {"search_path": "a=b"}
    assert entrypoint.parse_parameters(["--max-connections=50", "-cjit=on"]) == {
        "max_connections": "50",
        "jit": "on",
    }


@pytest.mark.essential
def test_password_file_is_escaped_and_private(entrypoint: ModuleType, tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setattr(entrypoint, "PASSWORD_FILE", file := tmp_path / "pgpass")
    entrypoint.write_password_file(entrypoint.Login("shop", r"a:b\c"))
    assert (file.read_text(), file.stat().st_mode & 0o777) == ("*:*:*:*:a\\:b\\\\c\n", 0o600)


@pytest.mark.essential
def test_cluster_is_initialized_again_only_after_a_failed_script(
    entrypoint: ModuleType, tmp_path: Path, monkeypatch
) -> None:
    clusters, steps = [], []
    cluster = Mock(home=Home(tmp_path), delete=clusters.clear)
    cluster.name = "till"
    cluster.rds.describe_db_clusters.return_value = {"DBClusters": clusters}

    def create(*_):
        assert not clusters
        clusters.append({"DBClusterIdentifier": "till"})
        steps.append("created")

    monkeypatch.setattr(entrypoint, "create_cluster", create)
    monkeypatch.setattr(entrypoint, "run_init_scripts", Mock(side_effect=[OSError, None]))
    with pytest.raises(OSError):
        entrypoint.initialize_once(cluster, {}, True)
    for _ in range(2):
        entrypoint.initialize_once(cluster, {}, True)
    assert (steps, entrypoint.run_init_scripts.call_count) == (["created", "created"], 2)


def test_init_script_runs_as_the_user_and_its_sql_error_is_raised(
    entrypoint: ModuleType, cluster: ProgramCluster, tmp_path: Path, monkeypatch
) -> None:
    monkeypatch.setattr(entrypoint, "INIT_FOLDER", tmp_path)
    monkeypatch.setenv("PATH", f"{find_binaries().folder}{os.pathsep}{os.environ['PATH']}")
    (tmp_path / "1.sql").write_text(
        "CREATE TABLE seen AS SELECT current_user; SELECT 1 / 0; DROP TABLE seen;"
    )
    with pytest.raises(subprocess.CalledProcessError):
        entrypoint.run_init_scripts(cluster)
    assert query_one(entrypoint.WRITER_PORT, "SELECT * FROM seen") == ("shop",)


@pytest.mark.essential
@pytest.mark.parametrize(
    "variables", [{}, {"POSTGRES_PASSWORD": ""}, {"POSTGRES_PASSWORD_FILE": "/dev/null"}]
)
def test_password_is_required(entrypoint: ModuleType, variables: dict[str, str]) -> None:
    with pytest.raises(ValueError, match="Set POSTGRES_PASSWORD"):
        entrypoint.cluster_from_environment(None, variables)


@pytest.mark.essential
def test_login_may_come_from_files(entrypoint: ModuleType, tmp_path: Path) -> None:
    (tmp_path / "secret").write_text("from a file\n")
    variables = {"POSTGRES_PASSWORD_FILE": str(tmp_path / "secret")}
    assert entrypoint.cluster_from_environment(None, variables).login.password == "from a file"
    with pytest.raises(ValueError, match="either POSTGRES_PASSWORD or POSTGRES_PASSWORD_FILE"):
        entrypoint.cluster_from_environment(None, {**variables, "POSTGRES_PASSWORD": "other"})


@pytest.mark.essential
def test_unknown_command_line_arguments_raise_usage_error(entrypoint: ModuleType) -> None:
    for arguments in (["-c"], ["-c", "max_connections"], ["--port", "9"], ["bash"]):
        with pytest.raises(ValueError, match="Set parameters with `-c NAME=VALUE`"):
            entrypoint.parse_parameters(arguments)
    assert entrypoint.parse_parameters([]) == {}


def test_documented_image_tags_match_project_version() -> None:
    version = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]["version"]
    pages = [ROOT / "docs/applications/container.md", *(ROOT / "docker" / "region").rglob("*.*")]
    texts = [page.read_text(encoding="utf-8") for page in pages if page.suffix != ".pyc"]
    texts.append((ROOT / "docker" / "region" / "Dockerfile").read_text(encoding="utf-8"))
    tags = {
        tag for text in texts for tag in re.findall(r"(?:aurora-lab/region|aurora-region):([\w.]+)", text)
    }
    assert tags == {version}
