"""The console's only way to the region: boto3 calls, of which those that change something are recorded."""

import os
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field, replace
from functools import cache, partial
from typing import Any

import boto3  # type: ignore[import-untyped]
import botocore.session
from botocore.config import Config
from botocore.configprovider import BOTOCORE_DEFAUT_SESSION_VARIABLES
from botocore.exceptions import (
    BotoCoreError,
    ClientError,
    ParamValidationError,
    ReadTimeoutError,
    WaiterError,
)

from aurora_lab.common.advice import read_advice
from aurora_lab.common.home import DUMMY_KEY, DUMMY_SECRET, RegionInfo
from aurora_lab.console.errors import ApiError, ConsoleError, RegionUnavailableError
from aurora_lab.console.steps import Call, Document, Poll, ResponsePath, Step, Variable, Wait, plain, value_at

NOT_RUNNING_MESSAGE = "The region is not running. Start it with `aurora-lab start`."
WAITER_CONFIG = {"Delay": 1, "MaxAttempts": 120}
CLIENT_CONFIG = Config(
    proxies={},
    retries={"total_max_attempts": 1},  # a second try could repeat a change, and would hide the API's error
    connect_timeout=5,
    read_timeout=900,  # a call that names a new engine version returns once that has been downloaded
    inject_host_prefix=False,
)

_session_lock = threading.Lock()
"""A boto3 session is not thread-safe, although its clients are."""


@cache
def _session() -> Any:
    """Return a session that ignores the user's AWS variables and files, so that it can't reach a real account."""
    settings: dict[str, Any] = {
        name: (None, None, default, convert)
        for name, (_, _, default, convert) in BOTOCORE_DEFAUT_SESSION_VARIABLES.items()
    }
    settings["config_file"] = settings["credentials_file"] = (None, None, os.devnull, None)
    return boto3.Session(DUMMY_KEY, DUMMY_SECRET, botocore_session=botocore.session.Session(settings))


@cache
def aws_regions() -> tuple[str, ...]:
    """Return the names of AWS's Regions. The lab opens each on first use."""
    with _session_lock:
        return tuple(_session().get_available_regions("rds"))


class Connection:
    """The boto3 clients for one run of the lab, shared by all requests."""

    def __init__(self, info: RegionInfo) -> None:
        self.info = info
        self._clients: dict[tuple[str, str], Any] = {}
        self.catalog: dict[object, list[Document]] = {}
        """The results of `Aws.read_catalog`."""

    def client(self, region: str, service: str) -> Any:
        with _session_lock:
            if (region, service) not in self._clients:
                self._clients[region, service] = _session().client(
                    service, region_name=region, endpoint_url=self.info.url, config=CLIENT_CONFIG
                )
            return self._clients[region, service]


@dataclass(frozen=True, slots=True)
class Aws:
    """The API of one AWS Region, for one request. `steps` is what "Show as code" shows."""

    connection: Connection
    region: str
    steps: list[Step] = field(default_factory=list)

    def in_region(self, region: str) -> Aws:
        """Return the API of another Region, which records into the same steps."""
        return replace(self, region=region)

    def read(self, service: str, operation: str, **params: Any) -> Document:
        """Make a call without recording it. Like all calls, it raises ApiError or RegionUnavailableError."""
        client = self.connection.client(self.region, service)
        with _translate_errors(client, operation):
            response: Document = getattr(client, operation)(**plain(params))
        return response

    def read_all(self, service: str, operation: str, **params: Any) -> list[Document]:
        """Return the items from all pages of a response, without recording the calls."""
        client = self.connection.client(self.region, service)
        with _translate_errors(client, operation):
            pages = client.get_paginator(operation).paginate(**plain(params))
            key = pages.result_keys[0].expression
            return [item for page in pages for item in page.get(key, ())]

    def read_catalog(self, operation: str, **params: Any) -> list[Document]:
        """Like `read_all`, for one of RDS's lists that don't change while the region runs. Each is fetched once."""
        key = (self.region, operation, *params.items())
        if key not in self.connection.catalog:
            self.connection.catalog[key] = self.read_all("rds", operation, **params)
        return self.connection.catalog[key]

    def call(self, service: str, operation: str, **params: Any) -> Document:
        """Make a call, and record it if it succeeds."""
        response = self.read(service, operation, **params)
        self.steps.append(Call(self.region, service, operation, params))
        return response

    def capture(
        self, name: str, path: ResponsePath, service: str, operation: str, /, **params: Any
    ) -> Variable:
        """Make and record a call. Return the value at `path` as a variable, for use in later calls."""
        response = self.read(service, operation, **params)
        try:
            value = value_at(response, path)
        except LookupError as error:
            raise ConsoleError(
                f"A resource has been deleted meanwhile: {operation} no longer finds it."
            ) from error
        self.steps.append(Call(self.region, service, operation, params, path, name))
        return Variable(value, name)

    def wait(self, waiter: str, **params: Any) -> None:
        """Run and record one of RDS's waiters, because the action's next call needs the result."""
        client = self.connection.client(self.region, "rds")
        with _translate_errors(client, waiter):
            client.get_waiter(waiter).wait(**plain(params), WaiterConfig=WAITER_CONFIG)
        self.record_wait(waiter, **params)

    def record_wait(self, waiter: str, **params: Any) -> None:
        """Record a waiter without running it. A user watches the status instead, but a script has to wait."""
        self.steps.append(Wait(self.region, waiter, params))

    def record_poll(
        self, operation: str, query: str, value: str | int | None, until_changed: bool = False, **params: Any
    ) -> None:
        """Like `record_wait`, for a result for which RDS has no waiter."""
        self.steps.append(Poll(Call(self.region, "rds", operation, params), query, value, until_changed))

    def auth_token(self, host: str, port: int, username: str) -> str:
        """Return an IAM auth token. It is signed locally, without a call."""
        return str(self.connection.client(self.region, "rds").generate_db_auth_token(host, port, username))

    @contextmanager
    def rollback_on_error(self) -> Iterator[Callable[..., None]]:
        """Undo the block's calls if it fails, so that the corrected form can be submitted again.

        Yield a function that takes the same arguments as `call`, and registers the call that undoes a change.
        """
        undo_calls: list[Callable[[], Document]] = []
        step_count = len(self.steps)
        try:
            yield lambda *args, **params: undo_calls.append(partial(self.read, *args, **params))
        except ConsoleError:
            # If a change can't be undone, the steps stay, so that the page shows what was created. The first error is
            # still the one that the user can act on.
            with suppress(ConsoleError):
                for undo in reversed(undo_calls):
                    undo()
                del self.steps[step_count:]
            raise


@contextmanager
def _translate_errors(client: Any, operation: str) -> Iterator[None]:
    name = client.meta.method_to_api_mapping.get(operation, operation)
    try:
        yield
    except ClientError as error:
        details = error.response.get("Error", {})
        message = f"{details.get('Message', '')} {read_advice(error.response)}".strip()
        raise ApiError(name, details.get("Code", "Error"), message) from error
    except ParamValidationError as error:
        raise ApiError(name, "ParamValidationError", str(error)) from error
    except WaiterError as error:
        raise ConsoleError(f"{error}. The events of the database say why.") from error
    except ReadTimeoutError as error:
        raise RegionUnavailableError(
            f"The region hasn't finished {name} yet, and may still do so. Check the result before you try again."
        ) from error
    except BotoCoreError as error:
        raise RegionUnavailableError(
            f"The region did not answer {name}. If it isn't running, start it with `aurora-lab start`."
        ) from error
