import pytest

from aurora_lab.common.json_text import parse_json_object


def test_object_is_parsed_from_text_or_bytes() -> None:
    assert parse_json_object('{"a": 1}') == parse_json_object(b'{"a": 1}') == {"a": 1}


@pytest.mark.parametrize("text", ["", "{", "[1]", "null", b"\xff", pytest.param("[" * 100_000, id="deep")])
def test_anything_else_is_an_empty_object(text: str | bytes) -> None:
    assert parse_json_object(text) == {}
