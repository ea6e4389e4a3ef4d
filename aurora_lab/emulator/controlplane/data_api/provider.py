"""The operations of the RDS Data API."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import Future
from contextlib import AbstractContextManager, closing, contextmanager, nullcontext
from functools import partial
from pkgutil import resolve_name
from typing import Any

from aurora_lab.emulator.controlplane.api.errors import AwsError, aws_error
from aurora_lab.emulator.controlplane.api.request_rules import RequestRules
from aurora_lab.emulator.controlplane.clusters.auto_pause import rouse
from aurora_lab.emulator.controlplane.data_api.session import LONGEST_SECONDS, Login, Session
from aurora_lab.emulator.controlplane.data_api.transactions import Transactions
from aurora_lab.emulator.controlplane.data_api.values import (
    SERVICE,
    Statement,
    as_json,
    bad_request,
    invalid,
    too_slow,
)
from aurora_lab.emulator.controlplane.engines.known import ENGINES, engine_of
from aurora_lab.emulator.controlplane.managed_passwords import BadSecretError, NoSecretError, login_in
from aurora_lab.emulator.controlplane.resources.documents import CLUSTER, INSTANCE, Cluster
from aurora_lab.emulator.controlplane.state.common import ENGINE, own_name
from aurora_lab.emulator.controlplane.state.part import Actions
from aurora_lab.emulator.controlplane.state.pauses import pause_state
from aurora_lab.emulator.controlplane.state.region_state import RegionState

# The operations.

Answer = dict[str, Any]

# How each request parameter for the Data API is treated; see `RequestRules`.

PRODUCT = "the Data API"
_LOGIN = "resourceArn secretArn database"

# Finds the cluster of a Data API request by its ARN, and the user and password by their secret.


def connect(
    region: RegionState, resource: str, secret: str, database: str | None, *, limit: float = LONGEST_SECONDS
) -> Session:
    """An autocommit session of the secret's user at a cluster's writer. Raises AwsError.

    `limit`: seconds for a statement; 0 for none.
    """
    cluster = _cluster(region, resource)
    user, password = _login(region, secret)
    host, port = region.router_address
    engine = engine_of(cluster)
    if engine.greets:  # the router can't read a name, so the endpoint has an address or a port of its own
        host, port = region.router.socket_addresses()[cluster["Endpoint"]]
    elif cluster["Port"] in region.router.ports():
        port = cluster["Port"]
    database = database or cluster.get("DatabaseName") or engine.first_database
    session: Session = resolve_name(engine.data_api_kind)(
        Login(cluster["Endpoint"], host, port, user, password, database), limit
    )
    return session


def _cluster(region: RegionState, resource: str) -> Cluster:
    """The cluster, if it can be used now. Raises AwsError."""
    if not resource.startswith("arn:"):
        raise invalid(f"Invalid cluster arn: {resource}")
    cluster = region.store.get(CLUSTER, own_name(region, "cluster", resource))
    if cluster is None or cluster["DBClusterArn"] != resource or not cluster["HttpEndpointEnabled"]:
        raise _not_enabled(resource)
    if cluster["_lab"].get("renamed"):
        raise _not_enabled(
            resource, " It knows the cluster by its old name: disable it, and enable it again."
        )
    name = cluster["DBClusterIdentifier"]
    writer = region.store.get(INSTANCE, cluster["_lab"]["writer"] or "")
    if writer is None:
        raise aws_error("DatabaseNotFoundException", f"DB cluster {name} has no DB instance.", SERVICE)
    if pause_state(writer) is not None:
        rouse(region, cluster)
        region.wake(name)
        raise aws_error(
            "DatabaseResumingException",
            f"The Aurora DB instance {writer['DBInstanceIdentifier']} is resuming after being auto-paused. "
            "Please wait a few seconds and try again.",
            SERVICE,
        )
    return cluster


def _not_enabled(resource: str, more: str = "") -> AwsError:
    return aws_error(
        "HttpEndpointNotEnabledException",
        f"HttpEndpoint is not enabled for resource {resource}.{more}",
        SERVICE,
    )


def _login(region: RegionState, name: str) -> tuple[str, str]:
    try:
        return login_in(region, name)
    except NoSecretError as error:
        raise aws_error("SecretsErrorException", str(error), SERVICE) from error
    except BadSecretError as error:
        raise aws_error("InvalidSecretException", str(error), SERVICE) from error


class DataApiProvider(Actions):
    """Each statement has a session of its own, unless it belongs to a transaction."""

    def execute_statement(
        self,
        *,
        resourceArn: str,
        secretArn: str,
        sql: str,
        database: str | None = None,
        schema: str | None = None,
        parameters: Sequence[Mapping[str, Any]] = (),
        transactionId: str | None = None,
        includeResultMetadata: bool = False,
        continueAfterTimeout: bool = False,
        resultSetOptions: Mapping[str, str] | None = None,
        formatRecordsAs: str = "NONE",
    ) -> Answer:
        _refuse_schema(schema)
        statement = self._statement(sql, resourceArn, transactionId)
        text, values = statement.bind(parameters)

        def answer(session: Session) -> Answer:
            done = session.run(text, values, only_reads=statement.only_reads)
            shown: Answer = {"numberOfRecordsUpdated": done.changed}
            if done.columns is None:
                return {**shown, "generatedFields": done.generated}
            records = session.records(done, resultSetOptions or {})
            if formatRecordsAs == "JSON" and done.is_query:
                return {**shown, "formattedRecords": as_json([each.name for each in done.columns], records)}
            if includeResultMetadata:
                shown["columnMetadata"] = session.metadata(done)
            return {**shown, "records": records}

        login = resourceArn, secretArn
        if not continueAfterTimeout:
            with self._session(login, database, transactionId) as session:
                return answer(session)
        return _going_on(self._session(login, database, transactionId, limit=0), answer)

    def batch_execute_statement(
        self,
        *,
        resourceArn: str,
        secretArn: str,
        sql: str,
        database: str | None = None,
        schema: str | None = None,
        parameterSets: Sequence[Sequence[Mapping[str, Any]]] = (),
        transactionId: str | None = None,
    ) -> Answer:
        """Run one statement once for each set of parameters: all of them, or none."""
        _refuse_schema(schema)
        statement = self._statement(sql, resourceArn, transactionId)
        if statement.only_reads:
            raise bad_request("Batch execution is for statements that change data.")
        made = [statement.bind(parameters) for parameters in parameterSets]
        with (
            self._session((resourceArn, secretArn), database, transactionId) as session,
            # A single statement may be one that can't run in a transaction, such as VACUUM.
            session.transaction() if len(made) > 1 and not transactionId else nullcontext(),
        ):
            generated = [session.run(text, values).generated for text, values in made]
        return {"updateResults": [{"generatedFields": each} for each in generated]}

    def begin_transaction(
        self, *, resourceArn: str, secretArn: str, database: str | None = None, schema: str | None = None
    ) -> Answer:
        _refuse_schema(schema)
        session = connect(self.region, resourceArn, secretArn, database)
        session.begin()
        return {"transactionId": self.region.part(Transactions).add(session, (resourceArn, secretArn))}

    def commit_transaction(self, *, resourceArn: str, secretArn: str, transactionId: str) -> Answer:
        self.region.part(Transactions).end(transactionId, (resourceArn, secretArn), commit=True)
        return {"transactionStatus": "Transaction Committed"}

    def rollback_transaction(self, *, resourceArn: str, secretArn: str, transactionId: str) -> Answer:
        self.region.part(Transactions).end(transactionId, (resourceArn, secretArn), commit=False)
        return {"transactionStatus": "Rollback Complete"}

    def _statement(self, sql: str, resource: str, transaction: str | None) -> Statement:
        """A statement in the SQL of its engine. If there is no such cluster, `connect` says so."""
        kind = self.region.part(Transactions).kind(transaction)
        if kind is None:
            cluster = self.region.store.get(CLUSTER, own_name(self.region, "cluster", resource))
            kind = resolve_name((engine_of(cluster) if cluster else ENGINES[ENGINE]).data_api_kind)
        return kind.statement(sql)

    @contextmanager
    def _session(
        self,
        login: tuple[str, str],
        database: str | None,
        transaction: str | None,
        limit: float = LONGEST_SECONDS,
    ) -> Iterator[Session]:
        """A session for one call; `login` is the cluster's ARN and the secret's. Raises AwsError."""
        if not transaction:
            with closing(connect(self.region, *login, database, limit=limit)) as session:
                yield session
            return
        with self.region.part(Transactions).use(transaction, login) as session:
            if database not in (None, "", session.login.database):
                raise bad_request("Database name is not the same as transaction database name")
            with nullcontext() if limit else session.without_limit():
                yield session


def _refuse_schema(name: str | None) -> None:
    if name:
        raise invalid("The schema parameter isn't supported. Name the schema in the statement.")


def _going_on(opened: AbstractContextManager[Session], run_in: Callable[[Session], Answer]) -> Answer:
    """A statement's answer. If the call times out, the statement goes on. Raises AwsError."""
    answer: Future[Answer] = Future()

    def work() -> None:
        try:
            with opened as session:
                found = run_in(session)
            answer.set_result(found)
        except Exception as error:  # the API's server tells our errors from the caller's
            answer.set_exception(error)

    threading.Thread(target=work, name="statement of the Data API", daemon=True).start()
    try:
        return answer.result(LONGEST_SECONDS)
    except TimeoutError:
        raise too_slow() from None


_data = partial(
    RequestRules,
    service="rds-data",
    refused={"schema": "AWS refuses it, too; name the schema in the statement"},
)

EXECUTE = _data(
    "ExecuteStatement",
    applied=f"{_LOGIN} sql parameters transactionId includeResultMetadata continueAfterTimeout resultSetOptions "
    "formatRecordsAs",
)
BATCH = _data("BatchExecuteStatement", applied=f"{_LOGIN} sql parameterSets transactionId")
BEGIN = _data("BeginTransaction", applied=_LOGIN)


# Two operations of RDS's own API, which switch a cluster's HTTP endpoint on and off.


class HttpEndpointActions(Actions):
    def enable_http_endpoint(self, *, ResourceArn: str) -> dict[str, Any]:
        """Let a cluster take statements from the Data API."""
        return self._switch_http_endpoint(ResourceArn, enabled=True)

    def disable_http_endpoint(self, *, ResourceArn: str) -> dict[str, Any]:
        return self._switch_http_endpoint(ResourceArn, enabled=False)

    def _switch_http_endpoint(self, arn: str, *, enabled: bool) -> dict[str, Any]:
        region = self.region
        with region.store.transaction():
            cluster = region.store.get(CLUSTER, own_name(region, "cluster", arn))
            if cluster is None or not arn.startswith("arn:"):
                said = f"The specified resource {arn} was not found."
                raise aws_error("ResourceNotFoundFault", said, service="rds")
            if cluster["Status"] != "available":
                raise aws_error(
                    "InvalidResourceStateFault",
                    f"DB cluster {cluster['DBClusterIdentifier']} is {cluster['Status']}: it must be available.",
                    service="rds",
                )
            if not enabled:
                cluster["_lab"].pop("renamed", None)
            cluster["HttpEndpointEnabled"] = enabled
            region.store.put(CLUSTER, cluster["DBClusterIdentifier"], cluster)
        return {"ResourceArn": cluster["DBClusterArn"], "HttpEndpointEnabled": enabled}
