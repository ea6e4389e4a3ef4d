from aurora_lab.testing.drill.incidents import IncidentContext
from aurora_lab.testing.drill.outcome import Outcome
from aurora_lab.testing.drill.recorder import RowChange
from aurora_lab.testing.drill.write_analysis import WriteAnalyzer
from support.fakes.drill import Worker, World


class CountingWorld(World):
    """Each order also raises a counter, so only its confirmation tells new work from a retry."""

    def commit(self, worker):
        key = super().commit(worker)
        cups = {"cups": int(key)}, {"cups": int(key) + 1}
        self.recorder.rows.append(RowChange(key, worker.session, self.now, "sales", "UPDATE", *cups))
        return key


def test_commits_that_are_confirmed_during_the_analysis_are_new_work(monkeypatch):
    world = CountingWorld(monkeypatch, [Worker()])
    read_rows = world.recorder.row_changes

    def read_rows_slowly(*arguments, **options):
        world.sleep(0.25)
        # The latest pause is the longest, and so counts as the break.
        world.now += len(world.recorder.rows) / 1000
        world.sleep(0.25)
        return read_rows(*arguments, **options)

    world.program.start()
    baseline_start = world.now
    world.sleep(2)
    context = IncidentContext(world, world.recorder, None, started_at=world.now)
    world.sleep(2)
    world.recorder.row_changes = read_rows_slowly
    outcome = Outcome("lag", "The readers lagged")
    analyzer = WriteAnalyzer(world.recorder, world.program, keeps_history=True)
    analyzer.analyze(outcome, context, baseline_start, context.started_at, world.now)
    assert outcome.confirmed < len(world.program.confirmed_writes)
    assert (outcome.undecided, outcome.duplicate_count) == ([], 0)
