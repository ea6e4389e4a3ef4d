"""Tests that the WSGI application answers invalid requests with AWS's errors, in each protocol."""

import base64
import json
import logging
from typing import Any

import pytest

from aurora_lab.emulator.controlplane.api.application import ApiApplication
from aurora_lab.emulator.controlplane.api.codec.select import select_codec
from aurora_lab.emulator.controlplane.api.codec.wsgi import HttpRequest
from aurora_lab.emulator.controlplane.api.errors import AwsError, aws_error
from support.api.fuzzing import authorization_header
from support.api.stub_server import StubProvider, call_wsgi, parse_xml_error, rds_error, stub_application

REQUIRED = "DBClusterIdentifier=c&Engine=aurora-postgresql"

BAD_VALUE = "InvalidParameterValue"

INVALID = "ValidationException"
TARGET = {
    "ServiceNamespace": "rds",
    "ResourceId": "cluster:c",
    "ScalableDimension": "rds:cluster:ReadReplicaCount",
}


class StubRds:
    def describe_db_clusters(self, *, DBClusterIdentifier: str = "", **_: object) -> dict[str, Any]:
        if DBClusterIdentifier == "broken":
            raise RuntimeError("a mistake of ours")
        if DBClusterIdentifier == "gone":
            raise aws_error("DBClusterNotFoundFault", "DBCluster gone not found.")
        return {"DBClusters": [{"DBClusterIdentifier": "shop", "Status": "available"}]}

    def create_db_cluster(self, **parameters: Any) -> dict[str, Any]:
        return {"DBCluster": {"Port": parameters.get("Port")}}

    def describe_events(self, **_: object) -> dict[str, Any]:
        return {"Events": []}

    def create_db_proxy(self, **_: object) -> dict[str, Any]:
        return {}

    def describe_db_instances(self, *, DBInstanceIdentifier: str = "") -> dict[str, Any]:
        return {
            "DBInstances": [
                {"DBInstanceIdentifier": DBInstanceIdentifier, "AllocatedStorage": {"not": "int"}}
            ]
        }

    def delete_db_cluster(self, **_: object) -> None:
        raise AwsError("SomethingElse", "Why.", 409)

    def stop_db_cluster(self, **_: object) -> dict[str, Any]:
        return {"DBCluster": {"VpcSecurityGroups": "not a list"}}


class StubAutoScaling:
    def register_scalable_target(self, **_: object) -> dict[str, Any]:
        return {}

    def describe_scalable_targets(self, **_: object) -> dict[str, Any]:
        return {"ScalableTargets": []}


@pytest.fixture
def app() -> ApiApplication:
    return stub_application(
        {"rds": StubRds(), "application-autoscaling": StubAutoScaling(), "dsql": StubProvider("dsql")}
    )


@pytest.mark.parametrize(
    ("action", "fields", "code", "fragment"),
    [
        ("CreateDBCluster", "Engine=x", "MissingParameter", "must contain the parameter DBClusterIdentifier"),
        ("CreateDBCluster", f"{REQUIRED}&Port=many", BAD_VALUE, "Invalid value many for Port. Must be an integer"),
        ("CreateDBCluster", f"{REQUIRED}&Port=2147483648", BAD_VALUE, "for Port. Must be an integer"),
        ("CreateDBCluster", f"{REQUIRED}&Port=", BAD_VALUE, "for Port. Must be an integer"),
        ("CreateDBCluster", f"{REQUIRED}&Port.x=1", BAD_VALUE, "for Port. Must be an integer"),
        ("CreateDBCluster", f"{REQUIRED}&DeletionProtection=yes", BAD_VALUE, "true or false"),
        ("CreateDBCluster", f"{REQUIRED}&Tags=x", BAD_VALUE, "written as Tags.Tag.1, Tags.Tag.2"),
        ("CreateDBCluster", f"{REQUIRED}&Tags.Tag.0.Key=x", BAD_VALUE, "for Tags. Must be a list"),
        ("CreateDBCluster", f"{REQUIRED}&Tags.1.Key=x", BAD_VALUE, "for Tags. Must be a list"),
        ("CreateDBCluster", f"{REQUIRED}&Tags.member.1=x", BAD_VALUE, "for Tags.member.1. Must be a structure"),
        (
            "CreateDBCluster",
            f"{REQUIRED}&ServerlessV2ScalingConfiguration.MinCapacity=NaN",
            BAD_VALUE,
            "for ServerlessV2ScalingConfiguration.MinCapacity. Must be a number",
        ),
        ("CreateDBCluster", f"{REQUIRED}&MasterUsername=a%00b", BAD_VALUE, "without NUL"),
        ("DescribeEvents", "SourceType=cluster", BAD_VALUE, "for SourceType. Must be one of: db-instance, "),
        ("DescribeEvents", "StartTime=tomorrow", BAD_VALUE, "Must be a time such as 2030-01-31T12:00:00Z"),
        ("DescribeEvents", "MaxRecords=19", BAD_VALUE, "Invalid value 19 for MaxRecords. Must be between 20 and 100"),
        ("DescribeEvents", "Marker=x", BAD_VALUE, "Invalid value x for Marker. Must be a marker"),
        ("DescribeEvents", "Filters.Filter.1.Name=a", "MissingParameter", "Filters.member.1.Values"),
        (
            "CreateDBProxy",
            f"DBProxyName={'a' * 62}!&EngineFamily=MYSQL&RoleArn={'r' * 20}&VpcSubnetIds.member.1=s",
            BAD_VALUE,
            "for DBProxyName. Must match the pattern [a-zA-Z]",
        ),
        (
            "CreateDBProxy",
            f"DBProxyName={'a' * 64}&EngineFamily=MYSQL&RoleArn={'r' * 20}&VpcSubnetIds.member.1=s",
            BAD_VALUE,
            "DBProxyName: 64 characters. Must be between 1 and 63",
        ),
        (
            "CreateDBProxy",
            f"DBProxyName=&EngineFamily=MYSQL&RoleArn={'r' * 20}&VpcSubnetIds.member.1=s",
            BAD_VALUE,
            "The parameter DBProxyName must be provided and must not be blank.",
        ),
        ("NoSuchThing", "", "InvalidAction", "Could not find operation NoSuchThing for version 2014-10-31"),
        ("", "", "MissingAction", "must contain the parameter Action"),
    ],
)  # fmt: skip
def test_invalid_query_parameter_gets_400_with_aws_code_and_message(
    app: ApiApplication, action: str, fields: str, code: str, fragment: str
) -> None:
    status, actual_code, message = rds_error(app, action, fields)
    assert (status, actual_code) == (400, code)
    assert fragment in message


def test_valid_request_gets_xml_result_with_request_id(app: ApiApplication) -> None:
    status, headers, body = call_wsgi(app, "Action=DescribeDBClusters&Version=2014-10-31&Unknown.1=ignored")
    assert status == 200
    assert headers["content-type"] == "text/xml"
    assert b"<Status>available</Status>" in body
    assert headers["x-amzn-requestid"].encode() in body


@pytest.mark.parametrize(
    ("operation", "fields", "parameters"),
    [
        # Ansible's rds_option_group_info sends unset options as empty strings.
        ("DescribeOptionGroups", "OptionGroupName=&EngineName=postgres", {"EngineName": "postgres"}),
        # So does Terraform, for an unset version or database name.
        ("CreateDBInstance", "Engine=postgres&DBName=&EngineVersion=", {"Engine": "postgres"}),
        ("DescribeDBParameters", "DBParameterGroupName=&Source=", {"DBParameterGroupName": ""}),
        ("ModifyDBCluster", "DBClusterIdentifier=c&Domain=", {"DBClusterIdentifier": "c", "Domain": ""}),
    ],
)
def test_empty_optional_parameter_is_dropped_except_in_modify_actions(
    operation: str, fields: str, parameters: dict[str, str]
) -> None:
    codec = select_codec("rds")
    request = HttpRequest("POST", "/", f"Action={operation}&Version=2014-10-31", {}, fields.encode())
    assert codec.parse_params(request, codec.resolve_operation(request)) == parameters


@pytest.mark.parametrize(
    "body", ["Action=DescribeDBClusters&Version=2014-09-01", "Action=DescribeDBClusters"]
)
def test_wrong_or_missing_api_version_gets_invalid_action(app: ApiApplication, body: str) -> None:
    assert parse_xml_error(call_wsgi(app, body))[:2] == (400, "InvalidAction")


@pytest.mark.parametrize(
    "body",
    [
        b"Action=DescribeDBClusters&Version=2014-10-31&DBClusterIdentifier=%ff",
        b"Action=DescribeDBClusters&Version=2014-10-31&DBClusterIdentifier=\xff",
        b"Action=DescribeDBClusters&Version=2014-10-31&DBClusterIdentifier=a&DBClusterIdentifier=b",
        b"Action=DescribeDBClusters&Version=2014-10-31" + b"&a" * 10_001,
    ],
)
def test_malformed_form_body_gets_malformed_query_string(app: ApiApplication, body: bytes) -> None:
    assert parse_xml_error(call_wsgi(app, body))[:2] == (404, "MalformedQueryString")


def test_body_over_1_mib_gets_413(app: ApiApplication) -> None:
    status, code, message = rds_error(app, "DescribeDBClusters", "X=" + "y" * (1 << 20))
    assert (status, code) == (413, "RequestEntityTooLarge")
    assert "1048576" in message


@pytest.mark.parametrize("method", ["PUT", "DELETE", "PATCH"])
def test_put_delete_and_patch_get_405(app: ApiApplication, method: str) -> None:
    assert parse_xml_error(call_wsgi(app, "Action=DescribeDBClusters", method=method))[:2] == (
        405,
        "MethodNotAllowed",
    )


def test_head_request_gets_405_without_body(app: ApiApplication) -> None:
    status, headers, body = call_wsgi(app, method="HEAD")
    assert (status, headers["content-length"], body) == (405, "0", b"")


@pytest.mark.parametrize(
    ("header", "status", "code"),
    [
        ("", 403, "MissingAuthenticationToken"),
        ("Basic eDp5", 400, "IncompleteSignature"),
        ("AWS4-HMAC-SHA256 Credential=a/b/c/d/e", 400, "IncompleteSignature"),
        ("AWS4-HMAC-SHA256 SignedHeaders=host, Signature=00", 400, "IncompleteSignature"),
        (
            "AWS4-HMAC-SHA256 Credential=a/b/us-west-2/rds, SignedHeaders=h, Signature=0",
            400,
            "IncompleteSignature",
        ),
        ("AWS4-HMAC-SHA256 nonsense", 400, "IncompleteSignature"),
        (authorization_header(region="eu-west-1"), 403, "SignatureDoesNotMatch"),
        (authorization_header(service="../etc"), 400, "IncompleteSignature"),
        (authorization_header(service="RDS"), 403, "SignatureDoesNotMatch"),
        (authorization_header().replace("aws4_request", "aws5"), 403, "SignatureDoesNotMatch"),
    ],
)
def test_missing_or_malformed_authorization_header_gets_signature_error(
    app: ApiApplication, header: str, status: int, code: str
) -> None:
    assert rds_error(app, "DescribeDBClusters", Authorization=header)[:2] == (status, code)


def test_wrong_region_error_names_correct_region(app: ApiApplication) -> None:
    assert (
        "us-west-2"
        in rds_error(app, "DescribeDBClusters", Authorization=authorization_header(region="eu-west-1"))[2]
    )


def test_provider_aws_error_keeps_status_code_and_message(app: ApiApplication) -> None:
    expected = (404, "DBClusterNotFoundFault", "DBCluster gone not found.")
    assert rds_error(app, "DescribeDBClusters", "DBClusterIdentifier=gone") == expected
    assert rds_error(app, "DeleteDBCluster", "DBClusterIdentifier=c") == (409, "SomethingElse", "Why.")


def test_unimplemented_operation_or_parameter_gets_501(app: ApiApplication) -> None:
    status, code, message = rds_error(app, "CreateGlobalCluster")
    assert (status, code) == (501, "NotImplemented")
    assert "CreateGlobalCluster" in message
    status, code, message = rds_error(
        app, "DescribeDBInstances", "Filters.Filter.1.Name=a&Filters.Filter.1.Values.Value.1=b"
    )
    assert (status, code) == (501, "NotImplemented")
    assert "Filters of DescribeDBInstances" in message


@pytest.mark.parametrize(
    ("action", "fields"),
    [("DescribeDBClusters", "DBClusterIdentifier=broken"), ("StopDBCluster", "DBClusterIdentifier=c")],
)
def test_provider_bug_is_logged_and_gets_500_without_details(
    app: ApiApplication, action: str, fields: str, caplog: pytest.LogCaptureFixture
) -> None:
    with caplog.at_level(logging.ERROR):
        status, code, message = rds_error(app, action, fields)
    assert (status, code) == (500, "InternalFailure")
    assert "mistake" not in message
    assert action in message
    assert caplog.records[0].exc_info is not None


def test_only_lab_path_prefix_is_routed_to_lab_api_without_signature() -> None:
    def lab(environ: dict[str, Any], start: Any) -> list[bytes]:
        start("200 OK", [])
        return [environ["PATH_INFO"].encode()]

    app = stub_application({}, lab=lab)
    assert call_wsgi(app, path="/_lab/status", Authorization="")[2] == b"/_lab/status"
    assert call_wsgi(app, path="/_laboratory", Authorization="")[0] == 403


def json_error(app: ApiApplication, operation: str, document: Any, **headers: str) -> tuple[int, str, str]:
    body = document if isinstance(document, bytes) else json.dumps(document).encode()
    all_headers = {
        "Content_Type": "application/x-amz-json-1.1",
        "X_Amz_Target": f"AnyScaleFrontendService.{operation}",
        "Authorization": authorization_header("application-autoscaling"),
    } | headers
    status, _, response_body = call_wsgi(app, body, **all_headers)
    error = json.loads(response_body)
    return status, error.get("__type", ""), error.get("message", "")


@pytest.mark.parametrize(
    ("operation", "document", "code", "fragment"),
    [
        ("RegisterScalableTarget", {}, INVALID, "Value null at 'serviceNamespace' failed to satisfy"),
        ("RegisterScalableTarget", TARGET | {"ServiceNamespace": "x"}, INVALID, "enum value set: [ecs, "),
        ("RegisterScalableTarget", TARGET | {"MinCapacity": "1"}, INVALID, "at 'minCapacity'"),
        ("RegisterScalableTarget", TARGET | {"MinCapacity": True}, INVALID, "an integer"),
        ("RegisterScalableTarget", TARGET | {"ResourceId": "\ud800"}, INVALID, "at 'resourceId'"),
        ("RegisterScalableTarget", TARGET | {"ResourceId": "x" * 2000}, INVALID, "length less than or equal"),
        ("RegisterScalableTarget", [], INVALID, "a structure"),
        ("DescribeScalableTargets", {"ServiceNamespace": "rds", "NextToken": "x"}, "InvalidNextTokenException", ""),
        ("RegisterScalableTarget", b"{", "SerializationException", "not valid JSON"),
        ("RegisterScalableTarget", b"[" * 100_000, "SerializationException", "not valid JSON"),
        ("RegisterScalableTarget", b'{"MinCapacity": NaN}', "SerializationException", "not valid JSON"),
        ("NoSuchThing", {}, "UnknownOperationException", "NoSuchThing"),
    ],
)  # fmt: skip
def test_invalid_json_request_gets_400_with_aws_code_and_message(
    app: ApiApplication, operation: str, document: Any, code: str, fragment: str
) -> None:
    status, actual_code, message = json_error(app, operation, document)
    assert (status, actual_code) == (400, code)
    assert fragment in message


def test_json_protocol_reports_signature_and_not_implemented_errors(app: ApiApplication) -> None:
    assert json_error(app, "PutScalingPolicy", {})[:2] == (501, "NotImplemented")
    assert json_error(app, "X", {}, Authorization="")[:2] == (403, "MissingAuthenticationTokenException")
    assert json_error(app, "X", {}, Authorization="AWS4-HMAC-SHA256 x")[1] == "IncompleteSignatureException"
    wrong_region = authorization_header("application-autoscaling", "eu-west-1")
    assert json_error(app, "X", {}, Authorization=wrong_region)[:2] == (403, "InvalidSignatureException")


def test_rest_json_rejects_unknown_path_and_invalid_path_parameter(app: ApiApplication) -> None:
    signed = {"Authorization": authorization_header("dsql"), "Content_Type": "application/json"}
    status, headers, body = call_wsgi(app, method="GET", path="/nowhere", **signed)
    assert (status, headers["x-amzn-errortype"]) == (404, "UnknownOperationException")
    status, headers, body = call_wsgi(app, method="GET", path="/cluster/short", **signed)
    assert (status, headers["x-amzn-errortype"]) == (400, "ValidationException")
    assert json.loads(body)["reason"] == "fieldValidationFailed"
    assert "'identifier'" in json.loads(body)["message"]
    assert call_wsgi(app, method="GET", path="/cluster/%ff", **signed)[0] == 400


def test_input_echoed_in_error_is_truncated_and_sanitized(app: ApiApplication) -> None:
    _, _, message = rds_error(app, "CreateDBCluster", f"{REQUIRED}&Port={'z' * 100_000}%1b")
    assert len(message) < 400
    _, _, message = rds_error(app, "CreateDBCluster", f"{REQUIRED}&Port=%1b%3Cb%3E")
    assert "\ufffd<b>" in message


def test_forged_pagination_marker_is_rejected(app: ApiApplication) -> None:
    forged = base64.b64encode(b"20:DescribeEvents").decode().replace("=", "%3D")
    assert rds_error(app, "DescribeEvents", f"Marker={forged}")[1] == "InvalidParameterValue"
