"""Sends malformed requests to a region's HTTP port, and checks the responses.

`fuzz(host, port, seed, count)` works on any region. About half of the requests are generated from the RDS model and
mutated in one or two places. The rest are malformed at a lower level: JSON, signatures or HTTP itself. The same seed
gives the same requests.
"""

import random
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from urllib.parse import quote_plus

from botocore.model import ServiceModel
from botocore.serialize import create_serializer

from aurora_lab.emulator.controlplane.api.models import service_model
from support.api.random_values import random_value
from support.api.raw_http import (
    RESPONSE_TIMEOUT_SECONDS,
    RawRequest,
    find_response_problem,
    parse_response,
    send_raw,
)

REGION = "us-west-2"
FORM_CONTENT_TYPE = "application/x-www-form-urlencoded; charset=utf-8"

INVALID_SCALARS = (
    "", " ", "abc", "-1", "0", "1e400", "NaN", "9" * 400, "9" * 5000, str(2**31), str(2**63), "\uff19\uff19",
    "true", "null", "[]", "{}", "\x00", "a\x00b", "\x01\x1b[0m", "<a>&\"'", "]]>", "../../etc/passwd", "%s%n%d",
    "'; drop table t; --", "\u202e", "\ud7ff\ufffe", "a" * 70, "a" * 64 + "!", "-a-", "a--b", "2030-13-45T99:99:99Z",
    "arn:aws:rds:us-west-2:123456789012:cluster:none", "arn:::::", ":", "a" * 300, "é" * 64, "9999-12-31T23:59:59Z",
)  # fmt: skip


@dataclass(slots=True)
class FuzzReport:
    seed: int
    sent: int = 0
    statuses: Counter[int] = field(default_factory=Counter)
    unanswered: int = 0
    """Complete requests that got no response. Each is also listed in `problems`."""
    cut_off: int = 0
    """Incomplete requests whose connection was closed without a response."""
    problems: list[str] = field(default_factory=list)


def authorization_header(service: str = "rds", region: str = REGION) -> str:
    """Return an Authorization header for a service and Region. The region doesn't verify its signature."""
    return (
        f"AWS4-HMAC-SHA256 Credential=AURORALABDUMMYKEY/20300101/{region}/{service}/aws4_request, "
        "SignedHeaders=host;x-amz-date, Signature=" + "0" * 64
    )


def build_request(
    body: bytes = b"", *, method: str = "POST", target: str = "/", version: str = "1.1", **headers: str | None
) -> bytes:
    """Build an HTTP request. A header set to None is omitted, and `_` in a header's name stands for a hyphen."""
    all_headers: dict[str, str | None] = {
        "Host": "127.0.0.1",
        "Content-Type": FORM_CONTENT_TYPE,
        "Content-Length": str(len(body)),
        "Authorization": authorization_header(),
        "User-Agent": "fuzz",
    }
    all_headers |= {name.replace("_", "-"): value for name, value in headers.items()}
    lines = [f"{method} {target} HTTP/{version}"]
    lines += [f"{name}: {value}" for name, value in all_headers.items() if value is not None]
    return "\r\n".join([*lines, "", ""]).encode("latin-1", "replace") + body


def encode_form(fields: Iterable[tuple[str, str]]) -> bytes:
    return "&".join(
        f"{quote_plus(k, errors='surrogatepass')}={quote_plus(v, errors='surrogatepass')}" for k, v in fields
    ).encode()


def _random_fields(model: ServiceModel, name: str, rng: random.Random) -> list[tuple[str, str]]:
    operation = model.operation_model(name)
    shape = operation.input_shape
    params = random_value(shape, rng) if shape else {}
    if shape and rng.random() < 0.7:  # with few parameters, the mutated one decides the outcome
        selected = set(shape.required_members) | set(rng.sample(list(params), min(2, len(params))))
        params = {key: value for key, value in params.items() if key in selected}
    body = create_serializer("query", include_validation=False).serialize_to_request(params, operation)[
        "body"
    ]
    return [(key, str(value)) for key, value in body.items()]


def _random_index(fields: list[tuple[str, str]], rng: random.Random) -> int:
    return rng.randrange(2, len(fields)) if len(fields) > 2 else 0


def _drop_field(fields: list[tuple[str, str]], rng: random.Random) -> None:
    del fields[_random_index(fields, rng)]


def _set_invalid_value(fields: list[tuple[str, str]], rng: random.Random) -> None:
    index = _random_index(fields, rng)
    fields[index] = (fields[index][0], rng.choice(INVALID_SCALARS))


def _set_huge_value(fields: list[tuple[str, str]], rng: random.Random) -> None:
    index = _random_index(fields, rng)
    fields[index] = (
        fields[index][0],
        rng.choice("a-9é") * rng.choice([2_000, 5_000, 20_000, 200_000, 1_100_000]),
    )


def _duplicate_field(fields: list[tuple[str, str]], rng: random.Random) -> None:
    name, value = fields[_random_index(fields, rng)]
    fields.insert(rng.randrange(len(fields)), (name, rng.choice([value, "other"])))


def _nest_field(fields: list[tuple[str, str]], rng: random.Random) -> None:
    index = _random_index(fields, rng)
    name, value = fields[index]
    suffix = rng.choice([".a", ".1", ".member.1", ".", ".entry.1.key"]) * rng.choice([1, 3, 50, 5000])
    fields[index] = (name + suffix, value)


def _add_bad_list_index(fields: list[tuple[str, str]], rng: random.Random) -> None:
    name = rng.choice(
        ["Tags", "Filters", "VpcSecurityGroupIds", "Parameters", fields[_random_index(fields, rng)][0]]
    )
    position = rng.choice(["0", "-1", "999999999", "9" * 30, "x", "01", "1.5", "", "\u0661", "1e3"])
    item = rng.choice(["member", "Tag", "Filter", "", "Item"])
    fields.append((f"{name}.{item}.{position}{rng.choice(['', '.Key', '.Name', '.Values.Value.1'])}", "x"))


def _add_many_tags(fields: list[tuple[str, str]], rng: random.Random) -> None:
    fields += [(f"Tags.member.{n}.Key", "k") for n in range(1, rng.choice([60, 60, 60, 3000, 12_000]))]


def _flatten_structure(fields: list[tuple[str, str]], rng: random.Random) -> None:
    index = _random_index(fields, rng)
    fields[index] = (fields[index][0].split(".")[0], rng.choice(["x", "", "1"]))


def _add_unknown_field(fields: list[tuple[str, str]], rng: random.Random) -> None:
    fields.append((rng.choice(["Nothing", "", ".", "..", "Action.1", "a" * 5000, "\x00"]), "x"))


def _set_bad_pagination(fields: list[tuple[str, str]], rng: random.Random) -> None:
    fields[:] = [f for f in fields if f[0] not in ("Marker", "MaxRecords")]
    fields.append(("MaxRecords", rng.choice(["0", "19", "20", "101", "-5", "many", "", "2147483648"])))
    fields.append(("Marker", rng.choice(["", "x", "AAAA", "====", "é", "A" * 341, "MDoxOg=="])))


def _set_bad_action(fields: list[tuple[str, str]], rng: random.Random) -> None:
    fields[0] = (
        "Action",
        rng.choice(["", "Describe", "__init__", "describe_db_clusters", "é", "A" * 9000, "a\nb"]),
    )


def _set_bad_version(fields: list[tuple[str, str]], rng: random.Random) -> None:
    fields[1] = rng.choice(
        [("Version", ""), ("Version", "2014-09-01"), ("Version", "\x00"), ("NoVersion", "x")]
    )


def _truncate_fields(fields: list[tuple[str, str]], rng: random.Random) -> None:
    del fields[rng.randrange(len(fields)) :]


MUTATIONS: Sequence[Callable[[list[tuple[str, str]], random.Random], None]] = (
    _drop_field, _drop_field, _set_invalid_value, _set_invalid_value, _set_invalid_value, _set_invalid_value,
    _set_huge_value, _duplicate_field, _nest_field, _add_bad_list_index, _add_bad_list_index, _add_many_tags,
    _flatten_structure, _add_unknown_field, _set_bad_pagination, _set_bad_action, _set_bad_version, _truncate_fields,
)  # fmt: skip


def mutated_rds_request(rng: random.Random, operations: Sequence[str] | None = None) -> RawRequest:
    """Return a request for an RDS operation, mutated in one or two places."""
    model = service_model("rds")
    name = rng.choice(operations or model.operation_names)
    fields = _random_fields(model, name, rng)
    mutations = rng.sample(MUTATIONS, rng.choice([1, 1, 2]))
    for mutate in mutations:
        if len(fields) >= 2:
            mutate(fields, rng)
    description = f"{name}: {', '.join(mutate.__name__.strip('_') for mutate in mutations)}"
    if rng.random() < 0.1:
        query = encode_form(fields).decode()
        if len(query) < 100_000:
            return RawRequest(description + " (GET)", build_request(method="GET", target="/?" + query))
    return RawRequest(description, build_request(encode_form(fields)))


def _broken_encoding(rng: random.Random) -> RawRequest:
    start = b"Action=DescribeDBClusters&Version=2014-10-31&DBClusterIdentifier="
    tail = rng.choice(
        [b"%ff%fe", b"\xff\xfe", b"%", b"%zz", b"%C3", b"%ED%A0%80", b"&&&==&=", b"%00", b"+%2B+"]
    )
    content_type = rng.choice(
        [FORM_CONTENT_TYPE, "application/x-www-form-urlencoded; charset=utf-16", "text/plain", "", "x\x80y"]
    )
    return RawRequest("encoding", build_request(start + tail, Content_Type=content_type))


def _broken_json(rng: random.Random) -> RawRequest:
    body = rng.choice([
        b"", b"{", b"null", b"[]", b"1", b'"x"', b"{}" * 3, b"[" * 100_000, b'{"a":' * 20_000, b"\xff", b"NaN",
        b'{"ServiceNamespace": "\\ud800"}', b'{"ServiceNamespace": ["rds"]}', b'{"MaxResults": 1e999}',
        b'{"MaxResults": ' + b"9" * 6000 + b"}", b'{"ServiceNamespace": null}', b'{"ServiceNamespace": {"a": 1}}',
    ])  # fmt: skip
    target = rng.choice([
        "AnyScaleFrontendService.DescribeScalableTargets", "AnyScaleFrontendService.", ".", "X.Y", "a" * 3000,
        "AnyScaleFrontendService.RegisterScalableTarget", "AnyScaleFrontendService.PutScalingPolicy",
    ])  # fmt: skip
    service = rng.choice(
        ["application-autoscaling", "application-autoscaling", "rds", "dynamodb", "nothing", "dsql"]
    )
    return RawRequest(
        "json",
        build_request(
            body,
            target="/cluster" if service == "dsql" else "/",
            Content_Type="application/x-amz-json-1.1",
            X_Amz_Target=target,
            Authorization=authorization_header(service),
        ),
    )


def _broken_signature(rng: random.Random) -> RawRequest:
    good = authorization_header()
    header = rng.choice([
        None, "", " ", "Basic eDp5", "AWS4-HMAC-SHA256", "AWS4-HMAC-SHA256 Credential=", good[: rng.randrange(120)],
        good.replace("/", "", 1), good.replace("rds", "../rds"), good.replace("rds", ""), good.replace(REGION, "mars"),
        good.replace("aws4_request", "x"), good.replace(",", ""), "AWS key:signature", good * 50, "Bearer \xff",
    ])  # fmt: skip
    target = rng.choice(
        ["/", "/", "/?X-Amz-Credential=a/b/c", "/?X-Amz-Credential=%ff", "/?X-Amz-Algorithm=x"]
    )
    return RawRequest(
        "signature",
        build_request(b"Action=DescribeDBClusters&Version=2014-10-31", Authorization=header, target=target),
    )


def _broken_request_line(rng: random.Random) -> RawRequest:
    line = rng.choice([
        b"GET / HTTP/1.1", b"GET  / HTTP/1.1", b"GET /", b"GET", b"\x00", b"get / HTTP/1.1", b"PUT / HTTP/9.9",
        b"GET http://[ HTTP/1.1", b"GET //evil HTTP/1.1", b"GET /%zz%ff HTTP/1.1", b"OPTIONS * HTTP/1.1",
        b"GET /" + b"a" * 20_000 + b" HTTP/1.1", b"DELETE /cluster/x HTTP/1.1", b"TRACE / HTTP/1.1",
        b"GET http://h/?a HTTP/1.1", b"GET / HTTP/1.1 x", b"PATCH / HTTP/1.0", b"GET /\xff\xfe HTTP/1.1",
    ])  # fmt: skip
    headers = (
        b"Host: x\r\nAuthorization: " + authorization_header(rng.choice(["rds", "dsql", "none"])).encode()
    )
    return RawRequest("request line", line + b"\r\n" + headers + b"\r\n\r\n")


def _broken_header(rng: random.Random) -> RawRequest:
    bad = rng.choice([
        b"NoColon", b": empty", b"Na me: x", b"X: a\x00b", b" folded: x", b"Content-Length: 5", b"Content-Length: x",
        b"Content-Length: -1", b"Content-Length: " + b"9" * 5000, b"Transfer-Encoding: gzip", b"X-Y: z\rQ: w",
        b"Transfer-Encoding: x, chunked", b"X: " + b"y" * 300_000, b"X: \xff\xfe", b"Host: a\r\nHost: b",
        b"Expect: 200-maybe", b"Content-Encoding: gzip",
        b"Connection: \x7f", b"X" * 5000 + b": y", b"Content-Type: multipart/form-data; boundary=",
    ])  # fmt: skip
    body = b"Action=DescribeDBClusters&Version=2014-10-31"
    head, _, _ = build_request(body).partition(b"\r\n\r\n")
    return RawRequest("header", head + b"\r\n" + bad + b"\r\n\r\n" + body, is_complete=False)


def _wrong_length(rng: random.Random) -> RawRequest:
    body = b"Action=DescribeDBClusters&Version=2014-10-31"
    length = rng.choice([len(body) + 1, len(body) + 10_000, 10**9, 10**12, len(body) - 1, 3, 0])
    return RawRequest("content length", build_request(body, Content_Length=str(length)), is_complete=False)


def _truncated(rng: random.Random) -> RawRequest:
    data = build_request(b"Action=DescribeDBClusters&Version=2014-10-31&X=" + b"y" * 2000)
    return RawRequest("truncated", data[: rng.randrange(1, len(data))], is_complete=False)


def _broken_chunks(rng: random.Random) -> RawRequest:
    good = b"2c\r\nAction=DescribeDBClusters&Version=2014-10-31\r\n0\r\n\r\n"
    body = rng.choice([
        good, b"zz\r\n", b"-1\r\n\r\n", b"ffffffffffffffff\r\n", good[:20], b"2c;x=" + b"y" * 70_000 + b"\r\n",
        b"2c\n" + good[4:], b"1\r\nAA\r\n0\r\n\r\n", b"0\r\nTrailer: x\r\n\r\n", b"",
    ])  # fmt: skip
    return RawRequest(
        "chunks",
        build_request(Content_Length=None, Transfer_Encoding="chunked") + body,
        is_complete=body is good,
    )


def _random_bytes(rng: random.Random) -> RawRequest:
    data = rng.randbytes(rng.choice([1, 20, 500, 5000]))
    if rng.random() < 0.5:
        data += b"\r\n\r\n"
    return RawRequest("random bytes", data, is_complete=False)


def _flipped_bytes(rng: random.Random) -> RawRequest:
    data = bytearray(build_request(b"Action=DescribeDBClusters&Version=2014-10-31&MaxRecords=20"))
    for _ in range(rng.randint(1, 6)):
        data[rng.randrange(len(data))] = rng.randrange(256)
    return RawRequest("flipped bytes", bytes(data), is_complete=False)


def _head_request(rng: random.Random) -> RawRequest:
    return RawRequest(
        "HEAD", build_request(method="HEAD", target=rng.choice(["/", "/x", "/?Action=a"])), is_head=True
    )


def _cross_origin_request(rng: random.Random) -> RawRequest:
    return RawRequest(
        "web page",
        build_request(
            b"Action=DescribeDBClusters&Version=2014-10-31", Origin=rng.choice(["null", "http://x"])
        ),
    )


LOW_LEVEL_GENERATORS = (
    _broken_encoding, _broken_json, _broken_signature, _broken_request_line, _broken_header, _wrong_length, _truncated,
    _broken_chunks, _random_bytes, _flipped_bytes, _head_request, _cross_origin_request,
)  # fmt: skip


def generate_requests(seed: int, count: int, operations: Sequence[str] | None = None) -> Iterator[RawRequest]:
    """Yield the requests for a seed. `operations` restricts those that are generated from the model."""
    rng = random.Random(seed)
    for _ in range(count):
        yield (
            mutated_rds_request(rng, operations)
            if rng.random() < 0.6
            else rng.choice(LOW_LEVEL_GENERATORS)(rng)
        )


def fuzz(host: str, port: int, seed: int, count: int, operations: Sequence[str] | None = None) -> FuzzReport:
    """Send the requests for a seed one at a time, and check every response."""
    report = FuzzReport(seed)
    for number, request in enumerate(generate_requests(seed, count, operations)):
        try:
            data = send_raw(host, port, request)
            problem = find_response_problem(request, data)
            if data and problem is None:
                report.statuses[parse_response(data)[0]] += 1
            report.unanswered += not data and request.is_complete
            report.cut_off += not data and not request.is_complete
        except TimeoutError:
            problem = f"no answer within {RESPONSE_TIMEOUT_SECONDS:g} s"
        except OSError as error:
            problem = f"cannot be reached: {error}"
        report.sent += 1
        if problem:
            report.problems.append(
                f"request {number} of seed {seed} ({request.description}): {problem}\n  {request.data[:400]!r}"
            )
    return report
