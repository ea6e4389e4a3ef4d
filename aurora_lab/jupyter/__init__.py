"""JupyterLab as learners get it: its server, our server extensions, and the front end in `static/`."""
