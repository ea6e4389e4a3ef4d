"""A class on a JupyterHub: signing in, the learners' reports, and the service with the teacher's pages."""
