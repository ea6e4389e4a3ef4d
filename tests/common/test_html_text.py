from aurora_lab.common.html_text import markup


def test_values_are_escaped_in_text_and_attributes() -> None:
    name = """<b a='1'>"&"""
    escaped = "&lt;b a=&#x27;1&#x27;&gt;&quot;&amp;"
    assert markup(t"<p title='{name}'>{name}</p>") == f"<p title='{escaped}'>{escaped}</p>"


def test_values_are_formatted_before_they_are_escaped() -> None:
    assert markup(t"{1.25:.1f} {'a'!r} {1:<<2}") == "1.2 &#x27;a&#x27; 1&lt;"


def test_safe_value_stays_markup() -> None:
    assert markup(t"<p>{'<br>':safe}</p>") == "<p><br></p>"
