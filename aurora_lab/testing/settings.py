"""The variables in which a program finds its cluster: those that each ecosystem expects."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from types import MappingProxyType
from urllib.parse import quote, urlencode

from aurora_lab.emulator.client.environment import NODE_CA_VARIABLE, activation_change
from aurora_lab.emulator.controlplane.home import Home
from aurora_lab.emulator.endpoints.addresses import SocketAddress
from aurora_lab.emulator.runtime.binaries import client_bin_folder
from aurora_lab.emulator.runtime.environment import Audience
from aurora_lab.testing.cluster import LOGIN_VARIABLES, MYSQL, POSTGRESQL, Login, ProgramCluster
from aurora_lab.testing.own_region import info_of

FOR_PEOPLE = (
    ("DATABASE_URL", "the writer endpoint, with user, password and database"),
    ("DATABASE_READER_URL", "the same for the reader endpoint"),
    ("PGHOST, PGUSER …", "for psql, and all that is built on libpq"),
    ("MYSQL_HOST …", "for Aurora MySQL: also MYSQL_TCP_PORT, MYSQL_USER, MYSQL_PWD, MYSQL_DATABASE"),
    ("JDBC_DATABASE_URL", "for Java; also SPRING_DATASOURCE_URL, _USERNAME and _PASSWORD"),
    ("DB_HOST, DB_USER …", "the parts: DB_HOST, DB_READER_HOST, DB_PORT, DB_NAME, DB_USER, DB_PASSWORD"),
    ("DB_SECRET_ARN", "in place of the password, with --sign-in secret"),
    ("DB_CLUSTER_IDENTIFIER", "the cluster's name in the AWS API"),
    ("AWS_ENDPOINT_URL …", "that API, with dummy keys"),
)
"""What `aurora-lab drill --help` says of them."""
SCHEMES = {POSTGRESQL: "postgresql", MYSQL: "mysql"}
OF_CLIENTS = {
    POSTGRESQL: ("PGHOST", "PGPORT", *LOGIN_VARIABLES[POSTGRESQL]),
    MYSQL: ("MYSQL_HOST", "MYSQL_TCP_PORT", *LOGIN_VARIABLES[MYSQL]),
}


def url_of(login: Login, door: SocketAddress, engine: str = POSTGRESQL, **options: str) -> str:
    words = f"?{urlencode(options)}" if options else ""
    who = quote(login.user, "") + (f":{quote(login.password, '')}" if login.password else "")
    return f"{SCHEMES[engine]}://{who}@{door[0]}:{door[1]}/{quote(login.database, '')}{words}"


def _trusted_by_node(home: Home, environ: Mapping[str, str]) -> Path:
    """The region's authorities, with those that somebody has told Node.js to trust: it takes only one file."""
    theirs = Path(environ.get(NODE_CA_VARIABLE, ""))
    if not theirs.is_file() or theirs.name == home.ca_file.name:
        return home.ca_file
    both = home.certificates / "node-bundle.pem"
    both.write_bytes(home.ca_file.read_bytes() + b"\n" + theirs.read_bytes())
    return both


def environment(cluster: ProgramCluster, environ: Mapping[str, str]) -> dict[str, str]:
    """`environ`, changed so that a program in it finds the cluster, and nothing on real AWS."""
    home, login, port = cluster.home, cluster.login, cluster.port
    found = activation_change(
        home, info_of(home), client_bin_folder(), environ, save_secrets=False, audience=Audience.PROGRAM
    ).apply(environ)
    # The names lead there by themselves. The address would lead the program's other connections there, too.
    found.pop("PGHOSTADDR", None)
    doors = (cluster.endpoint, port), (cluster.reader_endpoint, port)
    if cluster.engine == MYSQL:
        found = {name: value for name, value in found.items() if not name.startswith("PG")}
        found |= connection(login, *doors, MYSQL)
    else:
        trust = {"sslmode": "verify-full", "sslrootcert": str(home.ca_file)}
        found |= connection(login, *doors, trust=trust)
        found["DATABASE_URL"], found["DATABASE_READER_URL"] = (
            url_of(login, door, sslmode="verify-full") for door in doors
        )
    return {
        **found,
        NODE_CA_VARIABLE: str(_trusted_by_node(home, environ)),
        **({"DB_SECRET_ARN": login.secret} if login.secret else {}),
        "DB_CLUSTER_IDENTIFIER": cluster.name,
        # Otherwise a program's lines would arrive in large pieces, and the drill reads some of them.
        "PYTHONUNBUFFERED": "1",
    }


def connection(
    login: Login,
    writer: SocketAddress,
    reader: SocketAddress,
    engine: str = POSTGRESQL,
    trust: Mapping[str, str] = MappingProxyType({}),
) -> dict[str, str]:
    """The variables with which each ecosystem connects to a writer and its readers. `trust` is for Java."""
    password = {"password": login.password} if login.password else {}
    host, port, user, secret, database = OF_CLIENTS[engine]
    words = (secret, "DB_PASSWORD", "SPRING_DATASOURCE_PASSWORD") if login.password else ()
    jdbc = f"jdbc:{SCHEMES[engine]}://{writer[0]}:{writer[1]}/{quote(login.database, '')}?"
    return {
        **dict.fromkeys(words, login.password),
        "DATABASE_URL": url_of(login, writer, engine),
        "DATABASE_READER_URL": url_of(login, reader, engine),
        host: writer[0],
        port: str(writer[1]),
        user: login.user,
        database: login.database,
        "DB_HOST": writer[0],
        "DB_PORT": str(writer[1]),
        "DB_READER_HOST": reader[0],
        "DB_READER_PORT": str(reader[1]),
        "DB_NAME": login.database,
        "DB_USER": login.user,
        "JDBC_DATABASE_URL": jdbc + urlencode({"user": login.user, **password, **trust}),
        "SPRING_DATASOURCE_URL": jdbc + urlencode(trust),
        "SPRING_DATASOURCE_USERNAME": login.user,
    }
