"""Tests of `docker/region/start.py`, the image's entrypoint, on free ports and without a container."""

from __future__ import annotations

import importlib.util
import re
import shutil
import tomllib
from collections.abc import Iterator
from contextlib import closing, suppress
from http.client import HTTPConnection
from pathlib import Path
from types import ModuleType
from typing import Any

import psutil
import psycopg
import pytest

from aurora_lab.common.home import Home
from aurora_lab.common.ports import find_free_port
from aurora_lab.emulator.client import client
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
