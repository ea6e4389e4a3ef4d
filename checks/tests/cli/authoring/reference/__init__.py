"""Tests of the generated reference pages.

The modules below have no `test_<module>.py`. They are tested through the pages that they produce.

commands.py      test_pages.py
lab.py           test_pages.py
"""
