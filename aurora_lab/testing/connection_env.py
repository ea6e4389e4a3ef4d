"""Builds the environment variables through which programs in each ecosystem find their cluster."""

from collections.abc import Mapping
from pathlib import Path
from urllib.parse import quote, urlencode

from aurora_lab.common.environment import Audience
from aurora_lab.common.home import Home
from aurora_lab.common.type_aliases import Environment
from aurora_lab.emulator.client.environment import NODE_CA_VARIABLE, activation_change
from aurora_lab.emulator.endpoints.addresses import SocketAddress
from aurora_lab.emulator.runtime.binaries import client_bin_folder
from aurora_lab.testing.cluster import LOGIN_VARIABLES, MYSQL, POSTGRESQL, Login, ProgramCluster
from aurora_lab.testing.temporary_region import require_region_info

VARIABLE_HELP = (
    ("DATABASE_URL", "the writer endpoint, with user, password and database"),
    ("DATABASE_READER_URL", "the same for the reader endpoint"),
    ("PGHOST, PGUSER …", "for psql and anything else built on libpq"),
    ("MYSQL_HOST …", "for Aurora MySQL: also MYSQL_TCP_PORT, MYSQL_USER, MYSQL_PWD, MYSQL_DATABASE"),
    ("JDBC_DATABASE_URL", "for Java; also SPRING_DATASOURCE_URL, _USERNAME and _PASSWORD"),
    (
        "DB_HOST, DB_USER …",
        "separate values: DB_HOST, DB_READER_HOST, DB_PORT, DB_NAME, DB_USER, DB_PASSWORD",
    ),
    ("DB_SECRET_ARN", "in place of the password, with --sign-in secret"),
    ("DB_CLUSTER_IDENTIFIER", "the cluster's name in the AWS API"),
    ("AWS_ENDPOINT_URL …", "the local AWS API, with dummy keys"),
)
"""The descriptions that `aurora-lab drill --help` prints."""
URL_SCHEMES = {POSTGRESQL: "postgresql", MYSQL: "mysql"}
CLIENT_VARIABLES = {
    POSTGRESQL: ("PGHOST", "PGPORT", *LOGIN_VARIABLES[POSTGRESQL]),
    MYSQL: ("MYSQL_HOST", "MYSQL_TCP_PORT", *LOGIN_VARIABLES[MYSQL]),
}


def build_database_url(login: Login, address: SocketAddress, engine: str = POSTGRESQL) -> str:
    userinfo = quote(login.user, "") + (f":{quote(login.password, '')}" if login.password else "")
    return f"{URL_SCHEMES[engine]}://{userinfo}@{address[0]}:{address[1]}/{quote(login.database, '')}"


def _node_ca_bundle(home: Home, environ: Environment) -> Path:
    """Return a file with the region's CAs and any that the user has configured. Node.js accepts only one file."""
    user_ca_file = Path(environ.get(NODE_CA_VARIABLE, ""))
    if not user_ca_file.is_file() or user_ca_file.name == home.ca_file.name:
        return home.ca_file
    bundle = home.certificates / "node-bundle.pem"
    bundle.write_bytes(home.ca_file.read_bytes() + b"\n" + user_ca_file.read_bytes())
    return bundle


def build_program_environment(cluster: ProgramCluster, environ: Environment) -> dict[str, str]:
    """Return a copy of `environ` that points a program at the cluster and keeps it away from real AWS."""
    home = cluster.home
    login = cluster.login
    port = cluster.port
    variables = activation_change(
        home,
        require_region_info(home),
        client_bin_folder(),
        environ,
        save_secrets=False,
        audience=Audience.PROGRAM,
    ).apply(environ)
    # The program can resolve the endpoints' host names, so it doesn't need PGHOSTADDR. Remove it, because it would
    # also redirect the program's connections to other hosts.
    variables.pop("PGHOSTADDR", None)
    addresses = (cluster.endpoint, port), (cluster.reader_endpoint, port)
    if cluster.engine == MYSQL:
        variables = {name: value for name, value in variables.items() if not name.startswith("PG")}
        variables |= build_connection_variables(login, *addresses, MYSQL)
    else:
        jdbc_tls_options = {"sslmode": "verify-full", "sslrootcert": str(home.ca_file)}
        variables |= build_connection_variables(login, *addresses, jdbc_tls_options=jdbc_tls_options)
        # The URLs have no sslmode, because SQLAlchemy passes it on to drivers that refuse it. Drivers read PGSSLMODE
        # instead, except for older versions of Postgres.js.
        variables["PGSSL"] = jdbc_tls_options["sslmode"]
    return {
        **variables,
        NODE_CA_VARIABLE: str(_node_ca_bundle(home, environ)),
        **({"DB_SECRET_ARN": login.secret} if login.secret else {}),
        "DB_CLUSTER_IDENTIFIER": cluster.name,
        # The drill reads the program's output line by line, so it must not be buffered.
        "PYTHONUNBUFFERED": "1",
    }


def build_connection_variables(
    login: Login,
    writer: SocketAddress,
    reader: SocketAddress,
    engine: str = POSTGRESQL,
    jdbc_tls_options: Mapping[str, str] = frozendict(),
) -> Environment:
    """Return the variables with which each ecosystem connects to the writer and reader endpoints."""
    password = {"password": login.password} if login.password else {}
    host_variable, port_variable, user_variable, password_variable, database_variable = CLIENT_VARIABLES[
        engine
    ]
    password_variables = (
        (password_variable, "DB_PASSWORD", "SPRING_DATASOURCE_PASSWORD") if login.password else ()
    )
    jdbc_url = f"jdbc:{URL_SCHEMES[engine]}://{writer[0]}:{writer[1]}/{quote(login.database, '')}?"
    return {
        **dict.fromkeys(password_variables, login.password),
        "DATABASE_URL": build_database_url(login, writer, engine),
        "DATABASE_READER_URL": build_database_url(login, reader, engine),
        host_variable: writer[0],
        port_variable: str(writer[1]),
        user_variable: login.user,
        database_variable: login.database,
        "DB_HOST": writer[0],
        "DB_PORT": str(writer[1]),
        "DB_READER_HOST": reader[0],
        "DB_READER_PORT": str(reader[1]),
        "DB_NAME": login.database,
        "DB_USER": login.user,
        "JDBC_DATABASE_URL": jdbc_url + urlencode({"user": login.user, **password, **jdbc_tls_options}),
        "SPRING_DATASOURCE_URL": jdbc_url + urlencode(jdbc_tls_options),
        "SPRING_DATASOURCE_USERNAME": login.user,
    }
