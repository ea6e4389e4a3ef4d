"""What a learner wrote and what it printed, as the report has it."""

from __future__ import annotations

from aurora_lab.course.answer_transcript import MAX_OUTPUT_CHARS, AnswerTranscript


def test_an_answer_and_its_output_are_plain_text() -> None:
    told = AnswerTranscript()
    told.add(
        "print(1)\n",
        [
            {"output_type": "stream", "text": "\x1b[31mred\x1b[0m\n10 %\r20 %\r\n<b>\x07"},
            {"output_type": "display_data", "data": {"text/plain": "a table", "text/html": "<table>"}},
            {"output_type": "error", "ename": "ValueError", "evalue": "no", "traceback": ["…"]},
        ],
    )
    told.add("1 / 1", [{"output_type": "execute_result", "data": {"text/plain": "1.0"}}])
    assert told.as_dict() == {
        "answer": "print(1)\n\n1 / 1",
        "printed": "red\n20 %\n<b> a table\nValueError: no\n\n1.0",
    }


def test_a_long_output_keeps_its_beginning_and_its_end() -> None:
    told = AnswerTranscript()
    told.add("", [{"output_type": "stream", "text": f"first{'x' * MAX_OUTPUT_CHARS}last"}])
    printed = told.as_dict()["printed"]
    assert printed.startswith("first")
    assert printed.endswith("last")
    assert len(printed) < MAX_OUTPUT_CHARS + 10
