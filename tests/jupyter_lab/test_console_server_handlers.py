"""Tests how the console's handlers admit and pass on requests, with a small application in place of the console."""

import json

import pytest

from aurora_lab.course.kernel import console_calls
from aurora_lab.emulator.client.client import RegionError
from aurora_lab.jupyter import console_server
from support.fakes.jupyter_server import BASE_URL, ExtensionServer
from support.fakes.script import patch_everywhere

CALLS = {"source": "", "title": "List", "language": "boto3", "cli": "aws rds list", "boto3": "rds.list()"}


def echo(environ, start_response):
    """Respond with the parts of the address, as Flask decodes them."""
    path = environ["PATH_INFO"].encode("latin-1").decode()
    if path == "/crash":
        raise OSError("the view has failed")
    start_response("422 Unprocessable", [("Content-Security-Policy", "ours"), ("X-Tag", "a"), ("X-Tag", "b")])
    parts = [environ["SCRIPT_NAME"], path, environ["QUERY_STRING"], environ["wsgi.multithread"]]
    yield b"["
    yield json.dumps(parts).encode()[1:]


@pytest.fixture
def consoles(monkeypatch) -> list:
    """The home and the secret of each console that was created."""
    created = []
    monkeypatch.setattr(console_server.ConsoleHandler, "_app", None)
    monkeypatch.setattr(
        "aurora_lab.jupyter.console_server.create_jupyter_console",
        lambda home, secret: created.append((home.folder, secret)) or staticmethod(echo),
    )
    return created


@pytest.fixture
def server(home, consoles) -> ExtensionServer:  # noqa: ARG001
    return ExtensionServer(console_server, home.folder, ("execute", "kernels"))


def test_console_is_created_once_and_its_response_replaces_jupyters_headers(server, consoles, home):
    response = server.request("console/us-west-2/caf%C3%A9?tab=logs")
    assert json.loads(response.body) == [f"{BASE_URL}aurora-lab/console", "/us-west-2/café", "tab=logs", True]
    headers = [
        response.headers.get_list(name) for name in ("Content-Security-Policy", "X-Tag", "Content-Type")
    ]
    assert (response.code, headers) == (422, [["ours"], ["a", "b"], []])
    assert server.call("console")[1][1] == ""
    assert consoles == [(home.folder, b"cookie secret")]


@pytest.mark.parametrize(
    ("body", "headers", "status"),
    [
        (None, {"Sec_Fetch_Site": "same-origin"}, 422),
        ({}, {"Sec_Fetch_Site": "none"}, 422),
        (None, {"Sec_Fetch_Site": "cross-site", "Sec_Fetch_Dest": "document"}, 422),
        ({}, {"Sec_Fetch_Site": "cross-site", "Sec_Fetch_Dest": "document"}, 403),
        (None, {"Sec_Fetch_Site": "same-site", "Sec_Fetch_Dest": "iframe"}, 403),
        (None, {"Origin": "http://other.test"}, 403),
        (None, {"Authorization": ""}, 302),
        ({}, {"Authorization": ""}, 403),
    ],
)
def test_other_pages_may_only_link_to_the_console(server, body, headers, status):
    assert server.request("console/page", body, **headers).code == status


def test_view_that_fails_is_a_server_error(server):
    assert server.request("console/crash").code == 500


@pytest.mark.parametrize(
    ("language", "name", "source", "code"),
    [("boto3", "boto3", "", "rds.list()"), ("cli", "AWS CLI", "%%bash\n", "aws rds list")],
)
def test_calls_are_inserted_and_recorded(server, monkeypatch, home, *, language, name, source, code):
    recorded = []
    patch_everywhere(
        monkeypatch, console_calls, record_calls=lambda home, *texts: recorded.append((home.folder, *texts))
    )
    source += f"# From the console: List\n{code}\n# End of the console's calls"
    assert server.call("console-calls", CALLS | {"language": language}) == (
        200,
        {"source": source, "language": name},
    )
    assert recorded == [(home.folder, code, source)]


@pytest.mark.parametrize(
    ("source", "error", "message"),
    [
        ("%%drill", None, "The selected cell is a %%drill cell. Click a Python or %%bash cell."),
        ("", RegionError("It isn't running."), "It isn't running."),
        ("x" * 1_000_000, OSError("disk full"), "The lab can't write its files: disk full"),
    ],
    ids=["magic", "region", "longest cell"],
)
def test_calls_that_cannot_be_inserted_get_a_message(server, monkeypatch, source, error, message):
    def fail(*_):
        raise error

    patch_everywhere(monkeypatch, console_calls, record_calls=fail)
    assert server.call("console-calls", CALLS | {"source": source}) == (200, {"message": message})


@pytest.mark.parametrize(
    ("body", "message"),
    [
        ([], "Specify these as text: source, title, language, cli, boto3."),
        (CALLS | {"title": 1}, "Specify these as text: source, title, language, cli, boto3."),
        (CALLS | {"language": "go"}, "The language must be cli or boto3."),
        (CALLS | {"cli": "x" * 1_000_001}, "The cell or the code has more than 1,000,000 characters."),
    ],
)
def test_malformed_calls_are_refused(server, body, message):
    status, error = server.call("console-calls", body)
    assert (status, error["message"]) == (400, message)
