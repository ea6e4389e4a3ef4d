"""The forms that change something. `registry.py` lists them, and `base.py` says what each one is."""
