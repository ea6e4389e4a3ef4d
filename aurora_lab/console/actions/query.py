"""Connect to database: the query editor's login, which it leaves in Secrets Manager."""

from flask import url_for

from aurora_lab.console.actions.base import Outcome, Submit, Target
from aurora_lab.console.actions.settings import capture_managed_secret, create_login_secret, password_variable
from aurora_lab.console.aws import Aws
from aurora_lab.console.databases import AURORA_MYSQL, Database, load_databases, walk
from aurora_lab.console.errors import ConsoleError
from aurora_lab.console.fields import Choice, Secret, Select, Text, choices
from aurora_lab.console.forms import Form
from aurora_lab.console.steps import Document, LoginSecret, Password, Variable

NEW_LOGIN = ""


def connect(form: Form, aws: Aws, target: Target) -> Submit:
    description = (
        "The query editor runs SQL through the RDS Data API, which reads the login from Secrets Manager."
    )
    form.heading("Connect to database", "Connect to database", description)
    clusters = {
        database.identifier: database
        for database in walk(load_databases(aws))
        if database.kind == "cluster" and database.region == aws.region
    }
    if not clusters:
        raise ConsoleError(f"The query editor needs an Aurora cluster, and there is none in {aws.region}.")
    enabled = [name for name, cluster in clusters.items() if cluster.document.get("HttpEndpointEnabled")]
    default = target.args.get("cluster") or next(iter(enabled), None)
    cluster = clusters[form.add(Select("cluster", "Database cluster", choices(*clusters), default))]
    if cluster.identifier not in enabled:
        form.note("The RDS Data API is off for this cluster. Turn it on with Modify first.", is_warning=True)
    stored = _stored_logins(aws, cluster)
    logins = [*choices(*stored), Choice(NEW_LOGIN, "Add new database credentials")]
    username = form.add(Select("login", "Database username", logins, target.args.get("user")))
    typed = None
    if username == NEW_LOGIN:
        username = form.add(Text("username", "Enter database username", cluster.document["MasterUsername"]))
        hint = "It is stored in Secrets Manager if it works, in place of any earlier password of this user."
        typed = form.add(Secret("password", "Enter database password", help=hint))
    elif not _is_managed(cluster, username):
        hint = "Only if it has changed since it was stored."
        typed = form.add(Secret("password", "Enter database password", help=hint)) or None
    password = None if typed is None else Password(typed, password_variable(cluster.engine))
    initial = cluster.document.get("DatabaseName") or ("" if cluster.engine == AURORA_MYSQL else "postgres")
    database = form.add(Text("database", "Enter the name of the database", initial))

    def submit() -> Outcome:
        with aws.rollback_on_error() as undo:
            if password is None:
                secret_arn = capture_secret_arn(aws, cluster, username)
            else:
                name = _secret_name(cluster, username)
                login = LoginSecret(username, password)
                if username in stored and not _is_managed(cluster, username):
                    previous = aws.read("secretsmanager", "get_secret_value", SecretId=name)["SecretString"]
                    params: Document = {"SecretId": name, "SecretString": login}
                    secret_arn = aws.capture(
                        "secret_arn", ("ARN",), "secretsmanager", "put_secret_value", **params
                    )
                    undo("secretsmanager", "put_secret_value", SecretId=name, SecretString=previous)
                else:
                    secret_arn = create_login_secret(aws, undo, name, login)
            aws.call(
                "rds-data",
                "execute_statement",
                **session_params(cluster, secret_arn, database),
                sql="SELECT 1",
            )
        message = f"Connected to {cluster.identifier} as {username}."
        if password is not None:
            message += f" The login is now in Secrets Manager, as {_secret_name(cluster, username)}."
        return Outcome(
            message, url_for("query.editor", cluster=cluster.identifier, user=username, database=database)
        )

    return submit


def capture_secret_arn(aws: Aws, cluster: Database, username: str) -> Variable:
    if _is_managed(cluster, username):
        return capture_managed_secret(aws, cluster.identifier)
    name = _secret_name(cluster, username)
    return aws.capture("secret_arn", ("ARN",), "secretsmanager", "describe_secret", SecretId=name)


def update_stored_login(aws: Aws, cluster: Database, username: str, password: Password) -> None:
    """Give the query editor a user's new password, if there is one and it has stored the old one."""
    if password and cluster.kind == "cluster" and username in _stored_logins(aws, cluster):
        login = LoginSecret(username, password)
        aws.call(
            "secretsmanager", "put_secret_value", SecretId=_secret_name(cluster, username), SecretString=login
        )


def session_params(cluster: Database, secret_arn: str, database: str) -> Document:
    return {"resourceArn": cluster.arn, "secretArn": secret_arn} | (
        {"database": database} if database else {}
    )


def _secret_name(cluster: Database, username: str) -> str:
    return f"rds-db-credentials/{cluster.identifier}/{username}"


def _is_managed(cluster: Database, username: str) -> bool:
    return "MasterUserSecret" in cluster.document and username == cluster.document["MasterUsername"]


def _stored_logins(aws: Aws, cluster: Database) -> list[str]:
    prefix = _secret_name(cluster, "")
    names = [secret["Name"] for secret in aws.read_all("secretsmanager", "list_secrets")]
    usernames = [name.removeprefix(prefix) for name in names if name.startswith(prefix)]
    managed = [cluster.document["MasterUsername"]] if "MasterUserSecret" in cluster.document else []
    return list(dict.fromkeys(managed + usernames))
