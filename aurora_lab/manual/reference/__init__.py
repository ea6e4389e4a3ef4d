"""Generates the pages in `docs/reference/` from the code: `python -m aurora_lab.manual.reference`.

Each page has a module with a function `render()`. `pages.py` lists them.
"""
