"""A relay in front of a region's API that, like AWS, answers a change with the old state and applies it later.

"Later" is when the client has polled a few times, so the result doesn't depend on the machine's speed. A waiter that
is satisfied with the old state never gets there.
"""

import http.client
import threading
from collections.abc import Iterator
from contextlib import AbstractContextManager, closing, contextmanager
from dataclasses import dataclass, replace
from urllib.parse import parse_qsl, urlencode, urlsplit

from werkzeug import Request, Response
from werkzeug.serving import make_server

from aurora_lab.emulator.controlplane.api.long_polling import is_waiter

STALE_POLLS = 3
DELAYED_ACTIONS = {
    "FailoverDBCluster": "DBCluster",
    "FailoverGlobalCluster": "GlobalCluster",
    "ModifyDBCluster": "DBCluster",
    "ModifyDBInstance": "DBInstance",
    "PromoteReadReplica": "DBInstance",
    "PromoteReadReplicaDBCluster": "DBCluster",
    "RemoveFromGlobalCluster": "GlobalCluster",
    "StopDBCluster": "DBCluster",
    "StopDBInstance": "DBInstance",
    "SwitchoverBlueGreenDeployment": "BlueGreenDeployment",
    "SwitchoverGlobalCluster": "GlobalCluster",
}
"""The operations to delay, with the resource that each returns. Reboots and starts aren't delayed, because AWS answers
a reboot with `rebooting`, and no waiter accepts `stopped`."""
DELAYED_SETTINGS = {
    "AllocatedStorage",
    "DBClusterParameterGroupName",
    "DBInstanceClass",
    "DBParameterGroupName",
    "DBPortNumber",
    "EnableIAMDatabaseAuthentication",
    "EnablePerformanceInsights",
    "EngineVersion",
    "ManageMasterUserPassword",
    "MultiAZ",
    "NewDBClusterIdentifier",
    "NewDBInstanceIdentifier",
    "Port",
    "RotateMasterUserPassword",
    "StorageType",
}
"""The settings that take work on a server, unlike deletion protection, for example."""


@dataclass(frozen=True)
class ApiRequest:
    method: str
    path: str
    body: bytes
    headers: dict[str, str]

    @property
    def params(self) -> dict[str, str]:
        return dict(parse_qsl(self.body.decode(errors="replace")))

    @property
    def action(self) -> str:
        return self.params.get("Action") or self.headers.get("X-Amz-Target", "").rpartition(".")[2]

    @property
    def is_delayed(self) -> bool:
        if self.action in ("ModifyDBCluster", "ModifyDBInstance"):
            params = self.params
            is_immediate = params.get("ApplyImmediately") == "true" or "EnablePerformanceInsights" in params
            return is_immediate and not DELAYED_SETTINGS.isdisjoint(params)
        return self.action in DELAYED_ACTIONS


class DelayingRelay:
    def __init__(self, region_url: str) -> None:
        self._address = urlsplit(region_url).netloc
        self._lock = threading.Lock()
        self._pending: ApiRequest | None = None
        self._polls: list[bytes] = []
        self.problems: list[str] = []

    def respond(self, received: Request) -> Response:
        headers = {name: value for name, value in received.headers if name not in ("Host", "Content-Length")}
        request = ApiRequest(received.method, received.environ["REQUEST_URI"], received.get_data(), headers)
        with self._lock:
            if request.action and not request.action.startswith(("Describe", "Get", "List")):
                self.require_applied(request.action)
            elif self._pending and not is_waiter(received.user_agent.string):
                if self._polls.count(request.body) == STALE_POLLS:
                    self._apply()
                self._polls.append(request.body)
            if request.is_delayed:
                self._pending, self._polls = request, []
                return self._old_state(request)
        return self._forward(request)

    def require_applied(self, next_step: str) -> None:
        if self._pending:
            self.problems.append(f"{self._pending.action} had not begun before {next_step}")
            self._apply()

    def _apply(self) -> None:
        request, self._pending = self._pending, None
        assert request is not None
        if (response := self._forward(request)).status_code != 200:
            self.problems.append(f"{request.action} failed: {response.get_data(as_text=True)}")

    def _old_state(self, request: ApiRequest) -> Response:
        kind = DELAYED_ACTIONS[request.action]
        params = {name: request.params[name] for name in ("Version", f"{kind}Identifier")}
        body = urlencode({"Action": f"Describe{kind}s", **params}).encode()
        response = self._forward(replace(request, body=body))
        if response.status_code == 200:
            item = response.get_data(as_text=True).partition(f"<{kind}s>")[2].rpartition(f"</{kind}s>")[0]
            content = item.partition(">")[2].rpartition("<")[0]
            for tag in (kind, f"{request.action}Result", f"{request.action}Response"):
                content = f"<{tag}>{content}</{tag}>"
            response.set_data(content)
        return response

    def _forward(self, request: ApiRequest) -> Response:
        with closing(http.client.HTTPConnection(self._address)) as connection:
            connection.request(request.method, request.path, request.body, request.headers)
            response = connection.getresponse()
            headers = [item for item in response.getheaders() if item[0].lower().startswith("x-amz")]
            content_type = response.getheader("Content-Type")
            return Response(response.read(), response.status, headers, content_type=content_type)


def delay_changes(region_url: str) -> AbstractContextManager[str]:
    return serve_relay(DelayingRelay(region_url))


@contextmanager
def serve_relay(relay: DelayingRelay) -> Iterator[str]:
    """Yield the relay's URL. Fail if a client made its next change, or finished, without waiting for the last one."""
    server = make_server("127.0.0.1", 0, Request.application(relay.respond), threaded=True)
    thread = threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.05})
    thread.start()
    try:
        yield f"http://127.0.0.1:{server.port}"
    finally:
        server.shutdown()
        thread.join()
    relay.require_applied("the end")
    assert not relay.problems, relay.problems
