"""Shows the bills of one cluster on Standard and on I/O-Optimized side by side in a notebook."""

from dataclasses import dataclass, replace

from aurora_lab.course.display.cards import MimeBundle
from aurora_lab.course.views.bill_picture import bill_mime_bundle
from aurora_lab.models.break_even import BreakEven
from aurora_lab.models.money import format_money


@dataclass(frozen=True, slots=True)
class StorageTypeBills:
    """Displays as two bars, and a table of the same amounts."""

    comparison: BreakEven
    notes: tuple[str, ...] = ()

    def __repr__(self) -> str:
        standard = self.comparison.standard
        optimized = self.comparison.io_optimized
        rows = [("", "Standard", "I/O-Optimized")]
        rows += [
            (name, format_money(cost), format_money(optimized.section(name)))
            for name, cost in standard.section_totals().items()
        ]
        rows.append(("total", format_money(standard.total), format_money(optimized.total)))
        width = max(len(name) for name, _, _ in rows)
        lines = [f"{name:{width}} {left:>14} {right:>14}" for name, left, right in rows]
        notes = filter(None, (self.comparison.scope, *self.notes, standard.not_included_note))
        return "\n".join([*lines, *(f"note: {note}" for note in notes)])

    def _repr_mimebundle_(self, **_: object) -> MimeBundle:
        bills = [
            replace(self.comparison.standard, title="Standard"),
            replace(self.comparison.io_optimized, title="I/O-Optimized"),
        ]
        return bill_mime_bundle(bills, repr(self))
