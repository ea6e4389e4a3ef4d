"""Tests the codecs against botocore's serializers and parsers, for every operation of the native services.

They use the installed botocore, so a release that changes a protocol fails here.
"""

import random
from collections.abc import Mapping
from typing import Any
from urllib.parse import quote, urlencode

import pytest
from botocore.model import OperationModel
from botocore.parsers import create_parser
from botocore.serialize import create_serializer

from aurora_lab.emulator.controlplane.api.codec.select import select_codec
from aurora_lab.emulator.controlplane.api.codec.wsgi import HttpRequest, HttpResponse
from aurora_lab.emulator.controlplane.api.errors import AwsError, aws_error
from aurora_lab.emulator.controlplane.api.known_parameters import SERVICES as NATIVE_SERVICES
from aurora_lab.emulator.controlplane.api.models import error_code, service_model
from support.api.random_values import random_value
from support.random_seed import seeded_random

pytestmark = pytest.mark.extended

SERVICES = ("rds", "application-autoscaling", "dsql", "rds-data")
ROUNDS = 3


def all_operations() -> list[tuple[str, str]]:
    return [(service, name) for service in SERVICES for name in service_model(service).operation_names]


@pytest.fixture
def rng() -> random.Random:
    return seeded_random()


def serialize_with_botocore(operation: OperationModel, parameters: dict[str, Any]) -> HttpRequest:
    protocol = operation.service_model.metadata["protocol"]
    serialized = create_serializer(protocol, include_validation=False).serialize_to_request(
        parameters, operation
    )
    body, query = serialized["body"], serialized["query_string"]
    if isinstance(body, Mapping):
        body = urlencode(body, doseq=True).encode()
    if isinstance(body, str):
        body = body.encode()
    if isinstance(query, Mapping):
        query = urlencode(query, doseq=True, quote_via=quote)
    path, _, path_query = serialized["url_path"].partition("?")
    headers = {name.lower(): value for name, value in serialized["headers"].items()}
    return HttpRequest(serialized["method"], path, "&".join(filter(None, (path_query, query))), headers, body)


def parse_with_botocore(response: HttpResponse, operation: OperationModel, shape: Any) -> dict[str, Any]:
    parser = create_parser(operation.service_model.metadata["protocol"])
    return parser.parse(
        {"status_code": response.status, "headers": dict(response.headers), "body": response.body}, shape
    )


def test_round_trip_cases_include_at_least_168_rds_operations() -> None:
    names = [name for service, name in all_operations() if service == "rds"]
    assert len(names) == len(set(names)) >= 168


@pytest.mark.parametrize("service", NATIVE_SERVICES)
def test_service_model_uses_only_traits_that_the_codecs_implement(service: str) -> None:
    model = service_model(service)
    for name in model.shape_names:
        shape: Any = model.shape_for(name)
        for item in (shape, *getattr(shape, "members", {}).values()):
            assert item.serialization.keys() <= {"name", "location"}, name
            assert (
                item.serialization.get("location") in (None, "uri", "querystring")
                or shape.metadata["exception"]
            )


@pytest.mark.parametrize(("service", "name"), all_operations())
def test_codec_parses_request_serialized_by_botocore(service: str, name: str, rng: random.Random) -> None:
    operation = service_model(service).operation_model(name)
    codec = select_codec(service)
    for _ in range(ROUNDS):
        params = random_value(operation.input_shape, rng) if operation.input_shape else {}
        request = serialize_with_botocore(operation, params)
        assert codec.resolve_operation(request).name == name
        assert codec.parse_params(request, operation) == params


@pytest.mark.parametrize(("service", "name"), all_operations())
def test_botocore_parses_result_serialized_by_codec(service: str, name: str, rng: random.Random) -> None:
    operation = service_model(service).operation_model(name)
    shape = operation.output_shape
    for _ in range(ROUNDS):
        output = random_value(shape, rng, milliseconds=True) if shape else {}
        response = select_codec(service).serialize_result(output, operation, "request-1")
        parsed = parse_with_botocore(response, operation, shape)
        metadata = parsed.pop("ResponseMetadata")
        assert parsed == output
        assert metadata["HTTPStatusCode"] == operation.http.get("responseCode", 200)
        assert "request-1" in (metadata.get("RequestId"), metadata["HTTPHeaders"].get("x-amzn-requestid"))


@pytest.mark.parametrize("service", SERVICES)
def test_botocore_parses_every_modeled_error_serialized_by_codec(service: str) -> None:
    model = service_model(service)
    operation = model.operation_model(model.operation_names[0])
    assert model.error_shapes
    for shape in model.error_shapes:
        error = aws_error(shape.name, "Why <it> failed & more\x00", service)
        response = select_codec(service).serialize_error(error, "request-2")
        parsed = parse_with_botocore(response, operation, operation.output_shape)
        assert parsed["Error"]["Code"] == error_code(shape)
        assert parsed["Error"]["Message"].startswith("Why <it> failed & more")
        # botocore selects the exception class by this code.
        assert model.shape_for_error_code(parsed["Error"]["Code"]).name == shape.name
        status = shape.metadata.get("error", {}).get("httpStatusCode")
        assert response.status == (status or 400)


@pytest.mark.parametrize(("service", "protocol"), [("rds", "query"), ("cloudwatch", "json")])
@pytest.mark.parametrize(("sender", "status", "party"), [(True, 400, "Sender"), (False, 500, "Receiver")])
def test_error_says_who_is_at_fault(service, protocol, sender, status, party) -> None:
    codec = select_codec(service)
    response = codec.serialize_error(AwsError("Oops", "Why.", status, sender=sender), "r")
    received = {"status_code": response.status, "headers": dict(response.headers), "body": response.body}
    error = create_parser(protocol).parse(received, None)["Error"]
    assert (error["Code"], error["Type"]) == ("Oops", party)


def test_empty_lists_round_trip_and_null_or_unknown_members_are_omitted() -> None:
    operation = service_model("rds").operation_model("ModifyDBClusterEndpoint")
    params = {"DBClusterEndpointIdentifier": "e", "StaticMembers": []}
    assert select_codec("rds").parse_params(serialize_with_botocore(operation, params), operation) == params
    output = {"Endpoint": None, "StaticMembers": [], "_lab": {"private": 1}, "Unknown": "x"}
    shape = operation.output_shape
    response = select_codec("rds").serialize_result(output, operation, "r")
    assert b"private" not in response.body
    assert b"Unknown" not in response.body
    parsed = parse_with_botocore(response, operation, shape)
    assert parsed["StaticMembers"] == []
    assert "Endpoint" not in parsed


def test_query_list_accepts_member_or_named_items_and_index_gaps() -> None:
    operation = service_model("rds").operation_model("CreateDBCluster")
    body = (
        b"Action=CreateDBCluster&Version=2014-10-31&DBClusterIdentifier=c&Engine=aurora-postgresql"
        b"&VpcSecurityGroupIds.member.7=sg-2&VpcSecurityGroupIds.member.1=sg-1"
        b"&Tags.Tag.1.Key=k&Tags.Tag.1.Value=v&Unheard.Of.1=x"
    )
    parsed = select_codec("rds").parse_params(HttpRequest("POST", "/", "", {}, body), operation)
    assert parsed["VpcSecurityGroupIds"] == ["sg-1", "sg-2"]
    assert parsed["Tags"] == [{"Key": "k", "Value": "v"}]
    assert "Unheard" not in parsed
