"""Checks a page with axe-core."""

from axe_playwright_python.base import AXE_SCRIPT
from playwright.sync_api import Page

from support.console.page import NARROW, WIDE

VARIANTS = (("light", NARROW), ("dark", WIDE))
RUN_AXE = """async () => {
    const transitions = document.getAnimations().filter(item => item instanceof CSSTransition);
    await Promise.allSettled(transitions.map(item => item.finished));
    return (await axe.run({resultTypes: ["violations"], preload: false})).violations;
}"""


def find_violations(page: Page) -> list[str]:
    """Return the serious and critical violations in all `VARIANTS`."""
    page.evaluate(AXE_SCRIPT)
    findings = []
    for theme, viewport in VARIANTS:
        page.emulate_media(color_scheme=theme)
        page.set_viewport_size(viewport)
        findings += [
            f"{page.url}, {theme}, {viewport['width']} px: {rule['id']}: {node['html']}: {node['failureSummary']}"
            for rule in page.evaluate(RUN_AXE)
            for node in rule["nodes"]
            if node["impact"] in ("serious", "critical")
        ]
    return findings
