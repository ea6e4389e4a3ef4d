"""A relay that makes a region look like an account from AWS's new sign-up.

The account may use one Region, is on the free plan, and has a sign-in that expires. Its statuses are late.
"""

import hashlib
import json
import re
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from pathlib import Path
from urllib.parse import urlsplit

import pytest
from botocore.httpsession import URLLib3Session
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec
from werkzeug import Request, Response

from aurora_lab.common.home import DUMMY_KEY, DUMMY_SECRET
from aurora_lab.emulator.controlplane.api.long_polling import is_waiter
from support.api.delaying_relay import ApiRequest, DelayingRelay, serve_relay

ACCOUNT = "123456789012"
ALLOWED_REGION = "eu-north-1"
PROFILE = "aurora-trial"
CALLER = f"arn:aws:sts::{ACCOUNT}:assumed-role/AccountFullAccessRole/0a1b2c3d-1111-7000-8000-0123456789ab"
FREE_PLAN_INSTANCES = 2
"""FACTS 8.44."""
AWS_HOST_HEADER = "X-Test-Aws-Host"
"""The host that a redirected request was meant for."""
SCOPE = re.compile(r"Credential=[^/]+/\d+/([^/]+)/([^/]+)/")


def _xml_error(code: str, message: str, status: int = 403) -> Response:
    """EC2 and the other query services look for the error in different places."""
    error = f"<Error><Code>{code}</Code><Message>{message}</Message></Error>"
    return Response(f"<ErrorResponse>{error}<Errors>{error}</Errors></ErrorResponse>", status)


class NewAccount(DelayingRelay):
    def __init__(self, region_url: str) -> None:
        super().__init__(region_url)
        self.url = ""
        self.plan = "FREE"
        self.is_signed_in = True
        self.renewals = 0
        self.changes: list[str] = []
        """The actions that have changed something."""
        self.budgets: list[dict] = []
        self._waits_to_pass: int | None = None
        self.is_holding = threading.Event()
        self.release = threading.Event()
        self._waiter = ""
        self._is_writer_late = False
        """Whether an express cluster doesn't list its writer yet, as long as nobody has waited for that."""
        self._instances: set[str] = set()

    def sign_in(self, home: Path) -> None:
        """Write the files that an older `aws login` leaves. Its token has no Region, and needs renewing."""
        self.is_signed_in = True
        key = ec.generate_private_key(ec.SECP256R1()).private_bytes(
            serialization.Encoding.PEM,
            serialization.PrivateFormat.TraditionalOpenSSL,
            serialization.NoEncryption(),
        )
        expired_at = f"{datetime.now(UTC) - timedelta(minutes=1):%Y-%m-%dT%H:%M:%SZ}"
        token = {
            "accessToken": {**self._keys("stale"), "accountId": ACCOUNT, "expiresAt": expired_at},
            "refreshToken": "refresh",
            "clientId": "arn:aws:signin:::devtools/same-device",
            "dpopKey": key.decode(),
        }
        cache = home / ".aws/login/cache"
        cache.mkdir(parents=True, exist_ok=True)
        (cache / f"{hashlib.sha256(CALLER.encode()).hexdigest()}.json").write_text(json.dumps(token))
        config = f"[profile {PROFILE}]\nlogin_session = {CALLER}\nregion = {ALLOWED_REGION}\n"
        (home / ".aws/config").write_text(config)

    def expire_sign_in(self, home: Path) -> None:
        self.sign_in(home)
        self.is_signed_in = False

    def hold_wait(self, number: int) -> None:
        """Give the wait with this number, counted from 0, no answer until `release` is set."""
        self._waits_to_pass, self._waiter = number, ""
        self.is_holding.clear()
        self.release.clear()

    def respond(self, received: Request) -> Response:
        received.get_data()  # Parsing the form would consume it, and leaving it unread resets the connection.
        if received.path == "/v1/token":
            return self._renew(received.headers.get(AWS_HOST_HEADER, ALLOWED_REGION))
        region, service = SCOPE.search(received.headers["Authorization"]).groups()
        action = received.form.get("Action", "")
        if response := self._answer_for_account(received, region, service) or self._refuse(received.form):
            return response
        if is_waiter(received.user_agent.string):
            self._hold_if_due(received.get_data(as_text=True))
        else:
            self._waiter = ""
        response = super().respond(received)
        if response.status_code == 200 and not action.startswith(("Describe", "Get", "List")):
            self._record_change(action, received.form)
        if action == "DescribeDBInstances" and is_waiter(received.user_agent.string):
            self._is_writer_late = False
        elif action == "DescribeDBClusters" and self._is_writer_late:
            response.set_data(re.sub(rb"(?s)<DBClusterMember>.*</DBClusterMember>", b"", response.get_data()))
        return response

    def _forward(self, request: ApiRequest) -> Response:
        """Drop the tags for an instance's backup, which AWS accepts, and the region refuses."""
        if request.action.startswith("CreateDBInstance"):
            request = replace(request, body=re.sub(rb"&TagSpecifications[^&]*", b"", request.body))
        return super()._forward(request)

    def _keys(self, session_token: str) -> dict[str, str]:
        # The region verifies database tokens, and knows only these keys.
        return {"accessKeyId": DUMMY_KEY, "secretAccessKey": DUMMY_SECRET, "sessionToken": session_token}

    def _renew(self, host: str) -> Response:
        if not (self.is_signed_in and ALLOWED_REGION in host):
            body = json.dumps({"error": "TOKEN_EXPIRED", "message": "The refresh token has expired."})
            return Response(body, 401, {"x-amzn-ErrorType": "AccessDeniedException"})
        self.renewals += 1
        token = {"accessToken": self._keys("fresh"), "expiresIn": 900, "refreshToken": "refresh"}
        return Response(json.dumps({**token, "tokenType": "aws_sigv4"}))

    def _answer_for_account(self, received: Request, region: str, service: str) -> Response | None:
        if not self.is_signed_in or received.headers.get("X-Amz-Security-Token") != "fresh":
            return _xml_error("ExpiredToken", "The security token included in the request is expired")
        if service == "sts":
            identity = f"<Arn>{CALLER}</Arn><Account>{ACCOUNT}</Account><UserId>ROLE:ada</UserId>"
            return Response(f"<R><GetCallerIdentityResult>{identity}</GetCallerIdentityResult></R>")
        if service == "freetier":
            return Response(json.dumps({"accountId": ACCOUNT, "accountPlanType": self.plan}))
        if service == "budgets":
            if received.headers["X-Amz-Target"].endswith("CreateBudget"):
                self.budgets.append(json.loads(received.get_data()))
            return Response(json.dumps({"Budgets": [request["Budget"] for request in self.budgets]}))
        if region != ALLOWED_REGION:
            return _xml_error("AccessDenied", "with an explicit deny in a service control policy")
        return None

    def _refuse(self, form) -> Response | None:
        """Apply the free plan's limits (FACTS 8.44, 8.46)."""
        is_allowed = {
            "CreateDBCluster": form.get("WithExpressConfiguration") == "true"
            and float(form.get("ServerlessV2ScalingConfiguration.MaxCapacity", 4)) <= 4,
            "CreateDBInstance": form.get("DBInstanceClass") == "db.serverless"
            and len(self._instances) < FREE_PLAN_INSTANCES,
        }.get(form.get("Action"), True)
        if is_allowed or self.plan != "FREE":
            return None
        return _xml_error("FreeTierRestrictionError", "This isn't available with free plan accounts.", 400)

    def _record_change(self, action: str, form) -> None:
        self.changes.append(action)
        if form.get("WithExpressConfiguration"):
            self._instances.add(f"{form['DBClusterIdentifier']}-instance-1")
            self._is_writer_late = True
        elif action == "CreateDBInstance":
            self._instances.add(form["DBInstanceIdentifier"])
        elif action == "DeleteDBInstance":
            self._instances.discard(form["DBInstanceIdentifier"])

    def _hold_if_due(self, request: str) -> None:
        is_new, self._waiter = request != self._waiter, request
        if is_new and self._waits_to_pass is not None:
            self._waits_to_pass = self._waits_to_pass - 1 if self._waits_to_pass else None
            if self._waits_to_pass is None:
                self.is_holding.set()
                self.release.wait()


@contextmanager
def open_new_account(region_url: str) -> Iterator[NewAccount]:
    account = NewAccount(region_url)
    with serve_relay(account) as account.url:
        try:
            yield account
        finally:
            account.release.set()


def redirect_botocore(monkeypatch: pytest.MonkeyPatch, account: NewAccount) -> None:
    """Send this process's requests for AWS to the relay. `lab.aws` ignores every setting that could do so."""
    send = URLLib3Session.send

    def send_to_relay(session, request):
        url = urlsplit(request.url)
        if url.hostname != "127.0.0.1":
            request.headers[AWS_HOST_HEADER] = url.netloc
            request.url = f"{account.url}{url.path}"
        return send(session, request)

    monkeypatch.setattr(URLLib3Session, "send", send_to_relay)
