"""Puts feedback into a file that opens where the learner gets it.

That is a web page, except on Canvas. Its Re-Upload Submissions gives each file the name of the learner's own upload
(`infer_comment_context_from_filename` in its source), so the feedback must have that upload's format.
"""

import html
import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from io import BytesIO
from zipfile import ZIP_DEFLATED, ZipFile, ZipInfo

from aurora_lab.common.html_text import markup
from aurora_lab.course.display.cards import MATHJAX_IGNORE
from aurora_lab.course.formats import notebooks
from aurora_lab.grader.report import Submission
from aurora_lab.grader.submissions.attribution import FEEDBACK_FILE, find_canvas_upload_suffix
from aurora_lab.grader.submissions.roster import CANVAS

PAGE_TEMPLATE = """<!doctype html>
<html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width">
{mark}
<title>{title}</title>
<style>
:root {{ color-scheme: light dark }}
body {{ font: 16px/1.5 system-ui, sans-serif; max-width: 820px; margin: 2em auto; padding: 0 1em }}
h2 {{ margin-top: 2em }}
table {{ border-collapse: collapse }}
th, td {{ padding: .2em 1.5em .2em 0; border-bottom: 1px solid #8886; text-align: left }}
details {{ margin: 0 0 1em 19px }}
pre {{ white-space: pre-wrap; overflow-wrap: anywhere; font-size: 14px }}
@media print {{ body {{ margin: 0 }} h2, div {{ break-inside: avoid }} }}
</style>
<h1>{title}</h1>
{body}
</html>
"""
GENERATOR_TAG = '<meta name="generator" content="aurora-lab grade">'
PAGE_START = PAGE_TEMPLATE.partition("{mark}")[0]
"""Identifies the grader's pages, which a run may overwrite."""


@dataclass(frozen=True, slots=True)
class Feedback:
    student: str
    sections: Sequence[str]
    """HTML, in which the learner's text is escaped."""


def render_html(feedback: Feedback) -> str:
    return PAGE_TEMPLATE.format(
        mark=GENERATOR_TAG, title=html.escape(feedback.student), body="\n".join(feedback.sections)
    )


def _render_notebook(feedback: Feedback) -> str:
    notebook = notebooks.new_notebook()
    # Without a kernel's name, JupyterLab covers the feedback with a dialog.
    notebook.metadata["kernelspec"] = dict(notebooks.KERNELSPEC)
    heading = markup(
        t"<h1>Feedback for {feedback.student}</h1>"
        t"<p>Canvas has named this file after your upload. Don't save it over your own notebook.</p>"
    )
    for number, section in enumerate([heading, *feedback.sections]):
        # A blank line would end Markdown's HTML block, and JupyterLab would treat `$` and `\` as math even inside it.
        block = section.replace("\r", "").replace("\n", "&#10;").replace("$", "&#36;").replace("\\", "&#92;")
        notebook.cells.append(
            notebooks.new_markdown_cell(f"<div{MATHJAX_IGNORE}>{block}</div>", f"feedback-{number}")
        )
    return notebooks.dumps(notebook)


def _render_comments(feedback: Feedback) -> str:
    """Render plain text that is also a Python file."""
    page = "\n".join([markup(t"Feedback for {feedback.student}"), *feedback.sections])
    page = re.sub(r"</(?:div|p|h\d|tr|pre|summary)>\n?", "\n", page)
    text = html.unescape(re.sub(r"<[^>]*>", "", re.sub(r"</(?:t[hd]|span|b)>", " ", page)))
    return "".join(f"# {line}".rstrip() + "\n" for line in text.splitlines())


def pack_zip(files: Mapping[str, str | bytes]) -> bytes:
    content = BytesIO()
    with ZipFile(content, "w") as archive:
        for name, data in files.items():
            archive.writestr(ZipInfo(name), data, ZIP_DEFLATED)  # without a time, so reruns give equal files
    return content.getvalue()


RENDERERS_BY_SUFFIX: Mapping[str, Callable[[Feedback], str | bytes]] = {
    ".ipynb": _render_notebook,
    ".json": _render_notebook,
    ".py": _render_comments,
    ".txt": _render_comments,
    "": _render_comments,
    ".html": render_html,
    ".htm": render_html,
    ".zip": lambda feedback: pack_zip({FEEDBACK_FILE: render_html(feedback)}),
}


def choose_file(
    platform: str, submissions: Sequence[Submission], feedback: Feedback
) -> dict[str, str | bytes]:
    """Return one learner's file by its path in the platform's zip, or {} if none would open, as for a PDF on Canvas."""
    for submission in sorted(submissions, key=lambda item: item.sequence, reverse=True):
        path = submission.feedback.partition("/")[2]
        if platform != CANVAS:
            return {path: render_html(feedback)}
        suffix = find_canvas_upload_suffix(submission.name)
        if suffix in RENDERERS_BY_SUFFIX:
            return {path.removesuffix(".html") + suffix: RENDERERS_BY_SUFFIX[suffix](feedback)}
    return {}
