"""Tests of `aurora_lab.models`.

These modules are tested in files with other names. A path with a folder starts at `checks/tests/`.

break_even.py  test_billing.py cli/region/test_bill.py
plan_table.py  test_plan.py cli/region/test_bill.py
usage.py       test_price_book.py test_billing.py emulator/client/test_metering.py
"""
