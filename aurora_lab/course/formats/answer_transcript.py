"""Records a learner's answer and its output, so that a teacher can explain the points later."""

import re
from collections.abc import Iterable
from dataclasses import dataclass, field

from aurora_lab.common.type_aliases import Document

# A longer answer is cut off at the end. A longer output is cut in the middle, because errors come last.
MAX_ANSWER_CHARS = 10_000
MAX_OUTPUT_CHARS = 4_000


@dataclass(slots=True)
class AnswerTranscript:
    """A learner's answer to one exercise, and its output."""

    answers: list[str] = field(default_factory=list)
    outputs: list[str] = field(default_factory=list)

    def add(self, source: str, outputs: Iterable[Document]) -> None:
        self.answers.append(source.strip())
        self.outputs.append(format_outputs(outputs).rstrip())

    def as_dict(self) -> dict[str, str]:
        answer, output = ("\n\n".join(filter(None, texts)) for texts in (self.answers, self.outputs))
        if len(answer) > MAX_ANSWER_CHARS:
            answer = f"{answer[:MAX_ANSWER_CHARS]}\n…"
        if len(output) > MAX_OUTPUT_CHARS:
            half = MAX_OUTPUT_CHARS // 2
            output = f"{output[:half]}\n…\n{output[-half:]}"
        return {"answer": _strip_terminal_codes(answer), "printed": _strip_terminal_codes(output)}


def format_outputs(outputs: Iterable[Document]) -> str:
    """Return a cell's outputs as plain text."""
    return "".join(map(_format_output, outputs))


def _format_output(output: Document) -> str:
    if output["output_type"] == "stream":
        return str(output["text"])
    if output["output_type"] == "error":
        return f"{output['ename']}: {output['evalue']}\n"
    return f"{output['data'].get('text/plain', '')}\n"


def _strip_terminal_codes(text: str) -> str:
    """Remove colors, control characters, and text that a progress bar has overwritten."""
    text = re.sub(r"\x1b\[[0-9;?]*[A-Za-z]", "", text).replace("\r\n", "\n")
    lines = (line.rstrip("\r").rpartition("\r")[2] for line in text.split("\n"))
    return "\n".join(
        "".join(char if char.isprintable() or char == "\t" else " " for char in line) for line in lines
    )
