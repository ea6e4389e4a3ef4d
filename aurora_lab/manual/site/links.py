"""Checks the built site: every internal link, anchor and image exists, and nothing loads from another host."""

import posixpath
import re
from collections.abc import Iterator
from html.parser import HTMLParser
from pathlib import Path
from urllib.parse import unquote, urlsplit

CSS_URL = re.compile(r"""(?:url\(|@import\s+(?!url))\s*(?:"([^"]*)"|'([^']*)'|([^)\s]*))""")
RESOURCE_ATTRIBUTES = frozenset({"src", "href", "xlink:href", "poster", "data"})


class _Document(HTMLParser):
    """The anchors and URLs of an HTML, SVG or CSS file."""

    def __init__(self, path: Path) -> None:
        super().__init__()
        self.anchors: set[str] = set()
        self.links: set[str] = set()
        """URLs that the reader may follow."""
        self.resources: set[str] = set()
        """URLs that the browser loads by itself."""
        self._in_style = path.suffix == ".css"
        text = path.read_text(encoding="utf-8")
        if self._in_style:
            self._read_css(text)
        else:
            self.feed(text)

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        attributes = {name: value or "" for name, value in attrs}
        self._in_style = tag == "style"
        is_link = tag == "a" or attributes.get("rel") in {"canonical", "prev", "next"}
        for name, value in attributes.items():
            if name == "id":
                self.anchors.add(value)
            elif name == "style":
                self._read_css(value)
            elif name == "srcset":
                self.resources.update(re.findall(r"(?:^|,)\s*([^\s,]+)", value))
            elif name in RESOURCE_ATTRIBUTES:
                (self.links if is_link else self.resources).add(value)

    def handle_data(self, data: str) -> None:
        if self._in_style:
            self._read_css(data)

    def _read_css(self, text: str) -> None:
        self.resources.update("".join(groups) for groups in CSS_URL.findall(text))


def find_link_problems(site: Path, base_path: str = "/") -> Iterator[str]:
    """Yield a message for each problem. `base_path` is the path of the site's URL, with a trailing slash."""
    files = {
        base_path + path.relative_to(site).as_posix(): path for path in site.rglob("*") if path.is_file()
    }
    documents = {
        name: _Document(path) for name, path in files.items() if path.suffix in {".html", ".svg", ".css"}
    }
    for name, document in sorted(documents.items()):
        page = name.removeprefix(base_path)
        for url in sorted(document.links | document.resources):
            parts = urlsplit(url)
            if parts.scheme or parts.netloc:
                if parts.netloc and url in document.resources:
                    yield f"{page} loads {url} from another host."
                continue
            target = posixpath.join(posixpath.dirname(name), unquote(parts.path)) if parts.path else name
            target = posixpath.normpath(target)
            if target not in files:
                target = posixpath.join(target, "index.html")
            anchor = unquote(parts.fragment)
            if target not in files:
                yield f"{page} refers to {url}, which does not exist."
            elif anchor and target in documents and anchor not in documents[target].anchors:
                yield f"{page} links to {url}, but there is no such anchor."
