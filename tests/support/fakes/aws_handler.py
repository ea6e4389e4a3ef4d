"""Real boto3 clients whose requests are validated, and then answered by the methods of an object."""

from __future__ import annotations

from functools import cache, partial
from typing import Any

import botocore.session
import pytest
from botocore import xform_name
from botocore.exceptions import ClientError
from botocore.validate import validate_parameters

from aurora_lab.common.home import DEFAULT_REGION, DUMMY_KEY, DUMMY_SECRET, Home, RegionInfo
from aurora_lab.testing import temporary_region

UNUSED_PID = 1 << 23
"""Higher than any system's process ids."""
ROUTER_PORT = 5433
REGION_INFO = RegionInfo(UNUSED_PID, 9, "127.0.0.1", ROUTER_PORT, "token", DEFAULT_REGION, "embedded")

Request = tuple[str, dict[str, Any]]


def api_error(code: str) -> ClientError:
    return ClientError({"Error": {"Code": code, "Message": code}}, "Operation")


def create_home(folder) -> Home:
    """Return a home that says that a region is running."""
    home = Home(folder / "home", folder / "data")
    for path in (home.folder, home.data):
        path.mkdir()
    home.write_info(REGION_INFO)
    return home


@cache
def _create_client(service: str) -> Any:
    return botocore.session.Session().create_client(
        service,
        DEFAULT_REGION,
        endpoint_url=REGION_INFO.url,
        aws_access_key_id=DUMMY_KEY,
        aws_secret_access_key=DUMMY_SECRET,
    )


def answer_aws_requests(patch: pytest.MonkeyPatch, handler: object) -> list[Request]:
    """Send the requests of `aws_client` to `handler`. Return a growing list of those that aren't reads."""
    requests: list[Request] = []

    def call(client: Any, operation: str, params: dict[str, Any]) -> Any:
        validate_parameters(params, client.meta.service_model.operation_model(operation).input_shape)
        name = xform_name(operation)
        if not name.startswith(("describe_", "get_", "download_")):
            requests.append((name, params))
        return getattr(handler, name)(**params) or {}

    @cache
    def connect(service: str, _region: str, _url: str) -> Any:
        client = _create_client(service)
        patch.setattr(client, "_make_api_call", partial(call, client))
        return client

    patch.setattr(temporary_region, "_cached_client", connect)
    return requests
