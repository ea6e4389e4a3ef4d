"""How the Data API returns arrays and JSON records, and which results it can't return."""

import pytest
from psycopg.postgres import types

from aurora_lab.emulator.controlplane.api.errors import AwsError
from aurora_lab.emulator.controlplane.data_api.column_types import TYPES_BY_OID, build_custom_type
from aurora_lab.emulator.controlplane.data_api.records import FieldConverter, format_records_as_json


def convert_array(element: str, text: bytes) -> object:
    return FieldConverter({}).convert_rows([TYPES_BY_OID[types[element].array_oid]], [[text]])[0][0]


@pytest.mark.parametrize(
    ("element", "text", "expected"),
    [
        *((name, b"{1,NULL}", {"longValues": [1, None]}) for name in ("int2", "int4", "int8", "oid")),
        *((name, b"{1.5}", {"doubleValues": [1.5]}) for name in ("float4", "float8")),
        ("bool", b"{t,f}", {"booleanValues": [True, False]}),
        ("bit", b"{1,0}", {"booleanValues": [True, False]}),
        ("numeric", b"{1.50}", {"stringValues": ["1.50"]}),
        ("time", b"{12:00:00.5}", {"stringValues": ["12:00:00.500"]}),
    ],
)
def test_array_has_the_member_of_its_element_type(element, text, expected):
    assert convert_array(element, text) == {"arrayValue": expected}


def test_unsupported_type_is_refused_only_if_there_are_rows():
    columns = [build_custom_type("point", "b")]
    assert FieldConverter({}).convert_rows(columns, []) == []
    with pytest.raises(AwsError, match=r"^UnsupportedResultException: .* data type POINT\.$"):
        FieldConverter({}).convert_rows(columns, [[b"(1,2)"]])
    with pytest.raises(AwsError, match=r"^UnsupportedResultException: .* data type BIT\[\]\.$"):
        convert_array("bit", b"{10}")


def test_json_records_have_plain_values():
    row = [{"isNull": True}, {"arrayValue": {"longValues": [1]}}, {"blobValue": b"hi"}, {"stringValue": "é"}]
    assert format_records_as_json(list("abcd"), [row]) == '[{"a":null,"b":[1],"c":"aGk=","d":"é"}]'
    with pytest.raises(AwsError, match=r"^UnsupportedResultException: .* duplicate column"):
        format_records_as_json(list("abca"), [row])


def test_json_records_may_have_ten_megabytes():
    text = "x" * (10 * 2**20 - len('[{"a":""}]'))
    assert len(format_records_as_json(["a"], [[{"stringValue": text}]])) == 10 * 2**20
    with pytest.raises(AwsError, match="size limit 10 MB"):
        format_records_as_json(["ab"], [[{"stringValue": text}]])
