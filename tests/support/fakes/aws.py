"""Real boto3 clients that get scripted responses instead of sending their requests."""

import os
from copy import deepcopy
from functools import cache, partial
from typing import Any

import botocore.session
import pytest
from botocore import xform_name
from botocore.exceptions import ClientError
from botocore.validate import validate_parameters

from aurora_lab.common.home import DEFAULT_REGION, DUMMY_KEY, DUMMY_SECRET
from support.fakes.script import refuse, resolve_answer

READS = ("describe_", "list_", "get_", "download_")
EC2_FILTERS = {"group-name": "GroupName", "vpc-id": "VpcId"}

Params = dict[str, Any]


def aws_error(
    code: str, message: str = "No.", *, operation: str = "Operation", status: int = 400
) -> ClientError:
    """Return an error response. As an answer, it is raised as the client's exception for that code."""
    response: Any = {
        "Error": {"Code": code, "Message": message},
        "ResponseMetadata": {"HTTPStatusCode": status},
    }
    return ClientError(response, operation)


class FakeAws:
    """Validates each request against AWS's service model. An operation without an answer fails the test."""

    def __init__(self, changes: list[Any] | None = None) -> None:
        self.answers: dict[str, Any] = {}
        """By client method: a response, an exception, or a function of the parameters that returns either."""
        self.listings: dict[str, list[Params]] = {}
        """The items of a Describe or List operation. Parameters and `Region` filter on fields of the same name."""
        self.calls: list[tuple[str, Params]] = []
        self.changes: list[Any] = [] if changes is None else changes
        """The calls that have changed something."""
        self.client_regions: list[str | None] = []

    def client(self, service: str, region_name: str | None = None, **_options: Any) -> Any:
        """Stands in for `boto3.client`."""
        self.client_regions.append(region_name)
        shared = _create_client(service, region_name or DEFAULT_REGION)
        client = object.__new__(type(shared))
        vars(client).update(vars(shared), _make_api_call=partial(self._call, client))
        return client

    def expect(self, *operations: str) -> None:
        """Accept these calls. Those that have no answer get an empty response."""
        for operation in operations:
            self.answers.setdefault(operation, {})

    def requests(self, operation: str) -> list[Params]:
        return [params for name, params in self.calls if name == operation]

    def respond(self, operation: str, params: Params) -> Any:
        return resolve_answer(
            self.answers[operation] if operation in self.answers else refuse(operation), **params
        )

    def _call(self, client: Any, name: str, params: Params) -> Params:
        model, operation = client.meta.service_model.operation_model(name), xform_name(name)
        validate_parameters(params, model.input_shape)
        self.calls.append(call := (operation, deepcopy(params)))
        try:
            if operation in self.listings and operation not in self.answers:
                response = _list(
                    self.listings[operation], model, {"Region": client.meta.region_name, **params}
                )
            else:
                response = self.respond(operation, params) or {}
                _check_fields(response, model.output_shape, name)
        except ClientError as error:
            raise client.exceptions.from_code(error.response["Error"]["Code"])(error.response, name) from None
        if not operation.startswith(READS):
            self.changes.append(call)
        return deepcopy(response)


@cache
def _create_client(service: str, region: str) -> Any:
    """Creating a client takes longer than most tests, so the fakes make copies of this one."""
    return _session().create_client(
        service,
        region,
        endpoint_url="http://127.0.0.1:9",
        aws_access_key_id=DUMMY_KEY,
        aws_secret_access_key=DUMMY_SECRET,
    )


@cache
def _session() -> Any:
    """Return a session that ignores the user's profile and configuration."""
    ignored = (None, None, None, None)
    return botocore.session.Session({"profile": ignored, "config_file": (None, None, os.devnull, None)})


def _list(items: list[Params], model: Any, wanted: Params) -> Params:
    key = next(name for name, shape in model.output_shape.members.items() if shape.type_name == "list")
    wanted |= {EC2_FILTERS[item["Name"]]: item["Values"][0] for item in wanted.get("Filters", ())}
    wanted = {name: value for name, value in wanted.items() if value}
    return {
        key: [item for item in items if all(item.get(name, value) == value for name, value in wanted.items())]
    }


def _check_fields(value: Any, shape: Any, path: str) -> None:
    """Fail the test if a scripted response has a field that AWS's responses don't have."""
    if isinstance(value, list):
        for item in value:
            _check_fields(item, shape.member, path)
    elif value and (shape is None or shape.type_name == "structure"):
        for name, item in value.items():
            if shape is None or name not in shape.members:
                pytest.fail(f"AWS has no field {path}.{name}")
            _check_fields(item, shape.members[name], f"{path}.{name}")
