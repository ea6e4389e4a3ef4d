"""Tests of the lessons and their checks: solutions, known wrong answers and slips."""
