"""Builds HTML and SVG from t-strings, so that text is escaped unless the template says otherwise."""

from html import escape
from string.templatelib import Template, convert


def markup(template: Template) -> str:
    """Return the template with its values escaped, except for `{value:safe}`, which is markup already."""
    parts = []
    for part in template:
        if isinstance(part, str):
            parts.append(part)
        elif part.format_spec == "safe":
            parts.append(part.value)
        else:
            parts.append(escape(format(convert(part.value, part.conversion), part.format_spec)))
    return "".join(parts)
