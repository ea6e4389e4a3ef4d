"""Runs the console's actions on an `Account` without rendering them, and describes forms and pages as text."""

from collections.abc import Iterator
from typing import Any
from urllib.parse import parse_qsl

import pytest
from flask import Flask, g
from werkzeug.datastructures import MultiDict

from aurora_lab.console.actions.base import Outcome, Submit, Target
from aurora_lab.console.actions.registry import ACTIONS
from aurora_lab.console.aws import Aws, Connection
from aurora_lab.console.code import render_code
from aurora_lab.console.context import CONNECTION_KEY, FIND_REGION_KEY
from aurora_lab.console.errors import ApiError
from aurora_lab.console.fields import Checkbox
from aurora_lab.console.forms import DEFAULTS_FIELD, BoundField, Form, Note
from support.console.account import Account
from support.console_client import ConsoleClient, region_info, text_of
from support.fakes.aws import aws_error

REGION = "us-west-2"
MAX_LISTED_OPTIONS = 20
"""The list of Regions is longer, and changes with botocore."""
Values = dict[str, Any]
"""By a field's label: its text, its option's value, a list of those, or whether it is checked."""


class CannedConsole(ConsoleClient):
    """An `action` includes its query string, as in `modify?cluster=shop`."""

    def __init__(self, app: Flask) -> None:
        super().__init__(app)
        self._app = app
        self.account = Account()
        connection = app.extensions[CONNECTION_KEY] = Connection(region_info(0))
        connection.client = lambda region, service: self.account.client(service, region)
        app.config[FIND_REGION_KEY] = lambda: connection.info
        self.aws = Aws(connection, REGION)

    def form(self, action: str, values: Values | None = None) -> Form:
        """Return the form as it is shown after the values have been entered."""
        form, _ = self._build(action, MultiDict(), is_refresh=True)
        posted = _form_data(form)
        for label, value in (values or {}).items():
            if label not in _by_label(form):
                form, _ = self._build(action, posted, is_refresh=True)
                posted = _form_data(form)
            field = _by_label(form)[label].field
            if isinstance(field, Checkbox):
                posted.setlist(field.name, ["on"] if value else [])
            else:
                posted.setlist(field.name, value if isinstance(value, list) else [str(value)])
        return self._build(action, posted, is_refresh=True)[0] if values else form

    def submit(self, action: str, values: Values | None = None) -> Outcome:
        return self._submit(action, self.form(action, values))

    def _submit(self, action: str, shown: Form) -> Outcome:
        form, submit = self._build(action, _form_data(shown), is_refresh=False)
        form.validate()
        with self._app.test_request_context():
            g.region = REGION
            return submit()

    def transcript(self, action: str, values: Values | None = None) -> str:
        """Submit a form. Return its outline, the banner, the next page and the AWS CLI code."""
        form = self.form(action, values)
        outcome = self._submit(action, form)
        credentials = f" and shows {', '.join(outcome.credentials)}" if outcome.credentials else ""
        code = render_code(self.aws.steps, REGION).cli.replace(" \\\n   ", "")
        return (
            f"{_outline(form)}\n--- {outcome.message}\nContinues at {outcome.next_url}{credentials}\n{code}"
        )

    def rollback(self, action: str, values: Values | None, refused: str) -> str:
        """Submit a form while the API refuses one operation. Return the calls that were made after that."""
        changes = self.account.changes
        self.account.answers[refused] = lambda **_: changes.clear() or aws_error("Refused")
        with pytest.raises(ApiError, match="Refused"):
            self.submit(action, values)
        return "\n".join(f"{name} {params}" for name, params in changes)

    def panels(self, url: str) -> str:
        """Return the panels of a page, with a line for each fact and row, and the targets of the links."""
        page = self.get(url)
        assert page.status == 200, page.error
        for link in page.soup.select("a[href]"):
            link.replace_with(f"[{text_of(link)}]({link['href']})")
        for header in page.soup.select("th.optional"):
            header.append(" (optional)")
        for badge in page.soup.select(".badge"):
            badge.replace_with(f"<{text_of(badge)}>")
        for code in page.soup.select(".copyable code"):
            code.replace_with(f"`{code.get_text()}`")
        lines = [text_of(item) for item in page.soup.select(".page-head:not(#details *), #part .notice")]
        for panel in page.soup.select(".panel[id^=panel-]"):
            lines.append(f"# {panel['id']}: {text_of(panel.select_one('.panel-head'))}")
            for row in panel.select(".facts > div, tr, .empty, .panel-note"):
                lines.append(" | ".join(map(text_of, row.select("dt, dd, th, td") or [row])))
        return "\n".join(lines)

    def _build(self, action: str, posted: MultiDict[str, str], *, is_refresh: bool) -> tuple[Form, Submit]:
        name, _, query = action.partition("?")
        form = Form(posted, is_refresh=is_refresh)
        return form, ACTIONS[name](form, self.aws, Target(self.aws, dict(parse_qsl(query))))


def _outline(form: Form) -> str:
    """Return what a form shows. Of the help texts, it only says which fields have one."""
    style = " (destructive)" if form.is_destructive else ""
    return "\n".join([f"{form.title} [{form.submit_label}]{style} {form.description}", *_sections(form)])


def _sections(form: Form) -> Iterator[str]:
    for section in filter(lambda section: section.items, form.sections):
        yield (
            f"# {section.title}" + " (folded)" * section.is_folded + " (two columns)" * (section.columns == 2)
        )
        for item in section.items:
            if isinstance(item, BoundField):
                yield _describe_field(item)
            elif isinstance(item, Note):
                yield f"{'Warning' if item.is_warning else 'Note'}: {item.text}"
            else:
                yield from (
                    " | ".join(map(str, row)) for row in (item.columns, *item.rows, item.total) if row
                )


def _describe_field(bound: BoundField) -> str:
    field = bound.field
    labels = [option.label for option in getattr(field, "choices", ())]
    options = f" of {{{', '.join(labels)}}}" if 0 < len(labels) <= MAX_LISTED_OPTIONS else ""
    return f"{field.label}: {field.describe(bound.raw)}{options}" + " (help)" * bool(field.help)


def _by_label(form: Form) -> dict[str, BoundField]:
    return {bound.field.label: bound for bound in form.fields.values()}


def _form_data(form: Form) -> MultiDict[str, str]:
    fields = [(name, text) for name, bound in form.fields.items() for text in bound.raw]
    return MultiDict([*fields, (DEFAULTS_FIELD, form.defaults_json)])
