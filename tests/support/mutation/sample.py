"""Draws a uniform sample from the mutants that mutmut's operators can make of the package and the checks."""

from __future__ import annotations

import random
from dataclasses import dataclass
from difflib import SequenceMatcher
from pathlib import Path

import libcst as cst
from mutmut.mutation.mutators import mutation_operators

FOLDERS = ("aurora_lab", "checks")
NODE_SHARE = 0.03
"""Only this random share of the syntax nodes is mutated, which saves minutes and favors no mutant."""
CHANGES_OF_CASE = ("string.lower", "string.upper")
"""They only repeat the mutant that changes the same string to XXstringXX."""


@dataclass(frozen=True)
class Mutant:
    path: str
    line: int
    old: str
    new: str

    def apply(self, source: str) -> str:
        lines = source.splitlines(keepends=True)
        before, rest = "".join(lines[: self.line - 1]), "".join(lines[self.line - 1 :])
        if not rest.startswith(self.old):
            raise ValueError(f"{self.path} has changed since the sample was drawn")
        return before + self.new + rest.removeprefix(self.old)


def draw(root: Path, seed: int, count: int) -> list[Mutant]:
    generator = random.Random(seed)
    candidates = []
    for path in sorted(path for folder in FOLDERS for path in (root / folder).rglob("*.py")):
        module = cst.parse_module(path.read_text(encoding="utf-8"))
        for node, in_comparison in _mutable_nodes(module):
            if generator.random() < NODE_SHARE:
                candidates += [(path, module, node, each) for each in _mutations(node, in_comparison)]
    return [
        _as_mutant(str(path.relative_to(root)), module.code, module.deep_replace(node, mutation).code)
        for path, module, node, mutation in generator.sample(candidates, count)
    ]


def _mutable_nodes(node: cst.CSTNode, in_comparison: bool = False):
    """Yield the nodes outside annotations and wording, each with whether a comparison uses it."""
    if isinstance(node, cst.Annotation) or (_has_words(node) and not in_comparison):
        return
    yield node, in_comparison
    for child in node.children:
        yield from _mutable_nodes(child, in_comparison or isinstance(node, cst.Comparison))


def _has_words(node: cst.CSTNode) -> bool:
    match node:
        case cst.SimpleString() | cst.FormattedStringText():
            return " " in node.value
        case cst.FormattedString() | cst.ConcatenatedString():
            return any(map(_has_words, node.children))
        case cst.Arg():
            return _has_words(node.value)
    return False


def _mutations(node: cst.CSTNode, in_comparison: bool):
    for node_type, kind, operator in mutation_operators:
        if not isinstance(node, node_type) or kind in CHANGES_OF_CASE:
            continue
        for mutation in operator(node):
            removed = set(node.children) - set(mutation.children)
            removes_only_wording = bool(removed) and all(map(_has_words, removed))
            if in_comparison or not removes_only_wording:
                yield mutation


def _as_mutant(path: str, source: str, mutated: str) -> Mutant:
    old, new = source.splitlines(keepends=True), mutated.splitlines(keepends=True)
    changes = [opcode for opcode in SequenceMatcher(None, old, new).get_opcodes() if opcode[0] != "equal"]
    _, old_start, _, new_start, _ = changes[0]
    _, _, old_end, _, new_end = changes[-1]
    return Mutant(path, old_start + 1, "".join(old[old_start:old_end]), "".join(new[new_start:new_end]))
