"""Tests the slides and printable notes that `aurora-lab kit` writes."""

import re
from dataclasses import replace
from html import escape, unescape
from pathlib import Path

import pytest
from click.testing import CliRunner
from playwright.sync_api import expect, sync_playwright

from aurora_lab.authoring.agenda import WELCOME_MINUTES, plan_lesson
from aurora_lab.authoring.ideas import read_ideas, read_late_advice, read_wording
from aurora_lab.authoring.kit import render_slides, write_kit
from aurora_lab.authoring.notes import format_instructor_notes
from aurora_lab.authoring.outline import read_steps, strip_citations
from aurora_lab.cli.main import main
from aurora_lab.course.exercises import load_lesson
from aurora_lab.course.formats.lesson_source import SourceError
from aurora_lab.course.places import CourseError, find_places
from support.builtin_course import LEARNING_PATHS
from support.course.browser import CHROMIUM_ARGUMENTS, require_chromium
from support.course.lesson_sources import load_source
from support.course.style_rules import CITATION_PATTERN
from support.course.tea_lesson import create_tea_lesson, prose

pytestmark = pytest.mark.extended

PLACES = find_places()


def read_labels(html: str) -> list[tuple[str, str]]:
    """Return the exercise id and the rest of each label."""
    return re.findall("<small>([\\d.]+)</small>(.*?)</p>", html)


@pytest.mark.parametrize("number", PLACES.lesson_numbers())
def test_slides_ask_each_prediction_before_they_answer_it(number: str) -> None:
    lesson = load_lesson(PLACES.checks_path(number))
    slides = render_slides(load_source(number), lesson).split("<section>")
    for exercise in lesson.exercises.values():
        if prediction := exercise.prediction:
            index = next(index for index, slide in enumerate(slides) if f"<small>{exercise.id}<" in slide)
            assert re.findall(r'<li class="(\w*)"><b>(\w)', slides[index]) == [
                ("", letter) for letter in prediction.letters
            ]
            assert escape(exercise.title) in slides[index + 1]
            assert re.findall(r'"right"><b>(\w)', slides[index + 2]) == [prediction.right]


@pytest.mark.parametrize("number", PLACES.lesson_numbers())
def test_slides_explain_the_ideas_and_show_every_task(number):
    source, lesson = load_source(number), load_lesson(PLACES.checks_path(number))
    ideas, slides = read_ideas(source), render_slides(source, lesson)
    assert len(ideas) >= 2
    assert any(idea.picture for idea in ideas)
    assert all(f"<h2>{escape(idea.title)}</h2>" in slides for idea in ideas)
    tasks = [name for name, label in read_labels(slides) if "Your turn" in label]
    assert tasks == [cell.exercise for cell in source.cells if cell.role == "answer"]
    assert all(step.solution in unescape(slides) for step in read_steps(source, lesson))


@pytest.mark.parametrize("number", PLACES.lesson_numbers())
def test_slides_cite_only_facts_that_their_lesson_teaches(number):
    source = load_source(number)
    cited = {citation for idea in read_ideas(source) for citation in CITATION_PATTERN.findall(idea.text)}
    assert cited
    assert cited <= {citation for cell in source.cells for citation in CITATION_PATTERN.findall(cell.source)}
    lesson = load_lesson(PLACES.checks_path(number))
    assert not CITATION_PATTERN.search(
        re.sub("<code.*?</code>", "", render_slides(source, lesson), flags=re.DOTALL)
    )


@pytest.mark.parametrize(
    "text",
    [
        "## Title\n",
        "## After 05.77: Title\n",
        "Hello\n## Start: Title\n",
        "## Start: Title\n![a](missing.png)\n",
        "## Start: Title\n![a](missing.json)\n",
    ],
)
def test_slide_that_would_be_left_out_is_refused(tmp_path, text):
    (tmp_path / "slides").mkdir()
    (tmp_path / "slides" / "05.md").write_text(text)
    with pytest.raises(SourceError, match=r"05\.md"):
        read_ideas(replace(load_source("05"), path=tmp_path / "05_x.py"))


def test_kit_for_a_path_has_its_agenda_and_every_lesson_on_it(tmp_path):
    result = CliRunner().invoke(main, ["kit", str(tmp_path), "day", "19"])
    assert result.exit_code == 0, result.output
    names = {path.name.removesuffix("_slides.html") for path in tmp_path.glob("*_slides.html")}
    assert names == {"welcome", "closing", *LEARNING_PATHS["day"].lessons, "19"}
    assert "17:00" in (tmp_path / "welcome_slides.html").read_text(encoding="utf-8")
    assert "06.3</small>Optional" in (tmp_path / "06_slides.html").read_text(encoding="utf-8")


@pytest.mark.parametrize("lessons", [["half-day", "19"], ["0", "1", "2", "3", "19"]])
def test_afternoon_in_the_console_keeps_its_welcome_and_agenda(tmp_path, lessons):
    result = CliRunner().invoke(main, ["kit", str(tmp_path), *lessons, "--start", "13:30"])
    assert result.exit_code == 0, result.output
    welcome = (tmp_path / "welcome_slides.html").read_text(encoding="utf-8")
    assert re.findall(r"<td>Lesson (\d\d)", welcome) == ["00", "01", "02", "03", "19"]
    first, *_, last = re.findall(r"<td>(\d\d:\d\d)", welcome)
    assert (first, last) == ("13:30", "17:30")
    assert "Lunch" not in welcome
    assert "Homework" not in welcome


@pytest.mark.parametrize("number", [*LEARNING_PATHS["half-day"].lessons, "19"])
def test_half_day_has_notes_for_its_talk_and_something_to_cut_and_repeats_no_picture(number):
    source, lesson = load_source(number), load_lesson(PLACES.checks_path(number))
    ideas, notes = read_ideas(source), format_instructor_notes(source, lesson)
    pictures = [idea.picture for idea in ideas if idea.picture]
    assert len(pictures) == len(set(pictures))
    assert all(strip_citations(idea.notes) in notes and idea.notes not in idea.text for idea in ideas)
    minutes = sum(int(idea.notes.split()[0]) for idea in ideas)
    assert (10 if number in ("01", "02", "03") else 1) <= minutes <= plan_lesson(PLACES, number).talk_minutes
    core = {step.exercise.id for step in read_steps(source, lesson) if not step.is_optional}
    assert re.findall(r"\d\d\.\d+", read_late_advice(source))[0] in core


def test_notes_have_the_agendas_clock_times(tmp_path):
    write_kit(PLACES, ["00", "01"], tmp_path, LEARNING_PATHS["half-day"], 13 * 60)
    begins = 13 * 60 + WELCOME_MINUTES + plan_lesson(PLACES, "00").minutes
    notes = (tmp_path / "01_notes.html").read_text(encoding="utf-8")
    times = [60 * int(hours) + int(minutes) for hours, minutes in re.findall(r"<td>(\d\d):(\d\d)<", notes)]
    assert (times[0], times[-1]) == (begins, begins + plan_lesson(PLACES, "01").minutes)
    assert times == sorted(set(times))
    assert "<h2>Create a cluster</h2>" in (tmp_path / "cheat_sheet.html").read_text(encoding="utf-8")


@pytest.mark.parametrize(
    ("slides", "task"),
    [("", "Pour as in the notebook."), ("## Task 20.2\nPour as above.\n", "Pour as above.")],
)
def test_task_points_to_the_notebook_unless_the_slide_has_its_own_wording(tmp_path, slides, task):
    source, lesson = create_tea_lesson(tmp_path, slides)
    cells = (*source.cells[:5], prose("Pour as\nabove."), *source.cells[6:])
    assert f"<div class=task><p>{task}</p>" in render_slides(replace(source, cells=cells), lesson)


@pytest.mark.parametrize(
    ("situation", "question"),
    [("It boils. It is **hot.**", "Is `db.t4g.large` hot?"), ("", "Is `select ... from pot` hot?")],
)
def test_only_the_last_sentence_of_a_question_is_bold(tmp_path, situation, question):
    slides = render_slides(*create_tea_lesson(tmp_path, f"## Question 20.1\n{situation} {question}\n"))
    assert set(re.findall("<div class=question><p>(.*)</p>", re.sub("</?code>", "`", slides))) == {question}


def test_wording_for_an_unknown_exercise_is_refused(tmp_path):
    (tmp_path / "slides").mkdir()
    (tmp_path / "slides" / "05.md").write_text("## Task 05.77\nDo it.\n")
    with pytest.raises(SourceError, match=r"has no task 05\.77"):
        read_wording(replace(load_source("05"), path=tmp_path / "05_x.py"))


def test_kit_needs_no_network_and_its_links_work(tmp_path: Path) -> None:
    result = CliRunner().invoke(main, ["kit", str(tmp_path / "kit"), "5"])
    assert result.exit_code == 0, result.output
    pages = {path.name: path.read_text(encoding="utf-8") for path in (tmp_path / "kit").iterdir()}
    assert set(pages) == {"index.html", "cheat_sheet.html", "05_slides.html", "05_notes.html"}
    addresses = {address for page in pages.values() for address in re.findall(r'(?:href|src)="([^"]*)', page)}
    assert {address for address in addresses if not address.startswith("data:")} == set(pages) - {
        "index.html"
    }
    assert "data:image/png" in pages["05_slides.html"]


def test_markup_in_a_lesson_stays_text() -> None:
    source = load_source("05")
    front_matter = replace(source.front_matter, title="<script>", objectives=("use <script>",))
    slides = render_slides(replace(source, front_matter=front_matter), load_lesson(PLACES.checks_path("05")))
    assert "<script>" not in slides
    assert unescape(slides).count("<script>") == 2


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["05"], "Name the folder first"),
        (["day"], "Name the folder first"),
        (["kit", "77"], "no source of lesson 77"),
        (["kit", "week"], "no path week"),
        (["kit", "day", "half-day"], "only one path"),
        (["kit", "05", "--start", "13:00"], "needs an agenda"),
        (["kit", "day", "--start", "25:00"], "does not match the format"),
    ],
)
def test_wrong_arguments_are_refused_before_anything_is_written(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, arguments: list[str], message: str
) -> None:
    monkeypatch.chdir(tmp_path)
    assert message in CliRunner().invoke(main, ["kit", *arguments]).output
    assert not (tmp_path / arguments[0]).exists()


@pytest.mark.browser
@pytest.mark.slow
def test_no_slide_is_cut_off_and_keys_turn_skip_and_reveal(tmp_path: Path) -> None:
    path = require_chromium()
    write_kit(PLACES, PLACES.lesson_numbers(), tmp_path, LEARNING_PATHS["day"])
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=path, args=CHROMIUM_ARGUMENTS)
        page = browser.new_page(viewport={"width": 1280, "height": 720})
        for slides in sorted(tmp_path.glob("*_slides.html")):
            page.goto(slides.as_uri())
            assert not page.evaluate(
                "slides.filter((each) => each.scrollHeight > each.clientHeight).length"
            ), slides
            tops = (
                "slides.filter((each) => !each.querySelector('h1')).map((each) => each.children[0].offsetTop)"
            )
            assert len(set(page.evaluate(tops))) == 1, slides
        page.keyboard.press("ArrowRight")
        page.wait_for_function("scrollY === innerHeight")
        page.goto((tmp_path / "01_slides.html").as_uri())
        failover = page.locator("section:has(.aurora-lab-failover)")
        failover.evaluate("slide => slide.scrollIntoView()")
        top = page.evaluate("scrollY")
        for radio in failover.get_by_role("radio").all():
            assert (radio.is_checked(), page.evaluate("scrollY")) == (True, top)
            page.keyboard.press("PageDown")
        page.wait_for_function(f"scrollY === {top} + innerHeight")
        page.goto((tmp_path / "09_slides.html").as_uri())
        page.locator("section:has(.optional)").first.evaluate("slide => slide.scrollIntoView()")
        for key in ("s", "ArrowRight", "a"):
            page.keyboard.press(key)
        expect(page.locator("section:has(small:text-is('09.2')) details pre")).to_be_in_viewport()
        browser.close()


def test_kit_replaces_only_a_kits_pages(tmp_path):
    for _ in range(2):
        index = write_kit(PLACES, ["00"], tmp_path, None)
    index.write_text("<!doctype html>My website")
    with pytest.raises(CourseError, match=r"has index\.html, which isn't from a kit"):
        write_kit(PLACES, ["01"], tmp_path, None)
    assert index.read_text() == "<!doctype html>My website"
    assert not (tmp_path / "01_slides.html").exists()


def test_slides_follow_the_notebook_and_mark_skipped_and_optional_exercises(tmp_path):
    html = render_slides(*create_tea_lesson(tmp_path), skipped={"20.1"})
    slides = re.findall(r"<section><div>(.*?)</div></section>", html.replace("\n", ""))
    first = "<p class='label optional'><small>20.1</small>1 of 2, if there is time"
    question = "<div class=question><p>Is it hot?</p></div>"
    options = (
        '<ul class=options><li class="{}"><b>a</b> <span>yes</span></li>'
        '<li class="{}"><b>b</b> <span>no</span></li></ul>'
    )
    task = (
        "</p><h2>{}</h2><div class=task><p>{}</p></div><details><summary>For the solution, press A</summary>"
        '<pre><code class="language-{}">{}</code></pre></details>'
    )
    assert slides == [
        "<p class=label>Lesson 20</p><h1>Tea</h1><p>After this lesson, you can:</p><ul><li>brew</li><li>pour</li></ul>",
        "<h2>Leaves</h2><p>They are green.</p>",
        f"{first} · Predict</p><p>The pot is on.</p>{question}{options.format('', '')}",
        f"{first} · Your turn · 7 minutes"
        + task.format("Brew", "Create <code>tea</code>.", "python", "tea = 1"),
        f"{first} · Answer</p>{question}{options.format('right', 'wrong')}<p>It boils.</p>",
        "<h2>Heat</h2><p>It cools.</p>",
        "<p class=label><small>20.2</small>2 of 2 · Your turn · 4 minutes"
        + task.format("Pour", "Pour it.", "bash", "pour"),
        "<p class='label optional'><small>20.3</small>Optional · Your turn"
        + task.format("Bake", "Bake it.", "python", "bake()"),
        "<p class='label optional'>Optional</p><h2>Flour</h2>",
        "<h2>Cups</h2>",
        "<h2>Summary</h2><ul><li>Tea is hot.</li></ul>",
    ]


@pytest.mark.parametrize(
    ("text", "context"),
    [
        ("Earlier.\n\nThere are two:\n\n- a pot", "<p>There are two:</p><ul><li>a pot</li></ul>"),
        ("Earlier.\n\n## Brew", ""),
        ("![a pot](attachment:pot.png)", ""),
        ("(An aside.)", ""),
        ("Run this:\n```\nbrew\n```", ""),
    ],
)
def test_question_gets_the_paragraph_above_it_only_if_that_is_prose(tmp_path, text, context):
    source, lesson = create_tea_lesson(tmp_path)
    question = prose(f"{text}\n\n**Predict.** Is it hot?\n\n- **a** yes\n- **b** no")
    cells = (question, source.cells[0], *source.cells[2:])
    slides = render_slides(replace(source, cells=cells), lesson).replace("\n", "")
    assert re.findall(" · Predict</p>(.*?)<div class=question>", slides) == [context]


def test_each_page_of_a_workshop_has_its_title_and_the_index_links_to_it(tmp_path):
    index = write_kit(PLACES, ["00"], tmp_path / "new" / "kit", LEARNING_PATHS["half-day"])
    pages = {path.name: path.read_text(encoding="utf-8") for path in index.parent.iterdir()}
    lesson = f"00 · {load_source('00').front_matter.title}"
    assert {name: unescape(re.findall("<title>(.*)</title>", page)[0]) for name, page in pages.items()} == {
        "index.html": "Workshop kit",
        "welcome_slides.html": "Welcome",
        "closing_slides.html": "Closing",
        "cheat_sheet.html": "Aurora cheat sheet",
        "00_slides.html": lesson,
        "00_notes.html": f"{lesson}: notes",
    }
    assert {"index.html", *re.findall('href="(.*?)"', pages["index.html"])} == set(pages)
    assert (pages["index.html"].count("<table>"), "<td>09:00</td>" in pages["index.html"]) == (2, True)
    assert pages["closing_slides.html"].count("<section>") == 3
    welcome = pages["welcome_slides.html"]
    assert re.findall("<th[^>]*>(.*)</th>", welcome) == ["start", "what"]
    assert re.findall("<h2>(.*)</h2>", welcome) == ["Agenda", "Get ready", "How a lesson works"]
    assert welcome.count(LEARNING_PATHS["half-day"].outcome) == 1
    assert [
        name for name, page in pages.items() if re.search(r"<!-- (title|body)|/\* failover player", page)
    ] == []


def test_kit_warns_of_an_exercise_without_minutes(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    from aurora_lab.authoring import outline

    read_minutes, warnings = outline.read_minutes, []
    monkeypatch.setattr(outline, "read_minutes", lambda source: {**read_minutes(source), "00.4": None})
    write_kit(PLACES, ["00"], tmp_path, LEARNING_PATHS["half-day"], warn=warnings.append)
    assert warnings == ["The agenda has no time for 00.4. Complete the lesson's table of minutes."]
