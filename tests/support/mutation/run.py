"""Runs mutmut on one area of `areas.toml`, in a temporary copy of the tree, and prints the surviving mutants."""

from __future__ import annotations

import ast
import json
import os
import random
import re
import resource
import shutil
import sys
import tempfile
import tomllib
from collections import Counter
from contextlib import chdir
from difflib import unified_diff
from itertools import takewhile
from pathlib import Path

import click
import libcst as cst
from mutmut.mutation import file_mutation
from mutmut.mutation.diff_apply import get_diff_for_mutant
from mutmut.mutation.file_mutation import create_mutations as create_all_mutations
from mutmut.stats import status_by_exit_code
from mutmut.utils.format_utils import orig_function_and_class_names_from_key

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[2]
AREAS = tomllib.loads((HERE / "areas.toml").read_text(encoding="utf-8"))
EQUIVALENT = {
    line
    for line in (HERE / "equivalent.txt").read_text(encoding="utf-8").splitlines()
    if line and not line.startswith("#")
}
MAX_MEMORY_BYTES = 2 << 30
"""A mutant may build a list without end."""
SETTINGS = {
    # A change of case only repeats the mutant that changes the same string to XXstringXX.
    "disable_mutation_types": ["string.lower", "string.upper"],
    "timeout_constant": ["30"],
    "timeout_multiplier": ["5"],
    "use_git_change_detection": ["false"],
    "pytest_add_cli_args": [
        # pytest starts once for each mutant, so it loads as little as possible.
        *("--disable-plugin-autoload", "-pxdist", "-ptimeout", "-n0", "--assert=plain", "--tb=no"),
        *("-pno:cacheprovider", "-pno:unraisableexception"),
        # This would undo mutmut's order, in which the fastest test comes first.
        "-pno:support.plugins.selection",
        "-mnot (slow or containers or browser or root)",
    ],
}


class Undecorate(ast.NodeTransformer):
    """Rewrites `@decorator def f` as `f = decorator(f)`, because mutmut skips decorated functions.

    It drops `@cache`, which would give a mutant the results of the original.
    """

    def visit_FunctionDef(self, node):
        decorators = [ast.unparse(decorator) for decorator in reversed(node.decorator_list)]
        if any(name.endswith(("staticmethod", "classmethod", ".setter")) for name in decorators):
            return node
        node.decorator_list = []
        decorators = [name for name in decorators if name != "cache"]
        return [node, *(ast.parse(f"{node.name} = {name}({node.name})").body[0] for name in decorators)]


def prepare_source(path):
    tree = Undecorate().visit(ast.parse((ROOT / path).read_text(encoding="utf-8")))
    if path.parts[0] == "checks":
        # Checks are imported under a generated package name, but mutmut expects the name of their path.
        name = ".".join(path.with_suffix("").parts)
        alias = f"import sys; sys.modules[{name!r}] = sys.modules[__name__]; __name__ = {name!r}"
        last_import = max(index for index, node in enumerate(tree.body) if isinstance(node, ast.ImportFrom))
        tree.body[last_import + 1 : last_import + 1] = ast.parse(alias).body
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(ast.unparse(tree), encoding="utf-8")


def wording_nodes(node):
    """Yield the strings that contain a space and that no comparison uses, and all nodes inside them."""
    if isinstance(node, cst.SimpleString | cst.FormattedString):
        inside = list(file_mutation._walk(node))
        texts = (
            part.value for part in inside if isinstance(part, cst.SimpleString | cst.FormattedStringText)
        )
        if any(" " in text for text in texts):
            yield from inside
    elif not isinstance(node, cst.Comparison) and not is_startswith_call(node):
        for child in node.children:
            yield from wording_nodes(child)


def is_startswith_call(node):
    return (
        isinstance(node, cst.Call)
        and isinstance(node.func, cst.Attribute)
        and node.func.attr.value == "startswith"
    )


def changes_only_wording(mutation, wording):
    removed = set(mutation.original_node.children) - set(mutation.mutated_node.children)
    values = {node.value if isinstance(node, cst.Arg) else node for node in removed}
    return mutation.original_node in wording or (bool(values) and values <= wording)


def function_name(mutation):
    """Return the name of the function or method that the mutation is in, or "" if there is none."""
    function = mutation.contained_by_top_level_function
    return function.name.value if isinstance(function, cst.FunctionDef) else ""


def list_functions(settings):
    """Map each file of an area to the names of its functions to mutate. No names means all."""
    return {
        path.relative_to(ROOT): names
        for pattern, *names in map(str.split, settings["code"])
        for path in sorted(ROOT.glob(pattern))
    }


def filter_mutations(functions, skip, sample, seed):
    """Make mutmut generate only the chosen mutants. It has no settings for that."""

    def create_mutations(filename, *args):
        module, mutations, *rest = create_all_mutations(filename, *args)
        wording = set(wording_nodes(module))
        names = functions[Path(filename)]
        generator = random.Random(f"{seed} {filename}")
        chosen = [
            mutation
            for mutation in mutations
            if (name := function_name(mutation))
            and (not names or name in names)
            and not re.fullmatch(skip, name)
            and generator.random() < sample
            and not changes_only_wording(mutation, wording)
        ]
        return module, chosen, *rest

    file_mutation.create_mutations = create_mutations


def count_equal(old, new):
    return len(list(takewhile(bool, map(str.__eq__, old, new))))


def short_name(path):
    return f"{path.parent.name}/{path.name}"


def describe(path, function, diff):
    """Return a mutant as one line that doesn't depend on its number, such as `drill/run.py f: if a «< → <=» b:`."""
    old, new = (" ".join(line[1:] for line in diff[2:] if line[:1] == sign).split() for sign in "-+")
    start = count_equal(old, new)
    end = count_equal(old[start:][::-1], new[start:][::-1])
    change = " → ".join(" ".join(words[start : len(words) - end])[:80] for words in (old, new))
    line = " ".join([*old[:start][-4:], f"«{change}»", *old[len(old) - end :][:4]])
    return f"{short_name(path)} {function}: {line}"


def describe_mutation(path, mutation):
    function = mutation.contained_by_top_level_function
    mutant = function.deep_replace(mutation.original_node, mutation.mutated_node)
    old, new = (cst.Module([node]).code.splitlines() for node in (function, mutant))
    return describe(path, function.name.value, list(unified_diff(old, new)))


def find_stale_entries(paths):
    """Return the entries of `equivalent.txt` that no mutant of these files matches, or whose file is in no area."""
    known_files = {short_name(path) for area in AREAS.values() for path in list_functions(area)}
    stale = {entry for entry in EQUIVALENT if entry.partition(" ")[0] not in known_files}
    for path in paths:
        entries = {entry for entry in EQUIVALENT if entry.startswith(f"{short_name(path)} ")}
        if not entries:
            continue
        names = {entry.split()[1].removesuffix(":") for entry in entries}
        _, mutations, *_ = create_all_mutations(str(path), path.read_text(encoding="utf-8"))
        stale |= entries - {
            describe_mutation(path, mutation) for mutation in mutations if function_name(mutation) in names
        }
    return stale


def report(paths):
    counts = Counter()
    for path in paths:
        results = json.loads(Path(f"mutants/{path}.meta").read_text(encoding="utf-8"))["exit_code_by_key"]
        for mutant, exit_code in results.items():
            # A timeout is no kill, because a busy machine can cause it.
            status = status_by_exit_code[exit_code]
            if status != "killed":
                function, _ = orig_function_and_class_names_from_key(mutant)
                line = describe(path, function, get_diff_for_mutant(mutant, path=path).splitlines())
                if line in EQUIVALENT:
                    status = "equivalent"
                else:
                    print(f"{status}: {line}")
            counts[status] += 1
    for entry in sorted(find_stale_entries(paths)):
        print(f"stale in equivalent.txt: {entry}")
    total = counts.total() - counts["equivalent"]
    share = f" ({counts['killed'] / total:.0%})" if total else ""
    print(f"Killed {counts['killed']} of {total}{share}. All mutants: {dict(counts)}")


def isolate_environment(scratch):
    """Leave a mutant no variable that names a folder of the user's."""
    home = scratch / "home"
    home.mkdir()
    (scratch / "tmp").mkdir()
    path = os.environ["PATH"]
    os.environ.clear()
    os.environ.update(PATH=path, LANG="C.UTF-8", HOME=str(home), TMPDIR=str(scratch / "tmp"))
    os.environ.update(AURORA_LAB_HOME=str(home / "lab"), AWS_EC2_METADATA_DISABLED="true")
    os.environ.update({f"XDG_{kind}_HOME": str(home / kind) for kind in ("CACHE", "CONFIG", "DATA", "STATE")})
    tempfile.tempdir = None


@click.command(help=__doc__)
@click.argument("area", type=click.Choice(list(AREAS)))
@click.option("--sample", type=click.FloatRange(0, 1), default=1.0, help="The share of mutants to run.")
@click.option("--seed", default=1, help="Selects the sample.")
@click.option("--only", default="", help="Mutate only the files whose path contains this text.")
@click.option("--workers", default=1)
def main(area, sample, seed, only, workers):
    settings = AREAS[area]
    if os.geteuid() == 0:
        raise click.ClickException("A mutant may delete the wrong file. Run this as an ordinary user.")
    if settings.get("destructive") and os.access(ROOT, os.W_OK):
        raise click.ClickException(
            "These mutants delete files and end processes. Run this as a user that you have created for it, "
            "and that can read this checkout but not write to it."
        )
    functions = {path: names for path, names in list_functions(settings).items() if only in str(path)}
    if not functions:
        raise click.ClickException(f"No file of the area {area} has {only!r} in its path.")
    with tempfile.TemporaryDirectory(prefix="mut-") as scratch, chdir(scratch):
        isolate_environment(Path(scratch))
        for name in ("aurora_lab", "checks", "docker", "docs", "lessons", "solutions", "tests"):
            shutil.copytree(ROOT / name, f"mutants/{name}")
        shutil.copy(ROOT / "pyproject.toml", "mutants")
        for path in functions:
            prepare_source(path)
        config = {
            **SETTINGS,
            "source_paths": map(str, functions),
            "pytest_add_cli_args_test_selection": settings["tests"],
        }
        lines = [f"{key} = " + "\n  ".join(values) for key, values in config.items()]
        Path("setup.cfg").write_text("\n".join(["[mutmut]", *lines]), encoding="utf-8")
        if sys.platform == "linux":
            resource.setrlimit(resource.RLIMIT_DATA, (MAX_MEMORY_BYTES, MAX_MEMORY_BYTES))
        filter_mutations(functions, settings.get("skip", ""), sample, seed)
        from mutmut.__main__ import cli as mutmut  # The import reads the settings.

        mutmut(["run", f"--max-children={workers}"], standalone_mode=False)
        report(functions)


if __name__ == "__main__":
    main()
