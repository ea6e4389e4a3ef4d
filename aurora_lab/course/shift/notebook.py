"""The notebook in which a night is handed in: what was done after each call, to be done again by a grader."""

from __future__ import annotations

import re
from collections.abc import Sequence

from aurora_lab.course import notebooks
from aurora_lab.course.notebooks import Notebook
from aurora_lab.course.shift.incidents import CAUSES, KNOWN
from aurora_lab.course.shift.page import clock
from aurora_lab.course.shift.record import NUMBER, Answer, Outcome, heard
from aurora_lab.course.shift.shop import PROGRAMS
from aurora_lab.testing.cluster import ProgramCluster

CALLS = 5
ANSWER = "# PROGRAM WORD\n"
ABOUT = """# A night on call

This is how you hand in your night, seed {seed}. Put into each cell what fixed the incident, and in its first line,
after the `#`, what you typed in the shift, such as `refunds lock`: one program, and one of these words.

| word | what is wrong with the program |
|---|---|
{words}

The programs are {programs}.

A grader plays the same night with a new cluster, and runs your cells: each as soon as the phone rings. So look for
sessions by what they do, not by the number that they had (`pid`). To try it yourself, type
`aurora-lab grade` and this file's name."""
TOOLS = '''import os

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


def hand_in(seed: int, login: str = "", outcomes: Sequence[Outcome] = ()) -> Notebook:
    """The notebook for the night of this seed. After the night, it has what was typed in the shift.

    `login` is from `login_of`.
    """
    made = notebooks.new()
    made.metadata["kernelspec"] = dict(notebooks.KERNEL)
    made.metadata["aurora_lab"] = {"night": seed}
    words = "\n".join(f"| `{word}` | {meaning} |" for word, meaning in CAUSES.items())
    about = ABOUT.format(seed=seed, words=words, programs=", ".join(f"`{name}`" for name in PROGRAMS))
    made.cells.append(notebooks.prose(about, "about"))
    made.cells.append(_code(TOOLS.format(login=login), "given", "tools", ""))
    for call in range(1, CALLS + 1):
        exercise, answer = f"{NUMBER}.{call}", ANSWER
        title = f"## {call} · The phone rings"
        if call <= len(outcomes):
            known = outcomes[call - 1]
            title += f" at {clock(known.began)}\n\n“{KNOWN[known.name].call}”"
            answer = f"# {' '.join(known.answer)}\n" if known.answer else ANSWER
        made.cells.append(notebooks.prose(title, f"call-{call}"))
        made.cells.append(_code(answer, "answer", f"answer-{NUMBER}-{call}", exercise))
        made.cells.append(
            _code("# Does everybody sell again? The grader looks here.", "check", f"look-{call}", exercise)
        )
    return made


def login_of(cluster: ProgramCluster) -> str:
    """The variables that lead psql and psycopg to a cluster, as arguments of `dict`."""
    login = cluster.login
    return (
        f'PGHOST="{cluster.endpoint}", PGUSER="{login.user}", '
        f'PGPASSWORD="{login.password}", PGDATABASE="{login.database}"'
    )


def named(source: str) -> Answer | None:
    """The program and the cause in a cell's first comment that names both."""
    return next(filter(None, map(heard, re.findall(r"^\s*#(.*)", source, re.MULTILINE))), None)


def _code(source: str, role: str, id: str, exercise: str) -> Notebook:
    cell = notebooks.code(source, id)
    mark = {"role": role, "id": id, "exercise": exercise}
    cell.metadata["aurora_lab"] = {name: value for name, value in mark.items() if value}
    return cell
