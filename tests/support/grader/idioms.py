"""The ways of writing a cell that the lessons and the learners' pages show. They need the cluster `first`."""

SETUP = """
import os, subprocess, sys
import boto3, psycopg
from aurora_lab import lab
os.environ.update(PGUSER="me", PGPASSWORD="first-steps-1", PGDATABASE="postgres")
rds = boto3.client("rds")
first = lab.cluster("first")
if not rds.describe_db_clusters()["DBClusters"]:
    first.create()
    first.add_instance("first-1")
os.environ["WRITER"] = WRITER = first.describe()["Endpoint"]
"""
LIST = "rds describe-db-clusters --query 'DBClusters[].DBClusterIdentifier' --output text"
TOKEN = "aws dsql generate-db-connect-admin-auth-token --hostname example"

SHELL = {
    "aws": f"aws {LIST} && aws rds wait db-cluster-available --db-cluster-identifier first",
    "aws error": "aws rds describe-db-clusters --db-cluster-identifier none 2>&1; echo $?",
    "aws advice": "aws rds create-db-cluster --db-cluster-identifier x --engine aurora-postgres 2>&1; echo $?",
    "aws profile": f"aws --profile default {LIST} && AWS_PROFILE=default aws {LIST}",
    # The token command shows that the plugin is there, which keeps us-east-1 in the lab.
    "aws plugin": f"{TOKEN} | grep -c Signature && aws --region us-east-1 {LIST}",
    "aws variables": f"export AWS_DEFAULT_REGION=eu-west-1; aws {LIST}; aws configure get region; :",
    "aws descriptors": """
        ask() { aws rds describe-db-clusters --query 'DBClusters[0].Engine' --db-cluster-identifier "$1"; }
        ask file://<(printf first) && printf first >name && ask file://name &&
        ask file:///dev/stdin <name && ask file:///dev/fd/3 3<name
    """,
    "aws in the background": f"aws {LIST} >listed & wait $! && cat listed && rm listed",
    "psql": 'psql -h "$WRITER" -At <<SQL\nselect 1;\nSQL\npsql -h "$WRITER" -Atf /dev/stdin <<<"select 2"',
    "pg_dump": 'pg_dump -h "$WRITER" -Fc -f first.dump && pg_restore --list first.dump | grep -c dbname',
    "loops": """
        for n in $(seq 3); do echo "$((n % 2))"; done | sort | uniq -c | awk '{print $1}' | sed s/1/one/ | tail -1
        until sleep 0; do :; done; echo é | while read -r text; do echo "${#text}"; done
    """,
    "folders": "cd ~/aurora-lab && mkdir -p toyshop && cd toyshop && echo ${PWD#$HOME} && rm $(mktemp)",
    "aurora-lab psql": 'aurora-lab psql first -- -Atc "select 3"',
    "aurora-lab status": "aurora-lab status | grep -c first-1 && aurora-lab events | grep -q first",
    "aurora-lab start": f'aurora-lab start >/dev/null 2>&1 && eval "$(aurora-lab env)" && aws {LIST}',
    "uv": """
        uv run aurora-lab psql first -- -Atc "select 4" && echo 'print(5)' >five.py && uv run --offline five.py
        uv run python -m five && uv run -q -m five
    """,
}
PYTHON = {
    "escapes": "name = 'first'\nlines = !echo {name} $name\n!echo $SHELL $LANG\nlines",
    "bash --out": "%%bash --out output\necho 6",
    "writefile": "%%writefile helper.py\nSEVEN = 7",
    "own module": "import helper\nhelper.SEVEN, output",
    "boto3": "boto3.Session(profile_name='default').client('rds').describe_db_clusters()['DBClusters'][0]['Engine']",
    "psycopg": "with psycopg.connect(host=WRITER) as session:\n    print(session.execute('select 8').fetchall())",
    "packages": "import IPython, aws_advanced_python_wrapper, psycopg_pool, pymysql, sqlalchemy",
    "subprocess": "subprocess.check_output([sys.executable, '-c', 'import boto3; print(9)'])",
    "threads": "import concurrent.futures as f\nf.ThreadPoolExecutor().submit(lab.query, WRITER, 'select 1').result()",
    "await": "import asyncio\nawait asyncio.sleep(0, 10)",
    "lab": "first.writer(), lab.minute() > 0, lab.predict('00.1', 'b').passed, lab.hint('00.1').passed",
    "lab.check": "lab.check('00.2').passed, lab.check('00.6').passed",
    "lab.map": "'first-1' in repr(lab.map())",
}
IDIOMS = {name: f"%%bash\n{script}" for name, script in SHELL.items()} | PYTHON

GRADED_WITH_THEIR_LESSONS = {"%%drill", "mysql", "terraform"}
"""The grader has these programs only for lessons that need them, whose solved notebooks are graded by other tests."""
NOT_IN_AN_ANSWER = {"curl", "git", "%%real_aws"}
"""They install the lab, or need the internet."""
