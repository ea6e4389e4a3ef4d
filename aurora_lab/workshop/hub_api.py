"""Calls the hub's REST API for the class service, with the role that `hub_config.py` gives it."""

import asyncio
import json
import os
from typing import Any
from urllib.parse import quote

from tornado.httpclient import AsyncHTTPClient, HTTPClientError

from aurora_lab.common.json_text import parse_json_object
from aurora_lab.common.type_aliases import Document
from aurora_lab.course.places import CourseError

SCOPES = ["list:users", "read:users", "servers"]
POLL_SECONDS = 0.5


async def list_accounts() -> dict[str, Document]:
    """Return the hub's model of each user by name. Raises CourseError."""
    accounts: dict[str, Document] = {}
    page: Document | None = {"offset": 0}
    while page:
        response = await _call("GET", f"users?offset={page['offset']}&limit=200")
        accounts |= {user["name"]: user for user in response["items"]}
        page = response["_pagination"]["next"]
    return accounts


async def restart_server(name: str) -> None:
    """Stop a learner's server, and begin to start it. The hub's own timeouts end a stop. Raises CourseError."""
    user = f"users/{quote(name, safe='')}"
    await _call("DELETE", f"{user}/server")
    while (await _call("GET", user))["pending"] == "stop":
        await asyncio.sleep(POLL_SECONDS)
    await _call("POST", f"{user}/server")


async def _call(method: str, route: str) -> Any:
    headers = {
        "Authorization": f"token {os.environ.get('JUPYTERHUB_API_TOKEN')}",
        "Accept": "application/jupyterhub-pagination+json",
    }
    url = f"{os.environ['JUPYTERHUB_API_URL']}/{route}"
    try:
        response = await AsyncHTTPClient().fetch(
            url, method=method, headers=headers, allow_nonstandard_methods=True
        )
    except (HTTPClientError, OSError) as error:
        refusal = getattr(error, "response", None)
        message = parse_json_object(refusal.body).get("message") if refusal else ""
        raise CourseError(f"JupyterHub's API failed: {message or error}") from error
    return json.loads(response.body or "null")
