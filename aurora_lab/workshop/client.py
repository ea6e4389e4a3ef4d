"""Calls the class service of a JupyterHub (`workshop/service.py`), with the caller's own hub token."""

import os
import urllib.error
import urllib.request
from http import HTTPStatus
from http.client import HTTPException

from aurora_lab.common.json_text import parse_json_object
from aurora_lab.course.places import CourseError

CLASS_URL_VARIABLE = "AURORA_LAB_CLASS_URL"
TOKEN_VARIABLE = "JUPYTERHUB_API_TOKEN"
# A learner's proxy is for downloads, and can't reach the hub's internal address.
DIRECT = urllib.request.build_opener(urllib.request.ProxyHandler({}))


class RefusedError(CourseError):
    """The service has understood the request and refused it, so a retry won't help."""


class NotStoredError(CourseError):
    """The service is running, but can't write. A retry may help."""


def call_class_service(
    route: str, body: bytes | None = None, *, method: str | None = None, hub: str = "", timeout: float = 60
) -> bytes:
    """Return the response's body. Raises CourseError.

    A teacher gives the address of the `hub`. A learner's server finds the service's in its environment.
    """
    url = f"{hub.rstrip('/')}/services/class/" if hub else os.environ[CLASS_URL_VARIABLE]
    headers = {"Authorization": f"token {os.environ[TOKEN_VARIABLE]}", "Content-Type": "application/json"}
    send = urllib.request.urlopen if hub else DIRECT.open
    try:
        with send(
            urllib.request.Request(url + route, body, headers, method=method), timeout=timeout
        ) as response:
            return bytes(response.read())
    except urllib.error.HTTPError as error:
        with error:
            message = parse_json_object(error.read()).get("error")
        if message and error.code < 500:
            raise RefusedError(message) from error
        if message and error.code == HTTPStatus.INSUFFICIENT_STORAGE:
            raise NotStoredError(message) from error
        if not hub:  # The service's internal address would mean nothing to a learner.
            raise CourseError(f"The class's hub answered with error {error.code}.") from error
        raise CourseError(f"{url} answered with {error}. Check that the class's hub runs there.") from error
    except (OSError, ValueError, HTTPException) as error:
        if not hub:
            raise CourseError("The class's hub can't be reached. It may be restarting.") from error
        raise CourseError(
            f"{url} can't be reached ({error}). Check that the class's hub is running."
        ) from error
