"""Tests that a platform's export is recognized by its structure, in any language.

Moodle's layout follows mod/assign/gradingtable.php, and its words the language packs. The translations for Blackboard,
Brightspace and Canvas are model-written: only their structure matters.
"""

# ruff: noqa: RUF001 - other alphabets

import csv
from collections.abc import Sequence
from io import StringIO
from pathlib import Path

import pytest

from aurora_lab.grader.submissions.attribution import identify_submitters
from aurora_lab.grader.submissions.discovery import SubmittedFile
from support.grader.graded_class import GradedClass, scored_notebook, stub_grading

pytestmark = pytest.mark.extended

# The header; then the words for participant, submitted, late, no submission, overdue, yes and no, a time, and 30.
WORKSHEETS = {
    "it": (
        "Identificativo|Nome|Indirizzo email|Stato|Valutazione|Valutazione massima|La valutazione può essere cambiata|"
        "Ultima modifica (consegna)",
        "Partecipante|Consegnato per la valutazione|15 ore in ritardo|Nessuna consegna|Consegna in ritardo da: 2 ore|"
        "Sì|No|martedì, 1 dicembre 2026, 17:00|30,00",
    ),
    "es": (
        "Identificador|Nombre completo|Dirección de correo|Estado|Calificación|Calificación máxima|"
        "La calificación puede ser cambiada|Última modificación (entrega)",
        "Participante|Enviado para calificar|2 horas 5 minutos después|Sin entrega|"
        "La Tarea está retrasada por: 2 horas|Sí|No|martes, 1 de diciembre de 2026, 17:00|30,00",
    ),
    "ru": (
        "Идентификатор|Полное имя|Адрес электронной почты|Статус|Оценка|Максимальная оценка|Оценка может быть изменена|"
        "Последнее изменение (ответ)",
        "Участник |Отправлено для оценивания|Срок выполнения закончился 2 час. назад|Нет ответа на задание|"
        "Задание просрочено на: 2 час.|Да|Нет|вторник, 1 декабря 2026, 17:00|30,00",
    ),
    "zh": (
        "标识符|全名|电子邮件地址|状态|成绩|最高分|允许更改成绩|上次修改（作业）",
        "参与人|已提交请评分|迟2 小时|没有作业|作业过期时间：2 小时|是的|否|2026年12月1日 星期二 17:00|30.00",
    ),
}
NAMES = ("Ann Smith", "Bo Lee", "Cy Young", "Di Wu")


@pytest.fixture
def graded(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> GradedClass:
    stub_grading(monkeypatch)
    return GradedClass(tmp_path)


def as_csv(rows: Sequence[Sequence[str]]) -> str:
    text = StringIO()
    csv.writer(text).writerows(rows)
    return text.getvalue()


def worksheet(language: str, ending: str = "") -> list[list[str]]:
    """Ann has an extension, Bo is late, Cy's mark is locked, and Di has submitted nothing."""
    header, words = (text.split("|") for text in WORKSHEETS[language])
    participant, submitted, late, missing, overdue, yes, no, time, maximum = words
    statuses = (f"{submitted} - {time}", f"{submitted} - {late}", submitted, f"{missing} - {overdue}")
    rows = (
        [
            f"{participant}70{n}",
            name,
            f"{n}@example.org",
            status + ending,
            "",
            maximum,
            no if n == 2 else yes,
            "-" if n == 3 else time,
        ]
        for n, (name, status) in enumerate(zip(NAMES, statuses, strict=True))
    )
    return [header, *rows]


def moodle_download() -> dict[str, str]:
    return {f"{NAMES[n]}_70{n}_assignsubmission_file/a.ipynb": scored_notebook(6 - 2 * n) for n in range(3)}


@pytest.mark.parametrize("language", WORKSHEETS)
@pytest.mark.parametrize("layout", ["plain", "anonymous", "with all options"])
def test_moodles_worksheet_gets_its_marks_in_any_language(
    graded: GradedClass, language: str, layout: str
) -> None:
    table = worksheet(language, "" if layout == "plain" else " -  - ")
    column = table[0][4]
    for n, row in enumerate(table):
        if layout == "anonymous":
            del row[1:3]
        elif (
            layout == "with all options"
        ):  # a deadline and a group, a workflow state, and the time of grading
            row[6:6] = ["w" if n else "W"]
            row[4:4] = [table[1][-1], "Lab - 1"] if n else ["D", "G"]
    table = [[*row, "-" if n else "T"] for n, row in enumerate(table)]
    result = graded.grade_download(moodle_download(), as_csv(table))
    assert result.exit_code == 0, result.output
    assert graded.read_csv("gradebook.csv")[0] == table[0]
    assert graded.read_marks(column) == ["30", "20", "", ""]
    assert f"Late: {table[2][0 if layout == 'anonymous' else 1]}." in result.output.splitlines()
    assert "Moodle won't import these marks" in result.output


@pytest.mark.parametrize(
    ("maximum", "message"),
    [([], "looks like Moodle's grading worksheet"), (["да\nнет"], "the words of a scale")],
)
def test_worksheet_that_takes_no_points_is_refused(
    graded: GradedClass, maximum: list[str], message: str
) -> None:
    table = worksheet("ru")
    for n, row in enumerate(table):
        row[5:6] = maximum if n else ["Шкала"] * len(maximum)
    result = graded.grade_download(moodle_download(), as_csv(table))
    assert result.exit_code == 1
    assert message in result.output
    assert not (graded.folder / "grades").exists()


def test_own_list_with_numbered_logins_still_gets_a_new_column(graded: GradedClass) -> None:
    roster = "ID,Name,Quiz,Project\nstud001,Ann,,10\nstud002,Bo,,10\n"
    graded.grade_download({"Ann/a.ipynb": scored_notebook(6), "Bo/a.ipynb": scored_notebook(3)}, roster)
    assert graded.read_marks("00 Start here") == ["6", "3"]


def test_translated_export_of_moodles_gradebook_gets_no_new_column_unasked(graded: GradedClass) -> None:
    roster = (
        "Prénom,Nom de famille,Devoir : Semaine A (Brut),Devoir : Semaine A (Pourcentage)\nAnn,Smith,-,-\n"
    )
    files = {"Ann Smith_7_assignsubmission_file/a.ipynb": scored_notebook(6)}
    assert "Which column is for lesson 00?" in graded.grade_download(files, roster).output
    graded.grade_download(files, roster, "--column", "Semaine A", "--out-of", "20")
    assert graded.read_csv("gradebook.csv")[1] == ["Ann", "Smith", "20", "-"]


@pytest.mark.parametrize(
    ("header", "attempt", "ungraded"),
    [
        (
            "Achternaam,Voornaam,Gebruikersnaam,Week 1 [Totaal punten: 20 Score] |47",
            "poging",
            "Beoordeling vereist",
        ),
        ("姓氏,名字,用户名,Week 1 [总分：20 分数] |47", "尝试", "需要评分"),
    ],
)
def test_blackboard_is_read_in_any_language(
    graded: GradedClass, header: str, attempt: str, ungraded: str
) -> None:
    roster = f"{header}\nSmith,Ann,asmith,{ungraded}\nLee,Bo,b_lee,{ungraded}\nYoung,Cy,cy,Dispensatie\n"
    files = {
        f"Week 1_{user}_{attempt}_2026-12-0{day}-09-00-00{suffix}": content
        for user, day in (("asmith", 1), ("b_lee", 2), ("cy", 1))
        for suffix, content in (("_a.ipynb", scored_notebook(3 * day)), (".txt", "Name"))
    }
    result = graded.grade_download(files, roster, "--column", "Week 1", "--due", "2026-12-01T18:00")
    assert [row[3] for row in graded.read_csv("gradebook.csv")[1:]] == ["10", "20", "Dispensatie"]
    assert "Late: Bo Lee." in result.output


def test_brightspace_is_read_in_any_language(graded: GradedClass) -> None:
    column = "Semaine A Note en points <Numérique Points max.:12,5 Pondération:5>"
    table = [["Code", "Patronyme", "Petit nom", column, "Fin de ligne"], ["#1", "Smith", "Ann", "", "#"]]
    files = {"47-815 - Ann Smith - 2 déc. 2026 0900/a.ipynb": scored_notebook(6)}
    refused = graded.grade_download(files, as_csv([[*row[:3], row[4]] for row in table]))
    assert refused.exit_code == 1
    assert "Create the grade item in Brightspace" in refused.output
    result = graded.grade_download(files, as_csv(table), "--column", column, "--due", "2026-12-01T18:00")
    assert graded.read_marks(column) == ["12.5"]
    assert "Late: Smith Ann." in result.output


@pytest.mark.parametrize(
    ("header", "reason"),
    [
        ("Lesson 00 [?] |1", "states no maximum"),
        ("Lesson 00 [Punten: 20 Voltooid/Onvoltooid] |1", "not as points"),
    ],
)
def test_platforms_column_with_an_unknown_scale_is_refused(
    graded: GradedClass, header: str, reason: str
) -> None:
    result = graded.grade_download({"ann/a.ipynb": scored_notebook(6)}, f"Name,{header}\nann,\n")
    assert result.exit_code == 1
    assert reason in result.output


@pytest.mark.parametrize(
    ("path", "platform", "user"),
    [
        (
            "gradebook_DB_Homework_2026-12-02-09-00-00.zip/HW_ann_intento_2026-12-01-09-00-00_a.ipynb",
            "blackboard",
            "ann",
        ),
        ("HW_ann_attempt_2026-12-02-09-00-00_bo_attempt_2026-12-01-09-00-00_a.ipynb", "blackboard", "ann"),
        ("ann/my_own_backup_2026-12-01-09-00-00.ipynb", "", ""),
        ("smithann_late_11_999_a.ipynb", "canvas", "11"),
        ("smithann_EN RETARD_11_999_a.ipynb", "canvas", "11"),
        ("Remises/Roux_Émile_eroux_60/a.ipynb", "ilias", "eroux"),
    ],
)
def test_file_name_is_recognized_by_its_structure(path: str, platform: str, user: str) -> None:
    (submitter,) = identify_submitters([SubmittedFile(path, Path(path), path, Path("/class"))])
    assert (submitter.platform, submitter.id) == (platform, user)
