"""Tests of the token and the Host check of the console that runs by itself."""

import pytest
from flask.testing import FlaskClient

from aurora_lab.console.app import create_app
from aurora_lab.console.host import Host
from aurora_lab.console.standalone import TokenAuthenticator
from aurora_lab.emulator.controlplane.api.access_control import UNAUTHORIZED_UID_KEY

PAGE = "/us-west-2/code"


@pytest.fixture
def browser() -> FlaskClient:
    return create_app(lambda: None, Host(TokenAuthenticator("secret"))).test_client()


@pytest.mark.parametrize("query", ["", "?token=", "?token=wrong", "?token=%C3%BC"])
def test_request_without_the_token_is_refused(browser: FlaskClient, query: str) -> None:
    response = browser.get(PAGE + query)
    assert response.status_code == 403
    assert "aurora-lab console" in response.text


def test_token_becomes_a_cookie_and_leaves_the_address(browser: FlaskClient) -> None:
    response = browser.get(f"{PAGE}?q=a&token=secret")
    assert response.location == f"{PAGE}?q=a"
    assert "HttpOnly" in response.headers["Set-Cookie"]
    assert browser.get(PAGE).status_code == 200


@pytest.mark.parametrize("host", ["example.com", "localhost.example.com", "127.0.0.1.example.com:80"])
def test_other_host_name_is_refused_even_with_the_token(browser: FlaskClient, host: str) -> None:
    assert browser.get(f"{PAGE}?token=secret", headers={"Host": host}).status_code == 403


def test_other_user_is_refused_even_with_the_token(browser: FlaskClient) -> None:
    response = browser.get(f"{PAGE}?token=secret", environ_overrides={UNAUTHORIZED_UID_KEY: 4242})
    assert response.status_code == 403
