"""The RDS Proxy that Create database can make on the way, with its secret and role."""

from flask import url_for

from aurora_lab.console.actions.base import Outcome, Submit, Target, add_delete_confirmation
from aurora_lab.console.actions.network import Network
from aurora_lab.console.actions.settings import (
    capture_managed_secret,
    create_login_secret,
    create_role,
    policy_document,
)
from aurora_lab.console.aws import Aws
from aurora_lab.console.catalog import unused_name
from aurora_lab.console.forms import Form
from aurora_lab.console.steps import Document, LoginSecret

MAX_NAME_LENGTH = 50
"""Leaves room for the suffixes of the role and the secret."""


def create_proxy(aws: Aws, database: Document, login: LoginSecret | None, network: Network) -> None:
    """Put a proxy in front of a new cluster or RDS instance. Without `login`, RDS manages the master password."""
    is_cluster = "DBClusterArn" in database
    identifier = database["DBClusterIdentifier" if is_cluster else "DBInstanceIdentifier"]
    name = _unused_proxy_name(aws, f"{identifier[:MAX_NAME_LENGTH].rstrip('-')}-proxy")
    with aws.rollback_on_error() as undo:
        if login is None:
            secret_arn = capture_managed_secret(aws, identifier)
        else:
            secret_arn = create_login_secret(aws, undo, f"{name}-login", login)
        role = f"{name}-role"
        role_arn = create_role(aws, undo, role, "rds.amazonaws.com")
        policy = policy_document(Action="secretsmanager:GetSecretValue", Resource="*")
        aws.call("iam", "put_role_policy", RoleName=role, PolicyName=role, PolicyDocument=policy)
        undo("iam", "delete_role_policy", RoleName=role, PolicyName=role)
        subnet_ids = [
            aws.capture(
                f"proxy_subnet_id_{index + 1}",
                ("DBSubnetGroups", 0, "Subnets", index, "SubnetIdentifier"),
                "rds",
                "describe_db_subnet_groups",
                DBSubnetGroupName=network.subnet_group,
            )
            for index in range(2)  # the least that a proxy needs, and that a subnet group has
        ]
        aws.call(
            "rds",
            "create_db_proxy",
            DBProxyName=name,
            EngineFamily="POSTGRESQL",
            Auth=[{"AuthScheme": "SECRETS", "SecretArn": secret_arn, "IAMAuth": "DISABLED"}],
            RoleArn=role_arn,
            VpcSubnetIds=subnet_ids,
            **({"VpcSecurityGroupIds": list(network.security_groups)} if network.security_groups else {}),
        )
    aws.record_poll("describe_db_proxies", "DBProxies[0].Status", "available", DBProxyName=name)
    targets = {"DBClusterIdentifiers" if is_cluster else "DBInstanceIdentifiers": [identifier]}
    aws.call("rds", "register_db_proxy_targets", DBProxyName=name, **targets)


def delete_proxy(form: Form, aws: Aws, target: Target) -> Submit:
    name = target.name("proxy")
    form.deletion_heading(name, "Its clients lose their connections. Its secret and its role remain.")
    add_delete_confirmation(form)

    def submit() -> Outcome:
        aws.call("rds", "delete_db_proxy", DBProxyName=name)
        return Outcome(f"Deleting the proxy {name}.", url_for("lists.proxies"))

    return submit


def _unused_proxy_name(aws: Aws, base: str) -> str:
    """Return a name for which there is no proxy, and no role or secret that an earlier proxy has left."""
    taken = {proxy["DBProxyName"] for proxy in aws.read_all("rds", "describe_db_proxies")}
    taken |= {role["RoleName"].removesuffix("-role") for role in aws.read_all("iam", "list_roles")}
    secrets = aws.read_all("secretsmanager", "list_secrets", IncludePlannedDeletion=True)
    taken |= {secret["Name"].removesuffix("-login") for secret in secrets}
    return unused_name(base, taken) if base in taken else base
