import ast

import pytest

from aurora_lab.course.kernel.rerun.process_ids import replace_process_ids


@pytest.mark.parametrize(
    "code",
    [
        "query('select pg_terminate_backend(PID) limit 300')",
        "query('select 1 from pg_stat_activity where pid in (7, PID)')",
        "query('select pg_cancel_backend(%s)', PID)",
        "query('select pg_cancel_backend(%s)', [PID], timeout=300)",
        "pid = PID; sleep(300); seconds = 300",
    ],
)
def test_only_numbers_that_are_used_as_process_ids_change(code):
    tree = ast.parse(code.replace("PID", "300"))
    assert replace_process_ids(tree, {300: 7002}) == {300: 7002}
    assert ast.unparse(tree) == ast.unparse(ast.parse(code.replace("PID", "7002")))
