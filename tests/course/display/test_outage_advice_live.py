"""Leaves outages on, and ends them with the code that errors and cards give."""

import re

import pytest

from support.course.learner_kernel import start_learner_kernel

UNDO_CALL = re.compile(r"end it with `(lab\.fault\(.*?\))`")


@pytest.fixture(scope="module")
def kernel():
    with start_learner_kernel("00") as kernel:
        kernel.solve_up_to("00.4")
        kernel.region.boto_client("rds", "eu-west-1").describe_db_clusters()  # opens that Region
        yield kernel


@pytest.mark.slow
@pytest.mark.parametrize(
    "fault",
    [
        '"region", "us-west-2"',
        '"network", "eu-west-1"',
        '"az", "us-west-2c"',
        '"storage-node", "b1"',
        '"network", "b2"',
    ],
)
def test_failed_card_has_the_one_call_that_ends_an_outage(kernel, fault):
    kernel.run(f"lab.fault({fault})")
    card = kernel.check("00.4")
    (call,) = UNDO_CALL.findall(card)
    assert "is back" in kernel.run(call).text
    assert "Outage" not in kernel.check("00.4")


@pytest.mark.slow
@pytest.mark.parametrize(
    "cell", ["rds.describe_db_clusters()", "lab.query(cluster_endpoint, 'select 1')", "%%bash\nexit 254"]
)
def test_error_during_an_outage_says_how_to_end_it(kernel, cell):
    kernel.run('lab.fault("region", "us-west-2")')
    output, typo = kernel.run(cell), kernel.run("rsd")
    assert output.error
    assert "Waiting" not in output.text
    assert "Outage" not in typo.text
    (call,) = UNDO_CALL.findall(output.text)
    assert call == 'lab.fault("region", "us-west-2", "undo")'
    kernel.run(call)
    assert kernel.run("print(lab.query(cluster_endpoint, 'select 41 + 1')[0][0])").text.endswith("42\n")


@pytest.mark.slow
def test_orders_during_an_outage_end_with_how_to_end_it(kernel):
    kernel.run('lab.fault("region", "us-west-2")')
    (call,) = UNDO_CALL.findall(kernel.run("lab.take_orders(cluster_endpoint, 1, 2)").text)
    assert "is back" in kernel.run(call).text


@pytest.mark.slow
def test_query_says_at_once_that_a_cluster_is_empty_or_deleted(kernel):
    kernel.run("""empty = lab.cluster("empty"); empty.create(); host = empty.describe()["Endpoint"]""")
    outputs = [kernel.run(call) for call in ("lab.query(host, 'select 1')", "empty.query('select 1')")]
    assert all("empty has no instance" in output.text for output in outputs)
    outputs.append(kernel.run("empty.delete(); lab.query(host, 'select 1')"))
    assert "There is no cluster empty" in outputs[-1].text
    assert not any("No server is answering" in output.text for output in outputs)


@pytest.mark.slow
def test_outage_in_another_region_is_ended_in_a_terminal(kernel):
    kernel.run("!aurora-lab fault az eu-west-1b --region eu-west-1")
    (command,) = re.findall(r"end it with `(.*?)` in a terminal", kernel.check("00.4"))
    assert "is back" in kernel.run(f"!{command}").text
    assert "Outage" not in kernel.check("00.4")


@pytest.mark.slow
def test_wait_without_a_read_quorum_says_why_and_an_undo_does_not_wait_for_a_writer():
    with start_learner_kernel("00") as kernel:
        kernel.solve_up_to("00.4")
        kernel.run('for node in ["a1", "a2", "b1", "c1"]: lab.fault("storage-node", node)')
        answer = 'lab.fault("storage-node", "c2")\nlab.cluster("first").wait_until_available()'
        assert "5 storage nodes of first are down" in kernel.answer("00.4", answer).text
        again = kernel.answer("00.4", 'lab.fault("storage-node", "a1", "undo")')
        assert "the cluster `first`" in again.text
        assert not again.error
