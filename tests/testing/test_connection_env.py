"""Every variable that a tested program gets has the value of its source, for both engines."""

from urllib.parse import parse_qsl, unquote, urlsplit

import pytest

from aurora_lab.testing.cluster import MYSQL, POSTGRESQL, Login
from aurora_lab.testing.connection_env import build_connection_variables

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
