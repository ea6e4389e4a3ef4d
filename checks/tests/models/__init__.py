"""Tests of `aurora_lab.models`.

The modules below have no `test_<module>.py`. Their tests are in the files on the right. A bare file name is in
this folder, and any other path is relative to `checks/tests/`.

break_even.py  test_billing.py cli/region/test_bill.py
plan_table.py  test_plan.py cli/region/test_bill.py
usage.py       test_price_book.py test_billing.py emulator/client/test_metering.py
"""
