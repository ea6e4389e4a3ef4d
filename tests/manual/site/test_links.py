"""Tests the check of the built site's links and resources."""

from pathlib import Path

import pytest

from aurora_lab.manual.site.links import find_link_problems

pytestmark = pytest.mark.extended


def check(site: Path, html: str, css: str = "") -> list[str]:
    (site / "lessons").mkdir()
    (site / "index.html").write_text('<h1 id="top">Home</h1>')
    (site / "site.css").write_text(css)
    (site / "lessons/tea.html").write_text(html)
    return list(find_link_problems(site, "/course/"))


def test_valid_links_and_links_to_other_hosts_pass(tmp_path: Path) -> None:
    targets = ("../index.html#top", "..", "/course/", "#é", "#%C3%A9", "tea.html?q=1", "https://example.org/")
    html = "".join(f'<a id="é" href="{target}"></a>' for target in targets)
    html += '<link rel="canonical" href="https://example.org/"><link rel="stylesheet" href="../site.css">'
    html += '<link rel="prev" href="https://example.org/0"><link rel="next" href="https://example.org/2">'
    assert check(tmp_path, html, """a { mask: url('data:image/svg+xml,<path d="M(1)"/>') }""") == []


@pytest.mark.parametrize(
    ("html", "css", "message"),
    [
        ('<a href="cake.html">', "", "lessons/tea.html refers to cake.html, which does not exist."),
        ('<a href="/index.html">', "", "does not exist"),
        ('<img src="pot.png">', "", "does not exist"),
        ('<video poster="pot.png" controls>', "", "refers to pot.png,"),
        ('<object data="pot.svg">', "", "refers to pot.svg,"),
        ('<use xlink:href="#pot">', "", "no such anchor"),
        ('<p style="background: url(pot.png)">url(text.png)</p>', "", "refers to pot.png,"),
        ('<a href="../index.html#bottom">', "", "no such anchor"),
        ('<script src="//example.org/a.js"></script>', "", "from another host"),
        ('<link rel="preconnect" href="https://example.org">', "", "from another host"),
        ('<img srcset="https://example.org/a.png 2x">', "", "from another host"),
        ('<style>@import "https://example.org/a.css";</style>', "", "from another host"),
        ("", "a { src: url(https://example.org/a.woff) }", "site.css loads https://example.org/a.woff"),
    ],
)
def test_problem_is_reported(tmp_path: Path, html: str, css: str, message: str) -> None:
    (problem,) = check(tmp_path, html, css)
    assert message in problem
