"""Tests of how a form binds what the browser sends."""

from datetime import UTC, datetime

import pytest
from werkzeug.datastructures import MultiDict

from aurora_lab.console.errors import ApiError, ConsoleError
from aurora_lab.console.fields import Checkbox, LocalTime, Number, Select, Text, choices
from aurora_lab.console.forms import DEFAULTS_FIELD, Form


def build(form: Form) -> Form:
    is_large = form.add(Checkbox("large", "Large"))
    form.add(Text("db.Name", "Name", "big" if is_large else "small"))
    form.add(Number("db.Range.Min", "Minimum", 1))
    form.add(Number("db.Range.Max", "Maximum", 8 if is_large else 2))
    form.add(Select("db.Disk", "Disk", choices("ssd", "nvme" if is_large else "hdd")))
    form.add(Checkbox("db.Safe", "Safe", True))
    return form


def post(changes: dict[str, str | None], *, is_refresh: bool = False) -> Form:
    shown = build(Form())
    values = {name: (bound.raw or [None])[0] for name, bound in shown.fields.items()} | changes
    posted = MultiDict({name: value for name, value in values.items() if value is not None})
    posted[DEFAULTS_FIELD] = shown.defaults_json
    return build(Form(posted, is_refresh=is_refresh))


def test_refresh_moves_untouched_fields_to_their_new_defaults_and_keeps_the_others() -> None:
    form = post({"large": "on", "db.Name": "mine", "db.Disk": "hdd"}, is_refresh=True)
    assert form.params("db") == {"Name": "mine", "Range": {"Min": 1, "Max": 8}, "Disk": "ssd", "Safe": True}


def test_submission_sends_what_was_shown_even_if_a_default_has_changed() -> None:
    assert post({"large": "on"}).params("db")["Name"] == "small"


def test_changed_params_include_a_cleared_checkbox_and_whole_structures() -> None:
    form = post({"db.Safe": None, "db.Range.Max": "4"})
    assert form.params("db", only_changed=True) == {"Range": {"Min": 1, "Max": 4}, "Safe": False}


@pytest.mark.parametrize(
    ("name", "text", "message"),
    [
        ("db.Range.Min", "", "Minimum: Enter a number"),
        ("db.Range.Min", "inf", "Minimum: Enter a number"),
        ("db.Range.Min", "1.5", "Minimum: Enter a whole number"),
        ("db.Disk", "tape", "Disk: That option is not available"),
    ],
)
def test_input_that_cannot_be_converted_is_refused_and_kept(name: str, text: str, message: str) -> None:
    form = post({name: text})
    with pytest.raises(ConsoleError, match=message):
        form.validate()
    assert form.fields[name].raw == [text]


def test_api_error_is_shown_at_the_field_that_it_names() -> None:
    form = post({})
    form.attach(ApiError("Create", "Invalid", "The parameter Name is too short."))
    assert [name for name, bound in form.fields.items() if bound.error] == ["db.Name"]


def test_local_time_is_converted_to_utc() -> None:
    form = Form(MultiDict([("time", "2026-03-01T00:30"), ("time", "+05:30")]))
    assert str(form.add(LocalTime("time", "Time", datetime.now(UTC)))) == "2026-02-28 19:00:00+00:00"


def test_preset_field_ignores_input() -> None:
    form = Form(MultiDict({"name": "mine"}))
    with form.preset():
        assert form.add(Text("name", "Name", "preset")) == "preset"
    assert form.sections == []
