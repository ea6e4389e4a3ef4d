"""Records what clicks do to a region, and checks that the shown code does the same to fresh regions."""

from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from dataclasses import dataclass
from urllib.parse import urlsplit

from playwright.sync_api import Browser

from aurora_lab.common.home import Home
from support.console.page import ConsolePage, ShownCode, open_console, serve_console
from support.console.regions import StartRegion, fake_region
from support.console.scripts import LANGUAGES, ScriptRunner
from support.console.state import (
    State,
    describe_state,
    find_differences,
    wait_for_stable_state,
    wait_until_empty,
)

Describe = Callable[[Home], State]


@dataclass(frozen=True)
class Step:
    code: ShownCode
    state: State
    """What the region was like once the action had finished."""


class RecordingConsole(ConsolePage):
    def __init__(self, console: ConsolePage, describe: Describe) -> None:
        super().__init__(console.page, console.home)
        self._describe = describe
        self.steps: list[Step] = []

    def perform(self, action: str, button: str) -> State:
        """Submit the form of `action`, wait until the region has finished, and return its state."""
        assert urlsplit(self.page.url).path.endswith(f"/actions/{action}")
        code = self.submit(button)
        assert code is not None, "the banner has no code"
        return self.record(code)

    def record(self, code: ShownCode) -> State:
        self.steps.append(Step(code, wait_for_stable_state(lambda: self._describe(self.home))))
        return self.steps[-1].state


@dataclass(frozen=True)
class Recorder:
    browser: Browser
    runner: ScriptRunner

    @contextmanager
    def record_and_replay(
        self,
        prepare: Callable[[Home], object] = lambda _home: None,
        *,
        start_region: StartRegion = fake_region,
        describe: Describe = describe_state,
        serve: Callable[[Home], AbstractContextManager[str]] = serve_console,
    ) -> Iterator[RecordingConsole]:
        """Yield the console of a new region. Afterwards, run each step's code in two more, one for each language.

        `prepare` creates what each of the three regions starts with.
        """
        with start_region() as home:
            prepare(home)
            with serve(home) as url, open_console(self.browser, url, home) as page:
                console = RecordingConsole(page, describe)
                yield console
        assert console.steps
        for language in LANGUAGES:
            with start_region() as home:
                prepare(home)
                for step in console.steps:
                    self._replay(home, step, language, describe)

    def _replay(self, home: Home, step: Step, language: str, describe: Describe) -> None:
        script = step.code.scripts[language]
        self.runner.run(home, language, script)
        wait_until_empty(
            lambda: find_differences(describe(home), step.state), f"this leads to the same state:\n{script}"
        )
