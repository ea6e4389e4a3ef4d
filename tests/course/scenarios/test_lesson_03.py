"""Tests `BoxOfficeScenario` on a fake cluster. Lesson 03's solution runs it on a real region."""

import pytest

from aurora_lab.course.scenarios import lesson_03
from aurora_lab.course.scenarios.lesson_03 import BoxOfficeScenario

pytestmark = pytest.mark.extended


@pytest.mark.parametrize("is_renamed", [False, True])
@pytest.mark.parametrize("has_reader", [False, True])
def test_set_up_reverts_only_what_the_optional_exercises_have_changed(fakes, is_renamed, has_reader):
    fakes.db.expect("seats")
    fakes.aws.expect("modify_db_cluster")
    if is_renamed:
        fakes.add_cluster(lesson_03.RENAMED_CLUSTER)
    if not has_reader:
        del fakes.instances["shop-2"]
    BoxOfficeScenario(fakes.cluster).set_up()
    assert (len(fakes.aws.requests("modify_db_cluster")), len(fakes.cluster.readers())) == (is_renamed, 1)


def test_bars_show_each_names_share(fakes):
    lesson_03.print_bars(["b", "a", "b", "b"])
    assert fakes.printed() == [f"a          {'█' * 10} 1", f"b          {'█' * 30} 3"]
