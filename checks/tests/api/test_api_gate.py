"""Nobody but the region's owner gets an answer: no web page, no name of somebody else's, no other user."""

from __future__ import annotations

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
from support.course.browser import CHROMIUM_ARGUMENTS, require_chromium
from support.other_user import run_as_user

SERVICES = ("rds", "s3", "iam", "sqs")
"""The region's own, and moto's in three protocols."""
EVIL = "http://evil.example:8000"
SECONDS = 20_000


def lab(_environ: object, start: object) -> list[bytes]:
    """In the place of the lab's own interface."""
    assert callable(start)
    start("200 OK", [("Content-Type", "application/json")])
    return [b'{"seen": true}']


def application(guests: Path | None = None) -> ApiApplication:
    return ApiApplication(
        {"rds": StubProvider("rds")},
        MotoMount(),
        lab,
        region="us-west-2",
        account="1",
        long_poll_slots=LongPollSlots(1),
        guests=GuestList(guests),
    )


@pytest.fixture(scope="module")
def app() -> ApiApplication:
    return application()


def asked(app: ApiApplication, service: str, **headers: str) -> str:
    """The code of the error that a request to a service gets, or nothing."""
    signed = {"Authorization": authorization_header(service)}
    status, _, body = call_wsgi(app, "Action=DescribeDBClusters&Version=2014-10-31", **(signed | headers))
    return "refused" if status == 403 and b"AccessDenied" in body else ""


@pytest.mark.parametrize("service", SERVICES)
def test_a_name_that_is_somebody_elses_gets_no_answer(app: ApiApplication, service: str) -> None:
    for host in (
        "evil.example",
        "evil.example:4566",
        "localhost.evil.example",
        "127.0.0.1.evil.example",
        "a b",
        "@",
    ):
        assert asked(app, service, Host=host), host


@pytest.mark.parametrize("service", SERVICES)
def test_names_that_lead_here_by_rights_are_answered(app: ApiApplication, service: str) -> None:
    for host in (
        *("127.0.0.1:4566", "localhost", "LOCALHOST.:80", "[::1]:4566", "172.17.0.1:4566", ""),
        *("bucket.localhost:4566", "bucket.s3.us-west-2.amazonaws.com", "host.docker.internal:4566"),
    ):
        assert not asked(app, service, Host=host), host


def test_names_of_the_hosts_file_lead_here(
    app: ApiApplication, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    assert HOSTS_FILE.is_absolute()
    hosts = tmp_path / "hosts"
    hosts.write_text("127.0.0.1 localhost\n127.0.0.1\taurora.test lab # ours\n\n10.0.0.1 elsewhere.test\n")
    monkeypatch.setattr("aurora_lab.emulator.controlplane.api.access_control.HOSTS_FILE", hosts)
    assert not asked(app, "rds", Host="aurora.test:80")
    assert asked(app, "rds", Host="elsewhere.test")


@pytest.mark.parametrize("service", SERVICES)
@pytest.mark.parametrize(
    "headers",
    [
        {"Origin": EVIL},
        {"Origin": "null"},
        {"Origin": "http://[::1"},
        {"Origin": "http://localhost:3000"},
        {"Referer": f"{EVIL}/page"},
        {"Sec_Fetch_Site": "cross-site"},
        {"Sec_Fetch_Site": "same-site"},
        # A link in a mail: the browser asks by itself.
        {"Sec_Fetch_Site": "none", "Sec_Fetch_Dest": "document"},
        {"User_Agent": "Mozilla/5.0 (X11; Linux x86_64)"},
    ],
    ids=str,
)
def test_no_web_page_gets_an_answer(app: ApiApplication, service: str, headers: dict[str, str]) -> None:
    assert asked(app, service, Host="127.0.0.1:4566", **headers)


def test_the_refusal_can_be_read_by_each_client(app: ApiApplication) -> None:
    status, code, message = parse_xml_error(call_wsgi(app, "Action=DescribeDBClusters", Host="evil.example"))
    assert (status, code) == (403, "AccessDenied")
    assert "`host evil.example`" in message
    status, _, body = call_wsgi(app, method="GET", path="/_lab/status", Host="evil.example")
    assert status == 403
    assert "evil.example" in json.loads(body)["error"]


def test_a_browser_may_look_at_what_it_shows_by_itself(app: ApiApplication) -> None:
    typed = {"Host": "127.0.0.1:4566", "User_Agent": "Mozilla/5.0", "Sec_Fetch_Site": "none"}
    assert call_wsgi(app, method="GET", path="/_lab/status", **typed)[0] == 200
    signed = {"Authorization": authorization_header("s3")}
    link = {**typed, **signed, "Sec_Fetch_Site": "cross-site", "Referer": EVIL}
    assert call_wsgi(app, method="GET", path="/nothing/here", **link, Sec_Fetch_Dest="document")[0] == 404
    assert call_wsgi(app, method="GET", path="/nothing/here", **link, Sec_Fetch_Dest="image")[0] == 403


def test_guests_are_let_in(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    file = tmp_path / "guests"
    app = application(file)
    assert asked(app, "rds", Host="aurora.example.net")
    file.write_text(
        "# ours\nhost Aurora.example.net\r\npage http://localhost:3000/\nuser 4711  # bob\nhoust x\n"
    )
    assert not asked(app, "rds", Host="aurora.example.net")
    assert not asked(app, "s3", Host="bucket.aurora.example.net")
    assert asked(app, "rds", Host="example.net")
    assert not asked(app, "rds", Host="localhost", Origin="http://localhost:3000", Sec_Fetch_Site="same-site")
    assert asked(app, "rds", Host="localhost", Origin="http://localhost:3001")
    assert GuestList(file).allows_user(4711)
    assert not GuestList(file).allows_user(0)
    assert "houst x" in caplog.text


def test_containers_call_a_region_that_is_published_by_its_short_name() -> None:
    assert GuestList(allow_short_names=True).allows_host("aurora")
    assert not GuestList(allow_short_names=True).allows_host("evil.example")
    assert not GuestList().allows_host("aurora")


# In a real browser.


PAGE = """<!doctype html><h1>page</h1><iframe name=one></iframe><iframe name=two></iframe>
<form method=post target=one action="{delete}"></form>
<form method=post target=two action="{create}"><input name=Action value=CreateUser>
<input name=UserName value=eve></form><img src="{get}" referrerpolicy=no-referrer>"""
"""What any page can do without asking anybody."""


@contextmanager
def pages(text: str) -> Iterator[int]:
    """A web server that shows one page; its port."""

    class Shown(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.send_response(200)
            self.send_header("Content-Type", "text/html")
            self.end_headers()
            self.wfile.write(text.encode())

        def log_message(self, *_: object) -> None:
            pass

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Shown) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield server.server_port
        finally:
            server.shutdown()


@contextmanager
def browser() -> Iterator[Page]:
    """A browser for which every name below evil.example leads to this machine."""
    path = require_chromium()
    with sync_playwright() as playwright:
        rules = "--host-resolver-rules=MAP *.evil.example 127.0.0.1"
        opened = playwright.chromium.launch(executable_path=path, args=[*CHROMIUM_ARGUMENTS, rules])
        try:
            page = opened.new_page()
            page.set_default_timeout(SECONDS)
            yield page
        finally:
            opened.close()


def presigned(server: HttpServer, service: str, query: str) -> str:
    scope = f"X/20260101/us-west-2/{service}/aws4_request".replace("/", "%2F")
    return f"http://127.0.0.1:{server.port}/{query}X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential={scope}"


@pytest.mark.browser
def test_a_page_in_a_browser_changes_nothing_and_reads_nothing() -> None:
    with serve_providers({"rds": StubProvider("rds")}) as server, browser() as page:
        s3, iam, sqs = (boto_client(server, service) for service in ("s3", "iam", "sqs"))
        s3.create_bucket(Bucket="mine", CreateBucketConfiguration={"LocationConstraint": "us-west-2"})
        s3.put_object(Bucket="mine", Key="thesis", Body=b"four years")
        text = PAGE.format(
            delete=presigned(server, "s3", "mine?delete&").replace("&", "&amp;"),
            create=presigned(server, "iam", "?").replace("&", "&amp;"),
            get=presigned(server, "sqs", "?Action=CreateQueue&QueueName=eve&").replace("&", "&amp;"),
        )
        with pages(text) as port:
            page.goto(f"http://www.evil.example:{port}/")
            for number in range(2):
                with page.expect_response(f"http://127.0.0.1:{server.port}/**") as answered:
                    page.evaluate(f"document.forms[{number}].submit()")
                assert answered.value.status == 403
            read = "address => fetch(address).then(answer => answer.text(), error => 'nothing')"
            assert page.evaluate(read, presigned(server, "s3", "mine/thesis?")) == "nothing"
        assert s3.get_object(Bucket="mine", Key="thesis")["Body"].read() == b"four years"
        assert iam.list_users()["Users"] == []
        assert "QueueUrls" not in sqs.list_queues()

        # Its own name leads here, too: now the region's answers would be its own.
        page.goto(f"http://www.evil.example:{server.port}/")
        assert "does not answer to the name www.evil.example" in page.content()
        query = urlsplit(presigned(server, "s3", "mine/thesis?"))
        assert "AccessDenied" in page.evaluate(read, f"{query.path}?{query.query}")


# As another user.


ASK = """import http.client, sys
connection = http.client.HTTPConnection("127.0.0.1", int(sys.argv[1]), timeout=20)
connection.request("GET", "/", headers={"Authorization": sys.argv[2]})
answer = connection.getresponse()
print(answer.status, answer.read().decode())"""


def as_user(number: int, server: HttpServer) -> str:
    return run_as_user(number, ASK, str(server.port), authorization_header("iam"))


@pytest.mark.root
def test_another_user_of_the_machine_gets_no_answer(monkeypatch: pytest.MonkeyPatch) -> None:
    with serve_providers({}) as server:
        refused = as_user(4711, server)
        assert refused.startswith("403")
        assert "belongs to another user of this machine, root" in refused
        assert "`user 4711`" in refused
        monkeypatch.setattr(peers, "is_guest", {4711}.__contains__)
        assert not as_user(4711, server).startswith("403")
        monkeypatch.setattr(peers, "is_guest", lambda _: False)
        monkeypatch.setenv("SUDO_UID", "4711")
        assert not as_user(4711, server).startswith("403")


@pytest.mark.user
def test_the_owners_own_programs_are_let_in() -> None:
    with serve_providers({}) as server:
        connection = http.client.HTTPConnection("127.0.0.1", server.port, timeout=20)
        connection.request("GET", "/", headers={"Authorization": authorization_header("iam")})
        assert connection.getresponse().status != 403
        connection.close()
