"""Tests that a list of the region's endpoints connects, as it does on AWS."""

import pytest

from aurora_lab.emulator.runtime import shims
from support.course.learner_kernel import start_learner_kernel

pytestmark = [pytest.mark.slow, pytest.mark.timeout(600)]

QUERY = "select aurora_db_instance_identifier()"


def test_psycopg_and_psql_find_the_writer_in_a_list_of_hosts():
    with start_learner_kernel("03") as kernel:
        kernel.solve_up_to("03.1")
        kernel.run('os.environ["HOSTS"] = ",".join([f"deleted.{suffix}", *sorted(names, reverse=True)])')
        connect = 'psycopg.connect(host=os.environ["HOSTS"], target_session_attrs="read-write")'
        assert kernel.run(f'print({connect}.execute("{QUERY}").fetchone()[0])').text.strip() == "tickets-1"
        for target in ('"host=$HOSTS"', '-h "$HOSTS"', '"postgresql://${HOSTS//,/:$PGPORT,}:$PGPORT"'):
            script = f'%%bash\nPGTARGETSESSIONATTRS=read-write psql {target} -Atc "{QUERY}"'
            assert kernel.run(script).text.strip() == "tickets-1"
        for command in (
            'PGHOST=$HOSTS psql -h "${HOSTS##*,}"',
            r'psql -h "$HOSTS" -c "\\c - - ${HOSTS##*,}"',
            r'psql -h "${HOSTS##*,}" -c "\\c - - $HOSTS"',
            'printf "[shop]\\nhost=$HOSTS" > services; PGSERVICEFILE=services psql service=shop',
        ):
            if shims.compiled_libraries() or command.startswith("PGHOST"):
                script = f'%%bash\nexport PGTARGETSESSIONATTRS=read-write\n{command} -v ON_ERROR_STOP=1 -qAtc "{QUERY}"'
                assert kernel.run(script).text.strip() == "tickets-1", command
