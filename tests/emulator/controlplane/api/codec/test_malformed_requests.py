"""What the codecs make of requests that no SDK would send."""

import gzip
import io
import json
from datetime import UTC, datetime

import pytest
from botocore.model import DenormalizedStructureBuilder

from aurora_lab.emulator.controlplane.api.codec.error_responses import WireProtocol
from aurora_lab.emulator.controlplane.api.codec.json import decode_value, encode_value
from aurora_lab.emulator.controlplane.api.codec.scalars import format_scalar, parse_scalar
from aurora_lab.emulator.controlplane.api.codec.select import select_codec
from aurora_lab.emulator.controlplane.api.codec.validation import InvalidInputError, ParamViolation
from aurora_lab.emulator.controlplane.api.codec.wsgi import (
    HttpRequest,
    HttpResponse,
    read_request_body,
    read_request_head,
    send_response,
)
from aurora_lab.emulator.controlplane.api.errors import AwsError


def structure(kind):
    member = {"type": kind, "member": {"type": "string"}} if kind == "list" else {"type": kind}
    return DenormalizedStructureBuilder().with_members({"A": member}).build_model()


@pytest.mark.parametrize(
    ("kind", "value", "expected"),
    [
        ("integer", 1.5, "an integer"),
        ("integer", 2**31, "an integer"),
        ("long", 2**63, "an integer"),
        pytest.param("double", 10**400, "a number", id="overflow"),
        ("float", json.loads("1e999"), "a number"),
        ("boolean", 1, "true or false"),
        ("blob", "a b", "Base64-encoded data"),
        ("timestamp", "2030-01-31T12:00:00." + "0" * 45, "a time such as 2030-01-31T12:00:00Z"),
        ("list", {}, "a list"),
    ],
)
def test_json_value_of_the_wrong_type_is_named_with_what_is_expected(kind, value, expected):
    with pytest.raises(InvalidInputError) as caught:
        decode_value(structure(kind), {"A": value})
    assert caught.value.violations == (ParamViolation(("A",), "type", value, expected),)


@pytest.mark.parametrize(
    ("kind", "value", "decoded"),
    [
        ("integer", 2.0**31 - 1, 2**31 - 1),
        ("long", -(2**63), -(2**63)),
        ("timestamp", "2030-01-31T12:00:00." + "0" * 44, datetime(2030, 1, 31, 12, tzinfo=UTC)),
    ],
)
def test_json_value_at_its_limit_is_decoded(kind, value, decoded):
    assert decode_value(structure(kind), {"A": value}) == {"A": decoded}


@pytest.mark.parametrize(("value", "name"), [("ab", "str"), (b"ab", "bytes"), ({"a"}, "set")])
def test_output_that_is_no_list_is_not_encoded_as_one(value, name):
    with pytest.raises(TypeError, match=f"must be a list, not {name}"):
        encode_value(structure("list"), {"A": value})


def test_blobs_and_special_numbers_have_a_text_form():
    blob, double = (structure(kind).members["A"] for kind in ("blob", "double"))
    assert (format_scalar(blob, b"hi"), parse_scalar(blob, "aGk=")) == ("aGk=", b"hi")
    texts = ["NaN", "Infinity", "-Infinity", "1.5"]
    assert [format_scalar(double, float(text)) for text in texts] == texts


@pytest.mark.parametrize(
    ("service", "protocol", "request_line", "error"),
    [
        ("application-autoscaling", None, ("GET", "/"), ("MethodNotAllowed", 405, "GET is not allowed")),
        ("pi", WireProtocol.CBOR, ("POST", "/operation/Fly"), ("InvalidAction", 400, "/operation/Fly")),
        (
            "pi",
            WireProtocol.CBOR,
            ("POST", "/operation/GetResourceMetrics"),
            ("SerializationException", 400, "not valid CBOR"),
        ),
    ],
)
def test_request_without_an_operation_or_a_readable_body_is_refused(service, protocol, request_line, error):
    codec = select_codec(service, protocol)
    request = HttpRequest(*request_line, "", {}, b"\xa1")
    with pytest.raises(AwsError, match=error[2]) as caught:
        codec.parse_params(request, codec.resolve_operation(request))
    assert (caught.value.code, caught.value.status) == error[:2]


@pytest.mark.parametrize(
    ("query", "body", "violation"),
    [
        ("max-results=many", b"", ParamViolation(("maxResults",), "type", "many", "an integer")),
        ("", b"[1]", ParamViolation((), "type", [1], "a structure")),
    ],
)
def test_rest_request_with_a_value_of_the_wrong_type_is_refused(query, body, violation):
    codec = select_codec("dsql")
    request = HttpRequest("GET", "/cluster", query, {}, body)
    with pytest.raises(InvalidInputError) as caught:
        codec.parse_params(request, codec.resolve_operation(request))
    assert caught.value.violations == (violation,)


def read_gzip_body(body):
    environ = {
        "CONTENT_LENGTH": str(len(body)),
        "HTTP_CONTENT_ENCODING": "gzip",
        "wsgi.input": io.BytesIO(body),
    }
    return read_request_body(environ, 100)


@pytest.mark.parametrize(
    ("body", "code", "status"),
    [
        pytest.param(gzip.compress(b"a" * 101), "RequestEntityTooLarge", 413, id="too large"),
        pytest.param(gzip.compress(b"a" * 100)[:15], "SerializationException", 400, id="truncated"),
        pytest.param(b"plain", "SerializationException", 400, id="plain"),
    ],
)
def test_compressed_body_must_be_whole_and_within_the_limit(body, code, status):
    assert read_gzip_body(gzip.compress(b"a" * 100)) == b"a" * 100
    with pytest.raises(AwsError) as caught:
        read_gzip_body(body)
    assert (caught.value.code, caught.value.status) == (code, status)


@pytest.mark.parametrize(
    ("environ", "path"),
    [
        ({"REQUEST_URI": "http://localhost/a%2Fb/c?d"}, "/a%2Fb/c"),
        ({"RAW_URI": "/a%2Fb#c"}, "/a%2Fb"),
        ({"PATH_INFO": "/a b/\xc3\xa9"}, "/a%20b/%C3%A9"),
        ({}, "/"),
    ],
)
def test_path_stays_percent_encoded_wherever_the_server_puts_it(environ, path):
    assert read_request_head({"REQUEST_METHOD": "GET", **environ}).path == path


def test_status_without_a_standard_phrase_is_sent():
    started = []
    body = send_response(HttpResponse(499, b"ab"), lambda *head: started.append(head), is_head=False)
    assert (started, body) == ([("499 Unknown", [("Content-Length", "2")])], [b"ab"])
