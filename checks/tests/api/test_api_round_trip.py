"""Fidelity to the AWS protocols: what botocore's client writes we read, what we write botocore's client reads.

For every operation of every service that the region answers itself, inputs, outputs and errors; with whatever
botocore is installed, so that a new one that differs shows here.
"""

from __future__ import annotations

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
from aurora_lab.emulator.controlplane.api.errors import aws_error
from aurora_lab.emulator.controlplane.api.models import error_code, service_model
from support.api.random_values import random_value
from support.random_seed import seeded_random

SERVICES = ("rds", "application-autoscaling", "dsql", "rds-data")
ROUNDS = 3


def operations() -> list[tuple[str, str]]:
    return [(service, name) for service in SERVICES for name in service_model(service).operation_names]


@pytest.fixture
def rng() -> random.Random:
    return seeded_random()


def client_request(operation: OperationModel, parameters: dict[str, Any]) -> HttpRequest:
    protocol = operation.service_model.metadata["protocol"]
    sent = create_serializer(protocol, include_validation=False).serialize_to_request(parameters, operation)
    body, query = sent["body"], sent["query_string"]
    if isinstance(body, Mapping):
        body = urlencode(body, doseq=True).encode()
    if isinstance(body, str):
        body = body.encode()
    if isinstance(query, Mapping):
        query = urlencode(query, doseq=True, quote_via=quote)
    path, _, more = sent["url_path"].partition("?")
    headers = {name.lower(): value for name, value in sent["headers"].items()}
    return HttpRequest(sent["method"], path, "&".join(filter(None, (more, query))), headers, body)


def client_reads(response: HttpResponse, operation: OperationModel, shape: Any) -> dict[str, Any]:
    parser = create_parser(operation.service_model.metadata["protocol"])
    return parser.parse(
        {"status_code": response.status, "headers": dict(response.headers), "body": response.body}, shape
    )


def test_every_rds_operation_is_covered() -> None:
    names = [name for service, name in operations() if service == "rds"]
    assert len(names) == len(set(names)) >= 168


@pytest.mark.parametrize(("service", "name"), operations())
def test_inputs(service: str, name: str, rng: random.Random) -> None:
    operation = service_model(service).operation_model(name)
    codec = select_codec(service)
    for _ in range(ROUNDS):
        given = random_value(operation.input_shape, rng) if operation.input_shape else {}
        request = client_request(operation, given)
        assert codec.resolve_operation(request).name == name
        assert codec.parse_params(request, operation) == given


@pytest.mark.parametrize(("service", "name"), operations())
def test_outputs(service: str, name: str, rng: random.Random) -> None:
    operation = service_model(service).operation_model(name)
    shape = operation.output_shape
    for _ in range(ROUNDS):
        output = random_value(shape, rng, milliseconds=True) if shape else {}
        response = select_codec(service).serialize_result(output, operation, "request-1")
        read = client_reads(response, operation, shape)
        metadata = read.pop("ResponseMetadata")
        assert read == output
        assert metadata["HTTPStatusCode"] == operation.http.get("responseCode", 200)
        assert "request-1" in (metadata.get("RequestId"), metadata["HTTPHeaders"].get("x-amzn-requestid"))


@pytest.mark.parametrize("service", SERVICES)
def test_errors(service: str) -> None:
    model = service_model(service)
    operation = model.operation_model(model.operation_names[0])
    assert model.error_shapes
    for shape in model.error_shapes:
        error = aws_error(shape.name, "Why <it> failed & more\x00", service)
        response = select_codec(service).serialize_error(error, "request-2")
        read = client_reads(response, operation, operation.output_shape)
        assert read["Error"]["Code"] == error_code(shape)
        assert read["Error"]["Message"].startswith("Why <it> failed & more")
        # botocore finds the exception class that boto3 raises by this code.
        assert model.shape_for_error_code(read["Error"]["Code"]).name == shape.name
        status = shape.metadata.get("error", {}).get("httpStatusCode")
        assert response.status == (status or 400)


def test_empty_lists_and_missing_members() -> None:
    operation = service_model("rds").operation_model("ModifyDBClusterEndpoint")
    given = {"DBClusterEndpointIdentifier": "e", "StaticMembers": []}
    assert select_codec("rds").parse_params(client_request(operation, given), operation) == given
    output = {"Endpoint": None, "StaticMembers": [], "_lab": {"private": 1}, "Unknown": "x"}
    shape = operation.output_shape
    response = select_codec("rds").serialize_result(output, operation, "r")
    assert b"private" not in response.body
    assert b"Unknown" not in response.body
    read = client_reads(response, operation, shape)
    assert read["StaticMembers"] == []
    assert "Endpoint" not in read


def test_both_spellings_of_a_list_and_gaps_in_it() -> None:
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
