"""The actions of the RDS Data API, and the two RDS actions that enable and disable it for a cluster."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from concurrent.futures import Future
from contextlib import AbstractContextManager, closing, contextmanager, nullcontext
from functools import partial
from typing import Any

from aurora_lab.common.threads import start_daemon
from aurora_lab.emulator.controlplane.api.errors import aws_error
from aurora_lab.emulator.controlplane.api.request_rules import RequestRules
from aurora_lab.emulator.controlplane.data_api.connect import load_session_class, open_data_api_session
from aurora_lab.emulator.controlplane.data_api.errors import (
    bad_request_error,
    statement_timeout_error,
    validation_error,
)
from aurora_lab.emulator.controlplane.data_api.records import format_records_as_json
from aurora_lab.emulator.controlplane.data_api.session import STATEMENT_TIMEOUT_SECONDS, DataApiSession
from aurora_lab.emulator.controlplane.data_api.statements import Statement
from aurora_lab.emulator.controlplane.data_api.transactions import DataApiTransactions
from aurora_lab.emulator.controlplane.engines.registry import get_engine
from aurora_lab.emulator.controlplane.schema.documents import CLUSTER
from aurora_lab.emulator.controlplane.state.arns import resolve_resource_name
from aurora_lab.emulator.controlplane.state.common import AURORA_POSTGRESQL
from aurora_lab.emulator.controlplane.state.component import Actions
from aurora_lab.emulator.controlplane.store import Document

PRODUCT = "the Data API"
_COMMON_PARAMS = "resourceArn secretArn database"


_data_api_rules = partial(
    RequestRules,
    service="rds-data",
    refused={"schema": "AWS rejects this parameter, too; name the schema in the statement"},
)

EXECUTE_RULES = _data_api_rules(
    "ExecuteStatement",
    applied=f"{_COMMON_PARAMS} sql parameters transactionId includeResultMetadata continueAfterTimeout "
    "resultSetOptions formatRecordsAs",
)
BATCH_EXECUTE_RULES = _data_api_rules(
    "BatchExecuteStatement", applied=f"{_COMMON_PARAMS} sql parameterSets transactionId"
)
BEGIN_TRANSACTION_RULES = _data_api_rules("BeginTransaction", applied=_COMMON_PARAMS)


class DataApiProvider(Actions):
    """The Data API's actions. Each statement gets a new session, unless it is part of a transaction."""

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
    ) -> Document:
        _reject_schema_param(schema)
        statement = self._parse_statement(sql, resourceArn, transactionId)
        text, values = statement.bind_parameters(parameters)

        def execute(session: DataApiSession) -> Document:
            # A transaction's session has to outlive a result that is too large.
            result = session.execute(text, values, is_read_only=statement.is_read_only and not transactionId)
            response: Document = {"numberOfRecordsUpdated": result.changed_rows}
            if result.columns is None:
                return {**response, "generatedFields": result.generated_fields}
            options = {**(resultSetOptions or {}), "formatRecordsAs": formatRecordsAs}
            records = session.format_records(result, options)
            if formatRecordsAs == "JSON":
                return {
                    **response,
                    "formattedRecords": format_records_as_json(
                        [column.name for column in result.columns], records
                    ),
                }
            if includeResultMetadata:
                response["columnMetadata"] = session.column_metadata(result)
            return {**response, "records": records}

        arns = resourceArn, secretArn
        if not continueAfterTimeout:
            with self._acquire_session(arns, database, transactionId) as session:
                return execute(session)
        return _execute_in_background(
            self._acquire_session(arns, database, transactionId, timeout_seconds=0), execute
        )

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
    ) -> Document:
        """Run one statement once for each set of parameters, atomically, or once if there is none."""
        _reject_schema_param(schema)
        statement = self._parse_statement(sql, resourceArn, transactionId)
        bound = [statement.bind_parameters(parameters) for parameters in parameterSets or [()]]
        with (
            self._acquire_session((resourceArn, secretArn), database, transactionId) as session,
            # If there is only one parameter set, don't open a transaction, because some statements, such as VACUUM,
            # can't run in one.
            session.transaction() if len(bound) > 1 and not transactionId else nullcontext(),
        ):
            generated = [session.execute(text, values).generated_fields for text, values in bound]
        return {"updateResults": [{"generatedFields": fields} for fields in generated]}

    def begin_transaction(
        self, *, resourceArn: str, secretArn: str, database: str | None = None, schema: str | None = None
    ) -> Document:
        _reject_schema_param(schema)
        session = open_data_api_session(self.region, resourceArn, secretArn, database)
        session.begin()
        return {
            "transactionId": self.region.component(DataApiTransactions).register(
                session, (resourceArn, secretArn)
            )
        }

    def commit_transaction(self, *, resourceArn: str, secretArn: str, transactionId: str) -> Document:
        self.region.component(DataApiTransactions).end_transaction(
            transactionId, (resourceArn, secretArn), commit=True
        )
        return {"transactionStatus": "Transaction Committed"}

    def rollback_transaction(self, *, resourceArn: str, secretArn: str, transactionId: str) -> Document:
        self.region.component(DataApiTransactions).end_transaction(
            transactionId, (resourceArn, secretArn), commit=False
        )
        return {"transactionStatus": "Rollback complete"}

    def _parse_statement(self, sql: str, cluster_arn: str, transaction_id: str | None) -> Statement:
        """Parse `sql` in the dialect of the cluster's engine. An unknown cluster is reported later, on connecting."""
        session_class = self.region.component(DataApiTransactions).session_class(transaction_id)
        if session_class is None:
            cluster = self.region.store.get(
                CLUSTER, resolve_resource_name(self.region, "cluster", cluster_arn)
            )
            session_class = load_session_class(get_engine(cluster).name if cluster else AURORA_POSTGRESQL)
        return session_class.statement_class(sql)

    @contextmanager
    def _acquire_session(
        self,
        arns: tuple[str, str],
        database: str | None,
        transaction_id: str | None,
        timeout_seconds: float = STATEMENT_TIMEOUT_SECONDS,
    ) -> Iterator[DataApiSession]:
        """Yield the transaction's session, or a new one for this call. Raises AwsError.

        `arns` are the ARNs of the cluster and the secret.
        """
        if not transaction_id:
            with closing(
                open_data_api_session(self.region, *arns, database, timeout_seconds=timeout_seconds)
            ) as session:
                yield session
            return
        with self.region.component(DataApiTransactions).acquire_session(transaction_id, arns) as session:
            if database not in (None, "", session.connection_params.database):
                raise bad_request_error("Database name is not the same as transaction database name")
            with nullcontext() if timeout_seconds else session.without_timeout():
                yield session


class HttpEndpointActions(Actions):
    """The RDS API actions that enable and disable a cluster's HTTP endpoint."""

    def enable_http_endpoint(self, *, ResourceArn: str) -> Document:
        """Enable the Data API for a cluster."""
        return self._set_http_endpoint(ResourceArn, enabled=True)

    def disable_http_endpoint(self, *, ResourceArn: str) -> Document:
        return self._set_http_endpoint(ResourceArn, enabled=False)

    def _set_http_endpoint(self, arn: str, *, enabled: bool) -> Document:
        region = self.region
        with region.store.transaction():
            cluster = region.store.get(CLUSTER, resolve_resource_name(region, "cluster", arn))
            if cluster is None or not arn.startswith("arn:"):
                message = f"The specified resource {arn} was not found."
                raise aws_error("ResourceNotFoundFault", message, service="rds")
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


def _reject_schema_param(name: str | None) -> None:
    if name:
        raise validation_error("The schema parameter isn't supported.").with_advice(
            "Name the schema in the statement."
        )


def _execute_in_background(
    session_context: AbstractContextManager[DataApiSession], execute: Callable[[DataApiSession], Document]
) -> Document:
    """Run a statement in a thread and return its response. Raises AwsError.

    If the call times out, the statement keeps running (`continueAfterTimeout`).
    """
    future: Future[Document] = Future()

    def run() -> None:
        try:
            with session_context as session:
                response = execute(session)
            future.set_result(response)
        except Exception as error:  # Re-raised in the request's thread, where the API server handles it.
            future.set_exception(error)

    start_daemon(run, name="statement of the Data API")
    try:
        return future.result(STATEMENT_TIMEOUT_SECONDS)
    except TimeoutError:
        raise statement_timeout_error() from None
