"""The cases of test_labeled_parameters.py."""

import pytest

pytest.register_assert_rewrite(f"{__name__}.scenarios")
