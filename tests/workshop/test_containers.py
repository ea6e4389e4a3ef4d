"""Tests a running hub whose learners have containers, with Docker or on Kubernetes.

`test_in_browser.py` describes the variables that name the hub. Run that test first, because it needs a hub
without other learners.
"""

import ast
import json
import os
import secrets
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from urllib.error import HTTPError

import pytest

from support.course.jupyterhub import ANY_CERTIFICATE, sign_in
from support.course.jupyterlab import TIMEOUT_SECONDS, run_in_kernel
from support.waiting import eventually

URL = os.environ.get("WORKSHOP_TEST_URL", "").rstrip("/")
NOTEBOOK = "00_start_here.ipynb"
CALL_WITH_OWN_TOKEN = """
import os, urllib.error, urllib.request

def call(url, method="GET", body=None):
    headers = {"Authorization": f"token {os.environ['JUPYTERHUB_API_TOKEN']}"}
    try:
        return urllib.request.urlopen(urllib.request.Request(url, body, headers, method=method)).status
    except urllib.error.HTTPError as error:
        return error.code

service = os.environ["AURORA_LAB_CLASS_URL"]
"""

pytestmark = [
    pytest.mark.slow,
    pytest.mark.timeout(1800),
    pytest.mark.skipif(not URL, reason="WORKSHOP_TEST_URL names no hub with Docker or on Kubernetes"),
]


def start_learner(_=None):
    learner = sign_in(URL, f"learner-{secrets.token_hex(3)}", os.environ["WORKSHOP_TEST_PASSWORD"])
    learner.start_server()
    return learner


def evaluate(learner, expression):
    return ast.literal_eval(run_in_kernel(learner, f"{CALL_WITH_OWN_TOKEN}\nprint(repr({expression}))"))


def call_service(user, route, body=None):
    request = urllib.request.Request(
        f"{URL}/services/class/{route}",
        body and json.dumps(body).encode(),
        {"Authorization": f"token {user.token}"},
    )
    with urllib.request.urlopen(request, timeout=TIMEOUT_SECONDS, context=ANY_CERTIFICATE) as response:
        return response.read()


@pytest.fixture(scope="module")
def teacher():
    return sign_in(URL, "teacher", os.environ["WORKSHOP_TEST_TEACHER_PASSWORD"])


@pytest.fixture(scope="module")
def learners():
    """Eight who sign in at once."""
    with ThreadPoolExecutor(8) as pool:
        return list(pool.map(start_learner, range(8)))


@pytest.fixture(scope="module")
def private_text(teacher, learners):
    """What the second learner has written into their notebook. It has reached the teacher."""
    text = secrets.token_hex()
    owner = learners[1]
    file = owner.call_api(f"api/contents/{NOTEBOOK}")
    answer = next(cell for cell in file["content"]["cells"] if cell["id"] == "answer-00-1")
    answer["source"] = f"version = {text!r}"
    owner.call_api(f"api/contents/{NOTEBOOK}", file, method="PUT")

    def is_reported():
        try:
            return text.encode() in call_service(teacher, f"notebook/{owner.name}/{NOTEBOOK}")
        except HTTPError as error:
            error.close()
            return False

    eventually(is_reported, "the notebook reaches the teacher", TIMEOUT_SECONDS)
    return text


def test_eight_learners_who_sign_in_at_once_land_in_the_class_lesson(learners):
    lesson = json.loads(call_service(learners[1], "learner/position"))["lesson"]
    for learner in learners[1:]:  # Another test moves the first one.
        with learner.browser.open(f"{URL}/user/{learner.name}/", timeout=TIMEOUT_SECONDS) as page:
            assert f"/lab/tree/{lesson}_" in page.url


def test_learner_cannot_read_anothers_files(learners, private_text):
    reader, owner = learners[:2]
    search = (
        f"os.popen('grep -rlsF --include=*.ipynb {private_text} /home /srv /tmp /var /opt').read().split()"
    )
    assert len(evaluate(owner, search)) >= 1
    assert evaluate(reader, search) == []
    for token in (reader.token, evaluate(reader, "os.environ['JUPYTERHUB_API_TOKEN']")):
        with pytest.raises(HTTPError, match="403") as refusal:
            owner.call_api(f"api/contents/{NOTEBOOK}", token=token)
        refusal.value.close()


@pytest.mark.usefixtures("private_text")
def test_learner_cannot_read_anothers_report(learners):
    reader, owner = learners[:2]
    routes = [
        "now",
        "setup",
        "attendance.csv",
        "notebooks.zip",
        "records.tar",
        f"notebook/{owner.name}/{NOTEBOOK}",
    ]
    # Only the learners' routes are also served without the hub's prefix.
    pages = "service.replace('/services/', os.environ['JUPYTERHUB_BASE_URL'] + 'services/')"
    assert evaluate(reader, f"[call({pages} + route) for route in {routes}]") == [403] * len(routes)


def test_learner_cannot_report_under_anothers_name(teacher, learners, private_text):
    sender, owner = learners[:2]
    route = f"learner/report/..%2F{owner.name}%2Faurora-lab%2F{NOTEBOOK}?age=0"
    assert evaluate(sender, f"call(service + {route!r}, 'PUT', b'{{}}')") == 400
    report = json.dumps({"name": owner.name, "help": "00.1"}).encode()
    assert evaluate(sender, f"call(service + 'learner/report/', 'POST', {report!r})") == 200
    assert private_text.encode() in call_service(teacher, f"notebook/{owner.name}/{NOTEBOOK}")
    asking = {row["name"] for row in json.loads(call_service(teacher, "now"))["learners"] if row["help"]}
    assert asking & {sender.name, owner.name} == {sender.name}


def test_learner_gets_only_the_solutions_that_the_teacher_has_handed_out(teacher, learners):
    learner, other = learners[:2]
    search = (
        "os.popen('grep -rlsF --include=[0-9][0-9]_* \"BEGIN SOLUTION\" /home /srv /tmp /opt').read().split()"
    )
    assert evaluate(learner, search) == []
    assert evaluate(learner, "os.popen('find /opt /home /srv -name solutions 2>&-').read().split()") == []

    def fetch(user, exercise):
        return evaluate(user, f"call(service + 'learner/replay/{exercise}')")

    assert fetch(learner, "01.4") == 403
    call_service(teacher, "move", {"name": learner.name, "goal": "01.4"})
    assert [fetch(learner, "01.4"), fetch(learner, "01.7"), fetch(other, "01.4")] == [200, 403, 403]
