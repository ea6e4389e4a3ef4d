"""Builds the notebook in which a learner submits a shift. A grader replays its fix for each incident."""

import re
from collections.abc import Sequence

from aurora_lab.course.formats import notebooks
from aurora_lab.course.formats.notebooks import Notebook
from aurora_lab.course.shift.incidents import CAUSES, INCIDENTS_BY_NAME
from aurora_lab.course.shift.planning import EDITION
from aurora_lab.course.shift.record import SHIFT_LESSON_NUMBER, Diagnosis, Outcome, parse_diagnosis
from aurora_lab.course.shift.report import format_elapsed
from aurora_lab.course.shift.shop import PROGRAMS
from aurora_lab.testing.cluster import ProgramCluster

INCIDENT_COUNT = 5
SETUP_CELL_ID = "tools"
ANSWER_PLACEHOLDER = "# PROGRAM WORD\n"
INTRO_TEMPLATE = """# A night on call

Use this notebook to hand in your night, seed {seed}. In each cell, write the code that fixed the incident. In its first
line, after the `#`, write the diagnosis that you typed, such as `refunds lock`: one program and one of these words.

| word | what is wrong with the program |
|---|---|
{words}

The programs are {programs}.

A grader replays the same night on a new cluster, and runs each of your cells as soon as its phone call comes in. So
find sessions by what they do, not by their `pid`, which will be different. To try it yourself, run
`aurora-lab grade` with this file's name."""
SETUP_TEMPLATE = '''import os

import boto3
import psycopg

from aurora_lab import lab  # leads boto3 to the lab's region

os.environ.update({login})
rds = boto3.client("rds")


def sql(statement, host=None):
    """Run a statement as the owner of the tables: on the writer, or on the host that you name."""
    with psycopg.connect(host=host, autocommit=True) as session:
        found = session.execute(statement)
        return found.fetchall() if found.description else None'''


def build_submission_notebook(seed: int, login: str = "", outcomes: Sequence[Outcome] = ()) -> Notebook:
    """Return the notebook for the shift with this seed, with the diagnoses from `outcomes` filled in.

    `login` comes from `format_login_kwargs`.
    """
    notebook = notebooks.new_notebook()
    notebook.metadata["kernelspec"] = dict(notebooks.KERNELSPEC)
    notebook.metadata["aurora_lab"] = {"night": seed, "night_edition": EDITION}
    cause_rows = "\n".join(f"| `{word}` | {meaning} |" for word, meaning in CAUSES.items())
    intro = INTRO_TEMPLATE.format(
        seed=seed, words=cause_rows, programs=", ".join(f"`{name}`" for name in PROGRAMS)
    )
    notebook.cells.append(notebooks.new_markdown_cell(intro, "about"))
    notebook.cells.append(_marked_code_cell(SETUP_TEMPLATE.format(login=login), "given", SETUP_CELL_ID, ""))
    for call in range(1, INCIDENT_COUNT + 1):
        exercise = f"{SHIFT_LESSON_NUMBER}.{call}"
        answer = ANSWER_PLACEHOLDER
        title = f"## {call} · The phone rings"
        if call <= len(outcomes):
            outcome = outcomes[call - 1]
            title += f" at {format_elapsed(outcome.began)}\n\n“{INCIDENTS_BY_NAME[outcome.name].phone_call}”"
            answer = f"# {' '.join(outcome.answer)}\n" if outcome.answer else ANSWER_PLACEHOLDER
        notebook.cells.append(notebooks.new_markdown_cell(title, f"call-{call}"))
        notebook.cells.append(
            _marked_code_cell(answer, "answer", f"answer-{SHIFT_LESSON_NUMBER}-{call}", exercise)
        )
        notebook.cells.append(
            _marked_code_cell(
                "# Does everybody sell again? The grader looks here.", "check", f"look-{call}", exercise
            )
        )
    return notebook


def format_login_kwargs(cluster: ProgramCluster) -> str:
    """Return the PG* environment variables for a cluster, as the source code of keyword arguments."""
    login = cluster.login
    return (
        f'PGHOST="{cluster.endpoint}", PGUSER="{login.user}", '
        f'PGPASSWORD="{login.password}", PGDATABASE="{login.database}"'
    )


def find_diagnosis_comment(source: str) -> Diagnosis | None:
    """Return the diagnosis in a cell's first comment that names both a program and a cause, or None."""
    return next(filter(None, map(parse_diagnosis, re.findall(r"^\s*#(.*)", source, re.MULTILINE))), None)


def _marked_code_cell(source: str, role: str, id: str, exercise: str) -> Notebook:
    cell = notebooks.new_code_cell(source, id)
    mark = {"role": role, "id": id, "exercise": exercise}
    cell.metadata["aurora_lab"] = {name: value for name, value in mark.items() if value}
    return cell
