"""A workshop on one machine, without Docker. Each learner gets a region and a JupyterLab.

    uv run --group workshop jupyterhub -f docker/workshop/jupyterhub_config.py

Learners open http://THIS-MACHINE:8000, choose a name and enter the class's password. The password only keeps out
strangers. All servers run as your user, so a learner can read your files and those of other learners. Run the hub as
a user who owns nothing else, and never as root. Without an HTTPS proxy in front, passwords travel in clear text.
"""

from pathlib import Path

from aurora_lab.workshop.one_server import configure_one_server, configure_passwords, enter_workshop_folder

c = get_config()  # noqa: F821 - defined by JupyterHub
school_sign_in = Path(__file__).absolute().with_name("sign_in.py")

# $WORKSHOP_FOLDER, or ~/aurora-workshop. It holds the hub's files, and one folder per learner under `learners`.
folder = enter_workshop_folder()

if school_sign_in.exists():  # It chooses another of JupyterHub's authenticators, and names the teachers.
    load_subconfig(str(school_sign_in))  # noqa: F821
else:
    # To choose your own passwords, write them to the files `password` and `teacher-password` in the folder.
    configure_passwords(c, folder)

# The teacher's dashboard is at http://THIS-MACHINE:8000/services/class/
configure_one_server(c, folder)
