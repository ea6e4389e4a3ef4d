"""Drawing primitives for maps, bills and plots: theme colors, SVG text and HTML images."""

import base64

from aurora_lab.common.html_text import markup

TEXT_COLOR = "var(--al-ink)"
DIM_TEXT_COLOR = "var(--al-dim)"
BACKGROUND_COLOR = "var(--al-ground)"
THEME_CSS = (
    "--al-ink:var(--jp-ui-font-color1,var(--vscode-editor-foreground,#1f2430));"
    "--al-dim:var(--jp-ui-font-color2,var(--vscode-descriptionForeground,#5b6370));"
    "--al-ground:var(--jp-layout-color1,var(--vscode-editor-background,#ffffff));"
    "--al-panel:var(--jp-layout-color2,var(--vscode-editorWidget-background,#eef0f3))"
)
"""JupyterLab's and VS Code's colors. Elsewhere, and in a static image, they fall back to a light theme."""


IS_DARK_CSS = "min(1,var(--jp-shadow-base-lightness,0))"
"""1 in JupyterLab's dark theme, otherwise 0. It uses the only numeric variable that differs between themes."""
IMAGE_STYLE = f"max-width:100%;filter:invert({IS_DARK_CSS}) hue-rotate(calc(180deg*{IS_DARK_CSS}))"
"""An image can't follow the page's theme, so a dark theme inverts its lightness and keeps its hues."""


def svg_text(
    x: float,
    y: float,
    content: str,
    size: int,
    color: str = TEXT_COLOR,
    *,
    bold: bool = False,
    max_width: float = 0,
    anchor: str = "",
) -> str:
    """Return a <text> element. If `max_width` is given, the content is truncated to fit."""
    weight = " font-weight='bold'" if bold else ""
    anchor_attribute = f" text-anchor='{anchor}'" if anchor else ""
    truncated = _truncate_middle(content, chars_that_fit(max_width, size, bold)) if max_width else content
    position = f"x='{round(x, 1):g}' y='{round(y, 1):g}'"
    return markup(
        t"<text {position:safe} font-size='{size}'{weight:safe} fill='{color}'{anchor_attribute:safe}>"
        t"{truncated}</text>"
    )


def chars_that_fit(max_width: float, size: int, bold: bool = False) -> float:
    """Estimate how many characters fit into a width. The exact number depends on the font."""
    return max_width / (size * (0.63 if bold else 0.55))


def _truncate_middle(content: str, max_chars: float) -> str:
    """Shorten text in the middle, because related names often differ only at the end."""
    if len(content) <= max_chars:
        return content
    length = max(2, int(0.88 * max_chars) - 1)  # The ellipsis and the digits of generated names are wide.
    head_length = length // 2
    return f"{content[:head_length]}…{content[len(content) - (length - head_length) :]}"


def html_image(content: str | bytes, width: int, alt_text: str, subtype: str = "svg+xml") -> str:
    """Return an <img> element, at most `width` pixels wide, with the content embedded.

    Inline SVG wouldn't do, because Jupyter strips its markup from a notebook that the user hasn't run, leaving only the
    text. An image is always shown.
    """
    data = base64.b64encode(content.encode() if isinstance(content, str) else content).decode()
    return markup(
        t'<img alt="{alt_text}" width="{width}" style="{IMAGE_STYLE}" '
        t'src="data:image/{subtype};base64,{data}">'
    )
