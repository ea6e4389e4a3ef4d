"""Converts the entries that earlier releases wrote in a lesson's record, as it is read. It may be another user's."""

from aurora_lab.common.type_aliases import Document


def migrate_entry(entry: Document) -> Document:
    entry.pop("filled_in", None)  # Since cd228cc9, the answer's cell has that.
    # 0f9fba8 stored only a count for each mistake.
    if "last" not in entry and isinstance(counts := entry.get("mistakes"), dict) and counts:
        entry["last"] = {
            "mistake": max(counts, key=lambda name: isinstance(counts[name], int) and counts[name])
        }
    return entry
