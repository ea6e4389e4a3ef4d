"""Tests how cards are rendered as HTML and as text."""

from aurora_lab.course.display import cards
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


def test_rerun_button_is_only_in_the_html_and_its_label_stays_text():
    plain = Card(Status.INFO, "Not run")
    card = Card(Status.INFO, "Not run", rerun_button='Go "back" <b>')
    assert '<div class="aurora-lab-rerun" title="Go &quot;back&quot; &lt;b&gt;"></div>' in card._repr_html_()
    assert "aurora-lab-rerun" not in plain._repr_html_()
    assert repr(card) == repr(plain)


def test_each_variant_of_a_card_as_text_and_html(assert_expected) -> None:
    rows = (("Seen", "`a`"), ("Out of order?", "Run:\none\ntwo"), ("", "a-long-command " * 9))
    passed = Card(Status.PASS, "05.1 One: passed", rows, (("", "More"), ("Why", "Because.")), passed=True)
    variants = [
        passed,
        cards.notice("Only a paragraph.", Status.FAIL),
        cards.with_checkpoint_notice(passed),
        cards.with_replay_notice(passed, "05.1"),
        cards.with_outside_work_notice(passed, "the cluster `shop`", is_needed=False),
        cards.with_outside_work_notice(passed, "the cluster `shop`", is_needed=True),
        cards.build_unchecked_card("05.1", "One"),
    ]
    assert [card.passed for card in variants] == [True, False, False, False, True, False, False]
    html = [card._repr_html_().replace("><", ">\n<") for card in variants[:2]]
    assert_expected("\n".join([*map(repr, variants), *html]))
