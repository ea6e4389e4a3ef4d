"""Serializes errors in each AWS protocol's format, and translates the codes that differ between protocols."""

import json
import re
from enum import StrEnum
from urllib.parse import quote

from aurora_lab.common.advice import ADVICE_HEADER
from aurora_lab.common.xml_text import INVALID_CHARACTER_PATTERN
from aurora_lab.emulator.controlplane.api.codec.wsgi import HttpRequest, HttpResponse, sanitize_header_value
from aurora_lab.emulator.controlplane.api.errors import AwsError

XML_CONTENT_TYPE = "text/xml"
MAX_QUOTED_LENGTH = 200
"""The maximum length of a client's value in a message."""

JSON_ERROR_CODES = {
    "MissingAuthenticationToken": "MissingAuthenticationTokenException",
    "IncompleteSignature": "IncompleteSignatureException",
    "SignatureDoesNotMatch": "InvalidSignatureException",
    "InvalidAction": "UnknownOperationException",
    "MalformedQueryString": "SerializationException",
    "AccessDenied": "AccessDeniedException",
}
"""The codes that have another name in the JSON protocols."""

_ENTITIES = str.maketrans({"&": "&amp;", "<": "&lt;", ">": "&gt;", '"': "&quot;", "\r": "&#13;"})


_needs_no_escaping = re.compile(r"[ !#-%'-;=?-~]*").fullmatch
"""Matches ASCII text without characters that XML escapes."""


class WireProtocol(StrEnum):
    """An AWS protocol, by its name in the service models. It determines the error format."""

    QUERY = "query"
    EC2 = "ec2"
    REST_XML = "rest-xml"
    JSON = "json"
    REST_JSON = "rest-json"
    CBOR = "smithy-rpc-v2-cbor"


def guess_protocol(request: HttpRequest) -> WireProtocol:
    """Guess a request's protocol from its headers alone."""
    content_type = request.header("content-type").lower()
    if "rpc-v2-cbor" in request.header("smithy-protocol"):
        return WireProtocol.CBOR
    if request.header("x-amz-target"):
        return WireProtocol.JSON
    if "x-amz-json" in content_type:
        return WireProtocol.JSON
    if "json" in content_type:
        return WireProtocol.REST_JSON
    return WireProtocol.QUERY


def build_error_response(
    error: AwsError, protocol: WireProtocol, request_id: str, namespace: str = ""
) -> HttpResponse:
    headers = {"x-amzn-RequestId": request_id}
    if error.advice:
        headers[ADVICE_HEADER] = quote(error.advice, errors="replace")
    if protocol in (WireProtocol.QUERY, WireProtocol.EC2, WireProtocol.REST_XML):
        return HttpResponse(
            error.status,
            _error_xml(error, protocol, request_id, namespace).encode(),
            {**headers, "Content-Type": XML_CONTENT_TYPE},
        )
    code = JSON_ERROR_CODES.get(error.code, error.code)
    if protocol is WireProtocol.CBOR:
        body = b"\xa2" + b"".join(_encode_cbor_string(t) for t in ("__type", code, "message", error.message))
        return HttpResponse(
            error.status,
            body,
            {**headers, "Content-Type": "application/cbor", "smithy-protocol": "rpc-v2-cbor"},
        )
    document = {"__type": code, "message": error.message, **error.fields}
    if protocol is WireProtocol.REST_JSON:
        headers |= {"x-amzn-ErrorType": sanitize_header_value(code), "Content-Type": "application/json"}
    else:
        headers["Content-Type"] = "application/x-amz-json-1.1"
    return HttpResponse(error.status, json.dumps(document, default=str).encode(), headers)


def _error_xml(error: AwsError, protocol: WireProtocol, request_id: str, namespace: str) -> str:
    code = f"<Code>{escape_xml(error.code)}</Code><Message>{escape_xml(error.message)}</Message>"
    declaration = '<?xml version="1.0" encoding="UTF-8"?>\n'
    if protocol is WireProtocol.EC2:
        return (
            f"{declaration}<Response><Errors><Error>{code}</Error></Errors>"
            f"<RequestID>{request_id}</RequestID></Response>"
        )
    if protocol is WireProtocol.REST_XML:
        return f"{declaration}<Error>{code}<RequestId>{request_id}</RequestId></Error>"
    kind = "Sender" if error.sender else "Receiver"
    extra_fields = "".join(
        f"<{name}>{escape_xml(str(value))}</{name}>" for name, value in error.fields.items()
    )
    xmlns = f' xmlns="{escape_xml(namespace)}"' if namespace else ""
    return (
        f"{declaration}<ErrorResponse{xmlns}><Error><Type>{kind}</Type>{code}{extra_fields}</Error>"
        f"<RequestId>{request_id}</RequestId></ErrorResponse>"
    )


def escape_xml(text: str) -> str:
    """Escape text for XML.

    Characters that XML 1.0 forbids become U+FFFD. A carriage return is escaped, so that parsers keep it.
    """
    if _needs_no_escaping(text):  # fast path for almost all strings
        return text
    return INVALID_CHARACTER_PATTERN.sub("\ufffd", text).translate(_ENTITIES)


def truncate_value(value: object) -> str:
    """Return a client's value as a string that is short enough to quote in a message."""
    text = value if isinstance(value, str) else str(value)
    return text if len(text) <= MAX_QUOTED_LENGTH else f"{text[:MAX_QUOTED_LENGTH]}..."


def _encode_cbor_string(text: str) -> bytes:
    data = text.encode()[:65535]
    return b"\x79" + len(data).to_bytes(2) + data
