"""MkDocs hooks that add the lessons, the changelog and the navigation, and check the result."""

import json
import logging
from pathlib import Path
from urllib.parse import urlsplit

from mkdocs.config.defaults import MkDocsConfig
from mkdocs.structure.files import File, Files
from mkdocs.structure.pages import Page

from aurora_lab.authoring.animation import RECORDING_FILE
from aurora_lab.course.facts import load_facts
from aurora_lab.course.views.failover_player import PLAYER_CSS_FILE, render_player
from aurora_lab.manual.site.facts import insert_fact_table
from aurora_lab.manual.site.lessons import FACTS_PAGE, build_lesson_files, link_exercises
from aurora_lab.manual.site.links import find_link_problems
from aurora_lab.manual.site.markdown import to_python_markdown
from aurora_lab.manual.site.navigation import build_navigation, search_boost

LESSONS = Path(__file__).resolve().parents[1] / "lessons"
CHANGELOG = LESSONS.with_name("CHANGELOG.md")
CHANGELOG_PAGE = "changelog.md"
RECORDING = LESSONS.with_name("solutions") / RECORDING_FILE
PLAYER_MARKER = "<!-- failover -->"

# docs/index.md is also read on GitHub, where these targets don't exist.
FRONT_PAGE_INSERT = f"""\
[Get started](learners/getting-started.md){{ .md-button .md-button--primary }}
[Read the lessons](lessons/index.md){{ .md-button }}

Step through a failover, as the lab recorded it:

{PLAYER_MARKER}"""

log = logging.getLogger("mkdocs.hooks")  # a warning fails the strict build


def on_files(files: Files, config: MkDocsConfig) -> Files:
    for path, content in build_lesson_files(LESSONS, load_facts().rows.keys()).items():
        files.append(File.generated(config, path, content=content))
    changelog = CHANGELOG.read_text(encoding="utf-8").replace("](docs/", "](")
    files.append(File.generated(config, CHANGELOG_PAGE, content=changelog))
    config.nav = build_navigation(file.src_uri for file in files.documentation_pages())
    return files


def on_page_markdown(markdown: str, page: Page, **_: object) -> str:
    if page.file.src_uri == "index.md":
        title, first_paragraph, *rest = markdown.split("\n\n")
        markdown = "\n\n".join([title, first_paragraph, FRONT_PAGE_INSERT, *rest])
        page.title = "Home"
        page.meta["hide"] = ["navigation", "toc"]
    if page.file.src_uri == FACTS_PAGE:
        markdown = insert_fact_table(markdown)
    # In the repository, the changelog is one folder above docs/.
    markdown = markdown.replace(f"../{CHANGELOG.name}", CHANGELOG_PAGE)
    page.meta["search"] = {"boost": search_boost(page.file.src_uri)}
    return to_python_markdown(link_exercises(markdown))


def on_page_content(html: str, page: Page, **_: object) -> str:
    if page.file.src_uri != "index.md":
        return html
    player = render_player(json.loads(RECORDING.read_text(encoding="utf-8")))
    return html.replace(
        PLAYER_MARKER, f"<style>{PLAYER_CSS_FILE.read_text(encoding='utf-8')}</style>{player}"
    )


def on_post_build(config: MkDocsConfig) -> None:
    for problem in find_link_problems(Path(config.site_dir), urlsplit(config.site_url or "/").path):
        log.warning(problem)
