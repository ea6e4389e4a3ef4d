"""Tracks the open transactions of the Data API, and rolls back those that time out."""

import secrets
import threading
from collections.abc import Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass, field
from time import monotonic

from aurora_lab.emulator.controlplane.api.errors import AwsError, aws_error
from aurora_lab.emulator.controlplane.data_api.errors import (
    SERVICE,
    bad_request_error,
    database_error,
    validation_error,
)
from aurora_lab.emulator.controlplane.state.component import ReconcilingComponent
from aurora_lab.emulator.controlplane.state.region_state import RegionState
lazy from aurora_lab.emulator.controlplane.data_api.session import DataApiSession

MAX_IDLE_SECONDS = 180.0
MAX_TRANSACTION_SECONDS = 24 * 3600.0
"""Both limits are in lab seconds (API `BeginTransaction`)."""
POLL_SECONDS = 0.5
MAX_OPEN_TRANSACTIONS = 500
"""The number is limited because each transaction holds a connection."""
MAX_ENDED_IDS = 1000
"""The number of ended transactions whose ids are kept."""
ENDED_CAUSE = "one previous call resulted in a termination of your transaction"
EXPIRED_CAUSE = "transaction has been terminated due to an idleness"


# A dataclass resolves the lazy imports in its annotations, but not those in an alias.
type _Session = DataApiSession


@dataclass(slots=True)
class OpenTransaction:
    session: _Session
    arns: tuple[str, str]
    """The ARNs of the cluster and the secret, as the client wrote them."""
    began_at: float = field(default_factory=monotonic)
    last_used: float = field(default_factory=monotonic)
    lock: threading.Lock = field(default_factory=threading.Lock)
    """Held while a statement runs."""


class DataApiTransactions(ReconcilingComponent):
    """The component that holds a Region's open Data API transactions, and expires abandoned ones."""

    def __init__(self, region: RegionState) -> None:
        super().__init__(region, "transactions of the Data API", POLL_SECONDS)
        self._open: dict[str, OpenTransaction] = {}
        self._ended: dict[str, str] = {}
        """Why each recent transaction has ended, by id."""

    def register(self, session: DataApiSession, arns: tuple[str, str]) -> str:
        """Register a session that has begun a transaction, and return the new id. Raises BadRequestException."""
        if len(self._open) >= MAX_OPEN_TRANSACTIONS:
            session.close()
            raise bad_request_error(
                f"There are {MAX_OPEN_TRANSACTIONS} open transactions, which is this local region's limit. "
                "Commit or roll back some of them."
            )
        transaction_id = secrets.token_hex(64)  # The AWS CLI would take a leading `-` for an option.
        self._open[transaction_id] = OpenTransaction(session, arns)
        self.wake()
        return transaction_id

    @contextmanager
    def acquire_session(self, transaction_id: str, arns: tuple[str, str]) -> Iterator[DataApiSession]:
        """Yield a transaction's session for exclusive use.

        Raises ValidationException, TransactionNotFoundException, DatabaseErrorException.
        """
        transaction = self._open.get(transaction_id)
        if transaction is None or transaction.arns != arns:
            raise self._not_found_error(transaction_id)
        if not transaction.lock.acquire(blocking=False):
            raise database_error("Transaction is still running a query")
        try:
            if transaction.session.closed:
                self._mark_ended(transaction_id)
            if transaction_id not in self._open:
                raise self._not_found_error(transaction_id)
            yield transaction.session
        finally:
            transaction.last_used = monotonic()
            transaction.lock.release()

    def end_transaction(self, transaction_id: str, arns: tuple[str, str], *, commit: bool) -> None:
        """Commit or roll back a transaction. Raises the same errors as `acquire_session`."""
        with self.acquire_session(transaction_id, arns) as session, closing(session):
            self._mark_ended(transaction_id)
            session.end_transaction(commit=commit)

    def session_class(self, transaction_id: str | None) -> type[DataApiSession] | None:
        """Return the class of a transaction's session, or None if the transaction isn't open."""
        transaction = self._open.get(transaction_id or "")
        return type(transaction.session) if transaction else None

    def _mark_ended(self, transaction_id: str, cause: str = ENDED_CAUSE) -> None:
        self._ended.setdefault(transaction_id, cause)
        self._open.pop(transaction_id, None)
        for old_id in list(self._ended)[:-MAX_ENDED_IDS]:
            self._ended.pop(old_id, None)

    def _not_found_error(self, transaction_id: str) -> AwsError:
        if (cause := self._ended.get(transaction_id)) is None:
            return validation_error("Invalid transaction ID")
        return aws_error(
            "TransactionNotFoundException", f"INVALID_ARGUMENT: Transaction error: {cause}", SERVICE
        )

    def reconcile(self) -> float | None:
        """Roll back transactions that were unused for three minutes, or open for a day."""
        to_real_seconds = self.region.clock.to_real_seconds
        now = monotonic()
        for transaction_id, transaction in list(self._open.items()):
            is_expired = now - transaction.last_used > to_real_seconds(
                MAX_IDLE_SECONDS
            ) or now - transaction.began_at > to_real_seconds(MAX_TRANSACTION_SECONDS)
            if is_expired and transaction.lock.acquire(blocking=False):
                self._mark_ended(transaction_id, EXPIRED_CAUSE)
                transaction.session.close()
                transaction.lock.release()
        return POLL_SECONDS if self._open else None

    def close(self, stop_servers: bool) -> None:
        super().close(stop_servers)
        for transaction in self._open.values():
            transaction.session.close()
