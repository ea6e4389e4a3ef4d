"""Tests when `aurora-lab map` prints, updates and ends."""

from contextlib import nullcontext
from types import SimpleNamespace

import pytest

from aurora_lab.cli.region import map as map_module
from aurora_lab.emulator.client import client
from support import marks
from support.fakes.script import patch_everywhere, patch_imports

pytestmark = [marks.isolated_cli, pytest.mark.usefixtures("region")]

EMPTY = {"region": "us-west-2", "clusters": [], "databases": [], "events": []}


@pytest.fixture
def terminal(monkeypatch):
    """A terminal with `keys` to come and the `screens` that were drawn, for a region that gives `states`."""
    terminal = SimpleNamespace(keys=[], screens=[], states=[], has_input=True, has_output=True)

    def next_of(items, default):
        item = items.pop(0) if items else default
        if isinstance(item, BaseException):
            raise item
        return item

    def live(console, **options):
        def update(renderable, refresh):
            with console.capture() as captured:
                console.print(renderable)
            terminal.screens += [" ".join(captured.get().split())] * refresh

        assert options == {"screen": True, "auto_refresh": False}
        return nullcontext(SimpleNamespace(update=update))

    streams = SimpleNamespace(
        stdin=SimpleNamespace(isatty=lambda: terminal.has_input),
        stdout=SimpleNamespace(isatty=lambda: terminal.has_output),
    )
    monkeypatch.delenv("FORCE_COLOR", raising=False)
    monkeypatch.setattr(map_module, "sys", streams)
    patch_imports(monkeypatch, map_module, Live=live)
    patch_imports(
        monkeypatch, map_module, key_reader=lambda: nullcontext(lambda _: next_of(terminal.keys, KeyError()))
    )
    patch_everywhere(
        monkeypatch, client, fetch_live_state=lambda home: home.folder and next_of(terminal.states, EMPTY)
    )
    return terminal


@pytest.mark.parametrize("last_key", ["q", "Q", KeyboardInterrupt(), EOFError()], ids=repr)
def test_map_is_redrawn_only_on_a_change_and_outlasts_an_outage(run_cli, terminal, last_key):
    terminal.states = [EMPTY, EMPTY, EMPTY, client.RegionError(), client.RegionError(), EMPTY]
    terminal.keys = ["", "x", "", "", last_key]
    result = run_cli("map")
    assert (result.exit_code, result.output) == (0, "The region keeps running.\n")
    assert ["hasn't responded" in screen for screen in terminal.screens] == [False, True, False]
    assert all("[q] quit" in screen for screen in terminal.screens)


@pytest.mark.parametrize(
    ("options", "has_input", "has_output"), [(["--once"], True, True), ([], False, True), ([], True, False)]
)
def test_map_is_printed_once_on_request_or_without_a_terminal(
    run_cli, terminal, options, has_input, has_output
):
    vars(terminal).update(has_input=has_input, has_output=has_output)
    result = run_cli("map", *options)
    assert (result.exit_code, terminal.screens) == (0, [])
    assert "no cluster" in result.stdout.lower()


@pytest.mark.parametrize(("names", "listed"), [([], "none"), (["shop", "crm"], "shop, crm")])
def test_unknown_cluster_is_answered_with_the_known_ones(run_cli, terminal, names, listed):
    terminal.states = [{**EMPTY, "clusters": [{"id": name} for name in names]}]
    assert run_cli("map", "other").stderr.endswith(
        f"no cluster other in the region. The clusters are: {listed}.\n"
    )
