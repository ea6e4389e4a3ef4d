"""Every variable that a tested program gets has the value of its source, for both engines."""

from pathlib import Path
from types import SimpleNamespace
from urllib.parse import parse_qsl, unquote, urlsplit

import pytest

from aurora_lab.common.home import Home, RegionInfo
from aurora_lab.testing import connection_env
from aurora_lab.testing.cluster import MYSQL, POSTGRESQL, Login
from aurora_lab.testing.connection_env import build_connection_variables
from support.fakes.script import patch_imports

LOGIN = Login("ann@shop", "p:a/s&s #1", "my/orders")
WRITER = ("writer.invalid", 1111)
READER = ("reader.invalid", 2222)


def parse_url(text):
    url = urlsplit(text.removeprefix("jdbc:"))
    login = (unquote(url.username), unquote(url.password)) if url.username else dict(parse_qsl(url.query))
    (database,) = url.path.split("/")[1:]
    return url.scheme, (url.hostname, url.port), unquote(database), login


@pytest.mark.parametrize(
    ("engine", "scheme", "client_variables"),
    [
        (POSTGRESQL, "postgresql", "PGHOST PGPORT PGUSER PGPASSWORD PGDATABASE"),
        (MYSQL, "mysql", "MYSQL_HOST MYSQL_TCP_PORT MYSQL_USER MYSQL_PWD MYSQL_DATABASE"),
    ],
)
def test_each_variable_has_its_endpoint_and_login(engine, scheme, client_variables):
    variables = build_connection_variables(LOGIN, WRITER, READER, engine, {"ssl": "true"})
    parsed = {name: parse_url(value) if name.endswith("_URL") else value for name, value in variables.items()}
    writer_values = (WRITER[0], str(WRITER[1]), LOGIN.user, LOGIN.password, LOGIN.database)
    jdbc_options = {"user": LOGIN.user, "password": LOGIN.password, "ssl": "true"}
    assert parsed == {
        **dict(zip(client_variables.split(), writer_values, strict=True)),
        **dict(zip(("DB_HOST", "DB_PORT", "DB_USER", "DB_PASSWORD", "DB_NAME"), writer_values, strict=True)),
        "DB_READER_HOST": READER[0],
        "DB_READER_PORT": str(READER[1]),
        "DATABASE_URL": (scheme, WRITER, LOGIN.database, (LOGIN.user, LOGIN.password)),
        "DATABASE_READER_URL": (scheme, READER, LOGIN.database, (LOGIN.user, LOGIN.password)),
        "JDBC_DATABASE_URL": (scheme, WRITER, LOGIN.database, jdbc_options),
        "SPRING_DATASOURCE_URL": (scheme, WRITER, LOGIN.database, {"ssl": "true"}),
        "SPRING_DATASOURCE_USERNAME": LOGIN.user,
        "SPRING_DATASOURCE_PASSWORD": LOGIN.password,
    }


@pytest.fixture
def cluster(tmp_path, monkeypatch):
    home = Home(tmp_path)
    home.write_info(RegionInfo(1, 1, "127.0.0.1", 5499, "token", "us-west-2", "embedded"))
    patch_imports(monkeypatch, connection_env, client_bin_folder=lambda: tmp_path / "tools")
    return SimpleNamespace(
        home=home,
        name="shop",
        engine=POSTGRESQL,
        login=LOGIN,
        endpoint="writer",
        reader_endpoint="reader",
        port=1111,
    )


def test_postgresql_program_verifies_tls_and_keeps_its_session_options_but_no_real_key(cluster):
    environ = {"PGOPTIONS": "-c x=1", "AWS_SECRET_ACCESS_KEY": "hunter2"}
    variables = connection_env.build_program_environment(cluster, environ)
    expected = {
        "PGHOSTADDR": None,
        "PGOPTIONS": "-c x=1",
        "PGSSL": "verify-full",
        "DB_READER_HOST": "reader",
        "DB_CLUSTER_IDENTIFIER": "shop",
        "DB_SECRET_ARN": None,
        "NODE_EXTRA_CA_CERTS": str(cluster.home.ca_file),
        "PYTHONUNBUFFERED": "1",
    }
    assert {name: variables.get(name) for name in expected} == expected
    tls = {"sslmode": "verify-full", "sslrootcert": str(cluster.home.ca_file)}
    assert parse_url(variables["SPRING_DATASOURCE_URL"]) == (
        "postgresql",
        ("writer", 1111),
        LOGIN.database,
        tls,
    )
    assert variables["PATH"].endswith(str(cluster.home.folder / "tools"))
    assert "hunter2" not in str(variables)


def test_mysql_program_with_a_secret_gets_no_password_and_nothing_of_libpq(cluster):
    cluster.engine = MYSQL
    cluster.login = Login("ann", "", "app", secret="arn")
    variables = connection_env.build_program_environment(cluster, {"PGPASSWORD": "other"})
    assert (variables["DATABASE_URL"], variables["DB_SECRET_ARN"]) == ("mysql://ann@writer:1111/app", "arn")
    assert [name for name in variables if name.startswith("PG") or name.endswith(("PASSWORD", "PWD"))] == []


def test_node_trusts_the_users_cas_as_well(cluster, tmp_path):
    cluster.home.certificates.mkdir()
    cluster.home.ca_file.write_text("lab")
    (tmp_path / "company.pem").write_text("company")
    environ = {"NODE_EXTRA_CA_CERTS": str(tmp_path / "company.pem")}
    bundle = connection_env.build_program_environment(cluster, environ)["NODE_EXTRA_CA_CERTS"]
    assert Path(bundle).read_text() == "lab\ncompany"
