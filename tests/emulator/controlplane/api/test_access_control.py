"""Tests that the API denies requests from web pages, foreign host names and other local users."""

import http.client
import http.server
import json
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from urllib.parse import urlsplit

import pytest
from playwright.sync_api import Page, sync_playwright

from aurora_lab.emulator.controlplane.api.access_control import HOSTS_FILE, GuestList
from aurora_lab.emulator.controlplane.api.application import ApiApplication
from aurora_lab.emulator.controlplane.api.long_polling import LongPollSlots
from aurora_lab.emulator.controlplane.api.server import HttpServer
from aurora_lab.emulator.controlplane.moto.mount import MotoMount
from aurora_lab.emulator.endpoints import peers
from support.api.fuzzing import authorization_header
from support.api.stub_server import StubProvider, boto_client, call_wsgi, parse_xml_error, serve_providers
from support.course.browser import CHROMIUM_ARGUMENTS, LOOPBACK_ONLY, require_chromium
from support.other_user import run_as_user

SERVICES = ("rds", "s3", "iam", "sqs")
"""One native service, and moto's services in three protocols."""
FOREIGN_ORIGIN = "http://evil.example:8000"
BROWSER_TIMEOUT_MS = 20_000

CROSS_SITE_PAGE = """<!doctype html><h1>page</h1><iframe name=one></iframe><iframe name=two></iframe>
<form method=post target=one action="{delete}"></form>
<form method=post target=two action="{create}"><input name=Action value=CreateUser>
<input name=UserName value=eve></form><img src="{get}" referrerpolicy=no-referrer>"""
"""The cross-site requests that any page can send without a CORS preflight."""

REQUEST_SCRIPT = """import http.client, sys
connection = http.client.HTTPConnection("127.0.0.1", int(sys.argv[1]), timeout=20)
connection.request("GET", "/", headers={"Authorization": sys.argv[2]})
answer = connection.getresponse()
print(answer.status, answer.read().decode())"""


def stub_lab_api(_environ: object, start: object) -> list[bytes]:
    assert callable(start)
    start("200 OK", [("Content-Type", "application/json")])
    return [b'{"seen": true}']


def build_application(guests_file: Path | None = None) -> ApiApplication:
    return ApiApplication(
        {"rds": StubProvider("rds")},
        MotoMount(),
        stub_lab_api,
        region="us-west-2",
        long_poll_slots=LongPollSlots(1),
        guests=GuestList(guests_file),
    )


@pytest.fixture(scope="module")
def app() -> ApiApplication:
    return build_application()


def is_denied(app: ApiApplication, service: str, **headers: str) -> bool:
    """Send a request to a service, and return whether it gets 403 AccessDenied."""
    signed = {"Authorization": authorization_header(service)}
    status, _, body = call_wsgi(app, "Action=DescribeDBClusters&Version=2014-10-31", **(signed | headers))
    return status == 403 and b"AccessDenied" in body


@pytest.mark.parametrize("service", SERVICES)
def test_foreign_host_header_is_denied(app: ApiApplication, service: str) -> None:
    for host in (
        "evil.example",
        "evil.example:4566",
        "localhost.evil.example",
        "127.0.0.1.evil.example",
        "a b",
        "@",
    ):
        assert is_denied(app, service, Host=host), host


@pytest.mark.parametrize("service", SERVICES)
def test_local_ip_and_aws_host_headers_are_allowed(app: ApiApplication, service: str) -> None:
    for host in (
        *("127.0.0.1:4566", "localhost", "LOCALHOST.:80", "[::1]:4566", "172.17.0.1:4566", ""),
        *("bucket.localhost:4566", "bucket.s3.us-west-2.amazonaws.com", "host.docker.internal:4566"),
    ):
        assert not is_denied(app, service, Host=host), host


def test_hosts_file_name_is_allowed_only_if_it_maps_to_loopback(
    app: ApiApplication, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    assert HOSTS_FILE.is_absolute()
    hosts = tmp_path / "hosts"
    hosts.write_text("127.0.0.1 localhost\n127.0.0.1\taurora.test lab # ours\n\n10.0.0.1 elsewhere.test\n")
    monkeypatch.setattr("aurora_lab.emulator.controlplane.api.access_control.HOSTS_FILE", hosts)
    assert not is_denied(app, "rds", Host="aurora.test:80")
    assert is_denied(app, "rds", Host="elsewhere.test")


@pytest.mark.parametrize("service", SERVICES)
@pytest.mark.parametrize(
    "headers",
    [
        {"Origin": FOREIGN_ORIGIN},
        {"Origin": "null"},
        {"Origin": "http://[::1"},
        {"Origin": "http://localhost:3000"},
        {"Referer": f"{FOREIGN_ORIGIN}/page"},
        {"Sec_Fetch_Site": "cross-site"},
        {"Sec_Fetch_Site": "same-site"},
        # A link in an email: the browser navigates without a referring page.
        {"Sec_Fetch_Site": "none", "Sec_Fetch_Dest": "document"},
        {"User_Agent": "Mozilla/5.0 (X11; Linux x86_64)"},
    ],
    ids=str,
)
def test_request_with_browser_headers_is_denied(
    app: ApiApplication, service: str, headers: dict[str, str]
) -> None:
    assert is_denied(app, service, Host="127.0.0.1:4566", **headers)


def test_denial_names_host_in_xml_for_aws_api_and_json_for_lab_api(app: ApiApplication) -> None:
    status, code, message = parse_xml_error(call_wsgi(app, "Action=DescribeDBClusters", Host="evil.example"))
    assert (status, code) == (403, "AccessDenied")
    assert "`host evil.example`" in message
    status, _, body = call_wsgi(app, method="GET", path="/_lab/status", Host="evil.example")
    assert status == 403
    assert "evil.example" in json.loads(body)["error"]


def test_browser_get_navigation_is_allowed_but_embedded_image_is_denied(app: ApiApplication) -> None:
    address_bar = {"Host": "127.0.0.1:4566", "User_Agent": "Mozilla/5.0", "Sec_Fetch_Site": "none"}
    assert call_wsgi(app, method="GET", path="/_lab/status", **address_bar)[0] == 200
    signed = {"Authorization": authorization_header("s3")}
    link = {**address_bar, **signed, "Sec_Fetch_Site": "cross-site", "Referer": FOREIGN_ORIGIN}
    assert call_wsgi(app, method="GET", path="/nothing/here", **link, Sec_Fetch_Dest="document")[0] == 404
    assert call_wsgi(app, method="GET", path="/nothing/here", **link, Sec_Fetch_Dest="image")[0] == 403


def test_guests_file_allows_listed_hosts_origins_and_users(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    file = tmp_path / "guests"
    app = build_application(file)
    assert is_denied(app, "rds", Host="aurora.example.net")
    file.write_text(
        "# ours\nhost Aurora.example.net\r\npage http://localhost:3000/\nuser 4711  # bob\nhoust x\n"
    )
    assert not is_denied(app, "rds", Host="aurora.example.net")
    assert not is_denied(app, "s3", Host="bucket.aurora.example.net")
    assert is_denied(app, "rds", Host="example.net")
    assert not is_denied(
        app, "rds", Host="localhost", Origin="http://localhost:3000", Sec_Fetch_Site="same-site"
    )
    assert is_denied(app, "rds", Host="localhost", Origin="http://localhost:3001")
    assert GuestList(file).allows_user(4711)
    assert not GuestList(file).allows_user(0)
    assert "houst x" in caplog.text


def test_single_label_host_is_allowed_only_with_allow_short_names() -> None:
    assert GuestList(allow_short_names=True).allows_host("aurora")
    assert not GuestList(allow_short_names=True).allows_host("evil.example")
    assert not GuestList().allows_host("aurora")


@contextmanager
def serve_page(text: str) -> Iterator[int]:
    """Serve one HTML page, and yield the port."""

    class PageHandler(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.send_response(200)
            self.send_header("Content-Type", "text/html")
            self.end_headers()
            self.wfile.write(text.encode())

        def log_message(self, *_: object) -> None:
            pass

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), PageHandler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield server.server_port
        finally:
            server.shutdown()


@contextmanager
def open_browser() -> Iterator[Page]:
    """Yield a page of a browser that resolves *.evil.example to 127.0.0.1."""
    path = require_chromium()
    with sync_playwright() as playwright:
        rules = f"--host-resolver-rules=MAP *.evil.example 127.0.0.1, {LOOPBACK_ONLY}"
        chromium = playwright.chromium.launch(executable_path=path, args=[*CHROMIUM_ARGUMENTS, rules])
        try:
            page = chromium.new_page()
            page.set_default_timeout(BROWSER_TIMEOUT_MS)
            yield page
        finally:
            chromium.close()


def presigned_url(server: HttpServer, service: str, query: str) -> str:
    scope = f"X/20260101/us-west-2/{service}/aws4_request".replace("/", "%2F")
    return f"http://127.0.0.1:{server.port}/{query}X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential={scope}"


@pytest.mark.extended
@pytest.mark.browser
def test_cross_site_page_in_chromium_cannot_read_or_change_resources() -> None:
    with serve_providers({"rds": StubProvider("rds")}) as server, open_browser() as page:
        s3, iam, sqs = (boto_client(server, service) for service in ("s3", "iam", "sqs"))
        s3.create_bucket(Bucket="mine", CreateBucketConfiguration={"LocationConstraint": "us-west-2"})
        s3.put_object(Bucket="mine", Key="thesis", Body=b"four years")
        text = CROSS_SITE_PAGE.format(
            delete=presigned_url(server, "s3", "mine?delete&").replace("&", "&amp;"),
            create=presigned_url(server, "iam", "?").replace("&", "&amp;"),
            get=presigned_url(server, "sqs", "?Action=CreateQueue&QueueName=eve&").replace("&", "&amp;"),
        )
        with serve_page(text) as port:
            page.goto(f"http://www.evil.example:{port}/")
            for number in range(2):
                with page.expect_response(f"http://127.0.0.1:{server.port}/**") as response:
                    page.evaluate(f"document.forms[{number}].submit()")
                assert response.value.status == 403
            fetch_script = "address => fetch(address).then(answer => answer.text(), error => 'nothing')"
            assert page.evaluate(fetch_script, presigned_url(server, "s3", "mine/thesis?")) == "nothing"
        assert s3.get_object(Bucket="mine", Key="thesis")["Body"].read() == b"four years"
        assert iam.list_users()["Users"] == []
        assert "QueueUrls" not in sqs.list_queues(QueueNamePrefix="eve")

        # DNS rebinding: the page's host name resolves to the region, so requests are same-origin.
        page.goto(f"http://www.evil.example:{server.port}/")
        assert "does not answer to the name www.evil.example" in page.content()
        query = urlsplit(presigned_url(server, "s3", "mine/thesis?"))
        assert "AccessDenied" in page.evaluate(fetch_script, f"{query.path}?{query.query}")


def request_as_user(uid: int, server: HttpServer) -> str:
    return run_as_user(uid, REQUEST_SCRIPT, str(server.port), authorization_header("iam"))


@pytest.mark.extended
@pytest.mark.root
def test_other_local_user_is_denied_unless_guest_or_sudo_caller(monkeypatch: pytest.MonkeyPatch) -> None:
    with serve_providers({}) as server:
        response = request_as_user(4711, server)
        assert response.startswith("403")
        assert "belongs to another user of this machine, root" in response
        assert "`user 4711`" in response
        monkeypatch.setattr(peers, "server_uid", 4711)  # It may reach only the endpoints.
        assert request_as_user(4711, server).startswith("403")
        monkeypatch.setattr(peers, "is_guest", {4711}.__contains__)
        assert not request_as_user(4711, server).startswith("403")
        monkeypatch.setattr(peers, "is_guest", lambda _: False)
        monkeypatch.setenv("SUDO_UID", "4711")
        assert not request_as_user(4711, server).startswith("403")


@pytest.mark.user
def test_request_from_region_owner_is_allowed() -> None:
    with serve_providers({}) as server:
        connection = http.client.HTTPConnection("127.0.0.1", server.port, timeout=20)
        connection.request("GET", "/", headers={"Authorization": authorization_header("iam")})
        assert connection.getresponse().status != 403
        connection.close()
