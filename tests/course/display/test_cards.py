"""Tests how cards are rendered as HTML and as text."""

from __future__ import annotations

from aurora_lab.course.display.cards import Card, Status


def test_card_escapes_html_and_has_plain_text_form() -> None:
    card = Card(Status.FAIL, "Title", (("Seen", "`<b>` & more"), ("Hint 1 of 3", "do:\n<i>this</i>")))
    html = card._repr_mimebundle_()["text/html"]
    assert "<code>&lt;b&gt;</code> &amp; more" in html
    assert "<pre" in html
    assert "&lt;i&gt;this" in html
    assert "<script" not in html
    assert "  Seen:       `<b>` & more" in repr(card)


def test_card_html_disables_mathjax() -> None:
    card = Card(Status.FAIL, "Title", (("Seen", "$0.225 instead of $0.10"),))
    assert 'class="mathjax_ignore tex2jax_ignore"' in card._repr_html_()
