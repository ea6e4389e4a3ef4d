"""The program of the region's container, run here without one: on free ports, and with another's eyes."""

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

from aurora_lab.emulator.client import client
from aurora_lab.emulator.controlplane.home import Home
from aurora_lab.emulator.runtime.ports import find_free_port
from aurora_lab.testing.cluster import ProgramCluster
from support.live.region import make_short_temp_folder, template_folder

ROOT = Path(__file__).resolve().parents[3]
LOGIN = {"POSTGRES_USER": "shop", "POSTGRES_PASSWORD": "test", "DB_CLUSTER_IDENTIFIER": "till"}


@pytest.fixture(scope="module")
def program() -> ModuleType:
    found = importlib.util.spec_from_file_location("start", ROOT / "docker" / "region" / "start.py")
    assert found is not None and found.loader is not None
    module = importlib.util.module_from_spec(found)
    found.loader.exec_module(module)
    module.TEMPLATES = template_folder()
    module.API_PORT, module.WRITER_PORT, module.READER_PORT = taken = free_ports(3)
    assert len(set(taken)) == 3
    return module


def free_ports(count: int) -> list[int]:
    found: list[int] = []
    while len(found) < count:
        found.append(find_free_port(found))
    return found


@pytest.fixture(scope="module")
def cluster(program: ModuleType) -> Iterator[ProgramCluster]:
    folder = make_short_temp_folder()
    home = Home(folder / "home")
    made: ProgramCluster = program.cluster_from_environment(home, LOGIN)
    try:
        program.start_region(home, made.name)
        program.create_cluster(
            made, program.parse_parameters(["postgres", "-c", "fsync=off", "-c", "max_connections=77"])
        )
        yield made
    finally:
        client.stop_region(home)
        shutil.rmtree(home.data, ignore_errors=True)
        shutil.rmtree(folder)


def ask(port: int, sql: str, **options: Any) -> Any:
    words = {"user": "shop", "password": "test", "dbname": "shop", "sslmode": "require", **options}
    with psycopg.connect(host="localhost", port=port, connect_timeout=10, **words) as connection:
        return connection.execute(sql.encode()).fetchone()


def test_each_port_leads_to_its_endpoint(program: ModuleType, cluster: ProgramCluster) -> None:
    recovering = "SELECT pg_is_in_recovery(), current_setting('max_connections')"
    assert ask(program.WRITER_PORT, recovering) == (False, "77")
    assert ask(program.READER_PORT, recovering) == (True, "77")
    assert cluster.endpoint == "till.cluster-clocalregion.us-west-2.rds.amazonaws.com"


def test_only_published_ports_are_open_to_other_machines(
    program: ModuleType, cluster: ProgramCluster
) -> None:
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
    published = {program.API_PORT, program.WRITER_PORT, program.READER_PORT}
    assert {port for ip, port in listening if not ip.startswith("127.")} == published


@pytest.mark.usefixtures("cluster")
def test_web_pages_are_refused_there_too(program: ModuleType) -> None:
    def status(**headers: str) -> int:
        with closing(HTTPConnection("127.0.0.1", program.API_PORT, timeout=10)) as connection:
            connection.request("GET", "/_lab/clock", headers={"Host": "aurora:4566", **headers})
            return connection.getresponse().status

    assert status() == 200
    assert status(Host="page.example:4566") == 403
    assert status(Origin="http://page.example") == 403


def test_what_it_does_not_understand_is_one_sentence(program: ModuleType) -> None:
    for wrong in (["-c"], ["-c", "max_connections"], ["--port", "9"], ["bash"]):
        with pytest.raises(ValueError, match="Set parameters with `-c NAME=VALUE`"):
            program.parse_parameters(wrong)
    assert program.parse_parameters([]) == {}


def test_the_tag_is_the_version() -> None:
    version = tomllib.loads((ROOT / "pyproject.toml").read_text(encoding="utf-8"))["project"]["version"]
    pages = [ROOT / "docker" / "README.md", *(ROOT / "docker" / "region").rglob("*.*")]
    texts = [page.read_text(encoding="utf-8") for page in pages if page.suffix != ".pyc"]
    texts.append((ROOT / "docker" / "region" / "Dockerfile").read_text(encoding="utf-8"))
    tags = {
        tag for text in texts for tag in re.findall(r"(?:aurora-lab/region|aurora-region):([\w.]+)", text)
    }
    assert tags == {version}
