"""Tests of the transcript of a learner's answer and its output, as reports show it."""

from aurora_lab.course.formats.answer_transcript import MAX_OUTPUT_CHARS, AnswerTranscript


def test_transcript_converts_answers_and_outputs_to_plain_text() -> None:
    transcript = AnswerTranscript()
    transcript.add(
        "print(1)\n",
        [
            {"output_type": "stream", "text": "\x1b[31mred\x1b[0m\n10 %\r20 %\r\n<b>\x07"},
            {"output_type": "display_data", "data": {"text/plain": "a table", "text/html": "<table>"}},
            {"output_type": "error", "ename": "ValueError", "evalue": "no", "traceback": ["…"]},
        ],
    )
    transcript.add("1 / 1", [{"output_type": "execute_result", "data": {"text/plain": "1.0"}}])
    assert transcript.as_dict() == {
        "answer": "print(1)\n\n1 / 1",
        "printed": "red\n20 %\n<b> a table\nValueError: no\n\n1.0",
    }


def test_long_output_is_truncated_in_the_middle() -> None:
    transcript = AnswerTranscript()
    transcript.add("", [{"output_type": "stream", "text": f"first{'x' * MAX_OUTPUT_CHARS}last"}])
    printed = transcript.as_dict()["printed"]
    assert printed.startswith("first")
    assert printed.endswith("last")
    assert len(printed) < MAX_OUTPUT_CHARS + 10
