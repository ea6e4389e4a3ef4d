"""Plays a workshop in Chromium: a teacher and three learners.

By default, the test starts a hub on this machine, under a path prefix, and kills it halfway. That needs root.
To play against a hub that nobody has signed in to yet, set:

    WORKSHOP_TEST_URL               its address
    WORKSHOP_TEST_PASSWORD          the class's password
    WORKSHOP_TEST_TEACHER_PASSWORD  the teacher's
    WORKSHOP_TEST_RESTART           a shell command that kills it, and starts it again
"""

import csv
import hashlib
import json
import os
import re
import ssl
import subprocess
import sys
import urllib.request
from contextlib import ExitStack, suppress
from types import SimpleNamespace
from urllib.error import HTTPError, URLError
from urllib.parse import urlsplit
from zipfile import ZipFile

import pytest
from playwright.sync_api import expect, sync_playwright

from support.console.accessibility import find_violations
from support.course.browser import (
    CHROMIUM_ARGUMENTS,
    LOOPBACK_ONLY,
    RELOAD_IF_A_SCRIPT_IS_DROPPED,
    expect_output,
    find_code_cell,
    require_chromium,
    run_cell,
)
from support.course.jupyterhub import ANY_CERTIFICATE, run_hub, workshop_folder
from support.waiting import eventually

TIMEOUT_SECONDS = 300
NOTEBOOK = "00_start_here.ipynb"
ANNA = "anna@example.org"
RIGHT_ANSWER = 'version = response["DBEngineVersions"][0]["EngineVersion"]'

pytestmark = [] if os.environ.get("WORKSHOP_TEST_URL") else [pytest.mark.root]


@pytest.fixture
def hub():
    if url := os.environ.get("WORKSHOP_TEST_URL"):
        command = os.environ["WORKSHOP_TEST_RESTART"]
        yield SimpleNamespace(
            url=url.rstrip("/"),
            password=os.environ["WORKSHOP_TEST_PASSWORD"],
            teacher_password=os.environ["WORKSHOP_TEST_TEACHER_PASSWORD"],
            restart=lambda: subprocess.run(command, shell=True, check=True),
        )
        return
    with workshop_folder() as folder, ExitStack() as running:
        first = running.enter_context(run_hub(folder, prefix="/school"))
        url = first.url

        def restart():
            first.process.kill()
            first.process.wait()
            running.enter_context(run_hub(folder, ports=first.ports, prefix="/school"))

        password, teachers = ((folder / name).read_text() for name in ("password", "teacher-password"))
        yield SimpleNamespace(url=url, password=password, teacher_password=teachers, restart=restart)


@pytest.fixture
def open_browser(hub):
    """Return a function that opens the hub's address in a browser without cookies."""
    with sync_playwright() as playwright:
        reach_hub = f"--host-resolver-rules={LOOPBACK_ONLY}, EXCLUDE {urlsplit(hub.url).hostname}"
        arguments = [*CHROMIUM_ARGUMENTS, reach_hub]  # The last of the two rules applies.
        browser = playwright.chromium.launch(executable_path=require_chromium(), args=arguments)
        expect.set_options(timeout=TIMEOUT_SECONDS * 1000)

        def open_page():
            context = browser.new_context(viewport={"width": 1400, "height": 1600}, ignore_https_errors=True)
            context.add_init_script(RELOAD_IF_A_SCRIPT_IS_DROPPED)
            context.set_default_timeout(TIMEOUT_SECONDS * 1000)
            page = context.new_page()
            page.failures = []
            page.on("requestfailed", lambda request: page.failures.append(request.failure))
            page.goto(hub.url)
            return page

        yield open_page
        browser.close()


def sign_in(page, name, password):
    page.locator("#username_input").fill(name)
    page.locator("#password_input").fill(password)
    page.locator("#login_submit").click(no_wait_after=True)
    return page


def click(page, name):
    page.get_by_role("button", name=name, exact=True).click()


def notice(page):
    return page.locator("#aurora-lab-class")


def find_row(teacher, name):
    return teacher.locator("#rows tr", has=teacher.get_by_role("button", name=name, exact=True))


def answer_first_exercise(page, answer):
    # Chromium drops its requests when a classmate's container gets a network interface on this machine.
    if "net::ERR_NETWORK_CHANGED" in page.failures:
        page.reload()
    run_cell(page, find_code_cell(page, "from aurora_lab import lab"))
    run_cell(page, given := find_code_cell(page, "describe_db_engine_versions"))
    expect(given.locator(".jp-InputPrompt")).to_have_text(re.compile(r"\[\d+\]"))
    run_cell(page, find_code_cell(page, "version = ..."), answer)


def type_into(page, cell_text, source):
    find_code_cell(page, cell_text).locator(".cm-content").click()
    page.keyboard.press("Control+A")
    page.keyboard.insert_text(source)


def download(teacher, link, path):
    with teacher.expect_download() as started:
        teacher.get_by_role("link", name=link).click()
    started.value.save_as(path)
    return path


def read_untrusted_fingerprint(url):
    """Return the fingerprint of a certificate that browsers warn about, or ""."""
    try:
        urllib.request.urlopen(f"{url}/hub/health", timeout=TIMEOUT_SECONDS).close()
    except URLError:
        pem = ssl.get_server_certificate((urlsplit(url).hostname, urlsplit(url).port or 443))
        return hashlib.sha256(ssl.PEM_cert_to_DER_cert(pem)).digest().hex(" ").upper()
    return ""


def is_up(url):
    with suppress(OSError):
        try:
            urllib.request.urlopen(f"{url}/services/class/room", timeout=5, context=ANY_CERTIFICATE).close()
        except HTTPError as error:
            error.close()
            return False
        return True
    return False


def help_stuck_learner(teacher, ben):
    answer_first_exercise(ben, 'version = "<b>newest</b>"')
    expect_output(find_code_cell(ben, 'lab.check("00.1")'), "✗")
    expect(find_row(teacher, "Ben")).to_contain_text("✗1")
    find_code_cell(ben, "newest").locator(".cm-content").click()
    click(ben, "Ask for help")
    expect(teacher.locator("#rows tr").first).to_contain_text("asks for help with 00.1")
    click(teacher, "Ben")
    expect(teacher.locator("#answer")).to_have_text('version = "<b>newest</b>"')
    expect(teacher.locator("#card")).to_contain_text(re.compile("✗.*00.1"))

    run_cell(ben, find_code_cell(ben, "newest"), RIGHT_ANSWER)
    expect(teacher.locator("#answer")).to_have_text(RIGHT_ANSWER)
    expect(teacher.locator("#card .passed")).to_contain_text("00.1")
    click(teacher, "Mark as helped")
    expect(notice(ben)).not_to_contain_text("asked for help")
    click(teacher, "Close")


def move_notebook_into_folder(page):
    page.evaluate(
        """async (name) => {
            const config = JSON.parse(document.getElementById("jupyter-config-data").textContent);
            const send = (method, path, body) => fetch(`${config.baseUrl}api/contents/${path}`, {
                method, body: JSON.stringify(body), headers: {Authorization: `token ${config.token}`},
            });
            await send("PUT", "done", {type: "directory"});
            await send("PATCH", name, {path: "done/mine.ipynb"});
        }""",
        NOTEBOOK,
    )


def offer_move(teacher, goal):
    teacher.locator("#goal-lesson").select_option(goal[:2])
    teacher.locator("#goal-exercise").select_option(goal)
    click(teacher, "Offer the move")


def bring_latecomer_to_exercise(teacher, cy):
    type_into(cy, "version = ...", "version = 'mine'")
    cy.keyboard.press("Control+S")
    expect(cy.locator(".lm-TabBar-tab.jp-mod-dirty")).to_have_count(0)
    cy.locator(".lm-TabBar-tab", has_text=NOTEBOOK).locator(".lm-TabBar-tabCloseIcon").click()
    move_notebook_into_folder(cy)
    cy.goto(cy.url.partition("/lab")[0])
    expect(cy.locator("#jp-main-dock-panel .lm-mod-current")).to_contain_text("mine.ipynb")
    type_into(cy, "version = 'mine'", "version = 'mine, unsaved'")
    click(teacher, "Cy")
    click(teacher, "Move them …")
    offer_move(teacher, "00.4")
    click(teacher, "Close")
    expect(notice(cy)).to_contain_text("go to exercise 00.4")
    expect(notice(cy)).to_be_in_viewport(ratio=1)
    click(cy, "Go there")
    expect(find_row(teacher, "Cy")).to_contain_text("moved to 00.4")
    expect(notice(cy)).to_be_hidden()
    sql = "create table notes (note text); insert into notes values ('volume'), ('instance'), ('endpoint');"
    run_cell(cy, find_code_cell(cy, 'sql = """'), f"sql = {sql!r}\nlab.query(cluster_endpoint, sql)")
    expect_output(find_code_cell(cy, 'lab.check("00.4")'), "✓")
    expect(find_row(teacher, "Cy")).to_contain_text("✓")
    click(teacher, "Cy")
    expect(teacher.locator("#clusters")).to_contain_text("cluster first: available")
    click(teacher, "Close")


def move_class_after_a_wrong_move(teacher, room, anna):
    click(teacher, "Move the class …")
    expect(teacher.locator("#goal-lesson")).to_have_value("01")
    click(teacher, "Offer the move")
    expect(notice(anna)).to_contain_text("go to lesson 01")
    click(teacher, "Withdraw the move")
    expect(notice(anna)).to_be_hidden()
    click(teacher, "Move the class …")
    offer_move(teacher, "03")
    for page in (teacher, room):
        expect(page.locator("#title")).to_contain_text("03 Cluster and endpoints")
    click(anna, "Go there")
    expect(notice(anna)).to_be_hidden()
    expect(anna.locator("#jp-main-dock-panel .lm-mod-current")).to_contain_text("03_")
    expect(find_row(teacher, ANNA)).to_contain_text("moved to 03")


def assert_grades_equal_cards(teacher, tmp_path):
    attendance = download(teacher, "Download attendance", tmp_path / "attendance.csv")
    rows = csv.DictReader(attendance.read_text(encoding="utf-8-sig").splitlines())
    assert [(row["learner"], row["exercises"]) for row in rows] == [
        (ANNA, "00.1"),
        ("Ben", "00.1"),
        ("Cy", "00.4"),
    ]
    notebooks = download(teacher, "Download all notebooks", tmp_path / "notebooks.zip")
    url = teacher.url
    teacher.get_by_role("link", name="Sign out").click()
    expect(teacher.locator("#username_input")).to_be_visible()
    teacher.goto(url)
    expect(teacher.locator("#username_input")).to_be_visible()
    teacher.context.close()
    with ZipFile(notebooks) as archive:
        cells = json.loads(archive.read(f"Cy/aurora-lab/{NOTEBOOK}"))["cells"]
    assert "version = 'mine, unsaved'" in ["".join(cell["source"]) for cell in cells]
    command = [
        sys.executable,
        "-m",
        "aurora_lab.cli",
        "grade",
        notebooks,
        "--lesson",
        "00",
        "--report",
        tmp_path / "out",
    ]
    result = subprocess.run(command, capture_output=True, text=True, check=False)
    assert result.returncode == 0, result.stderr
    _, *grades = csv.reader((tmp_path / "out" / "grades.csv").read_text(encoding="utf-8-sig").splitlines())
    earned = [(name, exercise) for name, _, exercise, points, *_ in grades if float(points)]
    assert sorted(earned) == [("Ben", "00.1"), ("Cy", "00.4"), (ANNA, "00.1")]


@pytest.mark.browser
@pytest.mark.extended
@pytest.mark.timeout(3600)
def test_workshop_from_sign_in_to_grades(hub, open_browser, tmp_path):
    teacher = sign_in(open_browser(), "Teacher", hub.password)
    expect(teacher.locator(".login_error")).to_contain_text("That name is the teacher's")
    sign_in(teacher, "teacher", hub.teacher_password)
    expect(teacher).to_have_url(re.compile("/services/class/"))
    room = teacher.context.new_page()
    room.goto(f"{hub.url}/services/class/room")
    expect(room.locator("#join")).to_contain_text(f"Open {hub.url} Password {hub.password}")
    if fingerprint := read_untrusted_fingerprint(hub.url):
        expect(room.locator("#certificate")).to_contain_text("Your browser warns once")
        expect(room.locator("#fingerprint")).to_have_text(fingerprint)

    anna, ben = (sign_in(open_browser(), name, hub.password) for name in (ANNA, "Ben"))
    expect(find_row(teacher, ANNA)).to_be_visible()
    cy = sign_in(open_browser(), f"{ANNA.upper()} ", hub.password)
    expect(cy.locator(".login_error")).to_contain_text("That name is taken")
    sign_in(cy, "Cy", "mistyped")
    expect(cy.locator(".login_error")).to_contain_text("isn't the class's password")
    expect(cy.get_by_label("Your name")).to_have_value("Cy")
    assert find_violations(cy) == []
    cy.set_viewport_size(anna.viewport_size)
    bring_latecomer_to_exercise(teacher, sign_in(cy, "Cy", hub.password))
    cy.close()
    answer_first_exercise(anna, RIGHT_ANSWER)
    expect(find_row(teacher, ANNA)).to_contain_text("✓")
    expect(notice(anna)).to_be_hidden()
    help_stuck_learner(teacher, ben)
    ben.close()

    # JupyterLab complains about the requests that fail while the proxy is replaced.
    anna.add_locator_handler(
        anna.locator(".jp-Dialog"), lambda dialog: dialog.get_by_role("button").last.click()
    )
    hub.restart()
    eventually(lambda: is_up(hub.url), "the hub is back", TIMEOUT_SECONDS)
    move_class_after_a_wrong_move(teacher, room, anna)
    anna.close()

    teacher.locator("#lesson").select_option("00")
    expect(teacher.locator("#title")).to_contain_text("00 Start here")
    expect(teacher.locator("#rows .right", has_text="✓")).to_have_count(3)
    expect(teacher.locator("#work-count")).to_have_text(re.compile(r"(\d) of \1 collected"))
    click(teacher, "Ben")
    click(teacher, "Restart their server …")
    click(teacher, "Restart")
    expect(teacher.locator("#result")).to_contain_text("reload")
    expect(teacher.locator("#health")).to_contain_text("Their server is running")
    click(teacher, "Let them back in")
    expect(teacher.locator("#result")).to_contain_text("code")
    new_laptop = sign_in(open_browser(), "Ben", teacher.locator("#result").inner_text().split()[-1])
    expect(notice(new_laptop)).to_contain_text("go to lesson 03")
    expect(new_laptop.locator("#jp-main-dock-panel .lm-mod-current")).to_contain_text("03_")
    new_laptop.close()
    click(teacher, "Close")

    assert_grades_equal_cards(teacher, tmp_path)
