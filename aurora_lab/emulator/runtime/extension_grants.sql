
DO $rds$
DECLARE
    member record;
BEGIN
    IF NOT EXISTS (SELECT FROM pg_catalog.pg_roles WHERE rolname = 'rds_superuser') THEN
        RETURN;
    END IF;
    FOR member IN
        SELECT 'FUNCTION ' || p.oid::pg_catalog.regprocedure AS name, 'EXECUTE' AS privilege
        FROM pg_catalog.pg_proc p
        JOIN pg_catalog.pg_depend d ON d.classid = 'pg_catalog.pg_proc'::pg_catalog.regclass AND d.objid = p.oid
        JOIN pg_catalog.pg_extension e ON e.oid = d.refobjid AND d.deptype = 'e' AND e.extname = '{name}'
        WHERE p.prokind = 'f' AND p.proacl IS NOT NULL
          AND NOT pg_catalog.has_function_privilege('rds_superuser', p.oid, 'EXECUTE')
          -- It would log in as the server itself, which may read the lab's passwords.
          AND p.proname <> 'dblink_connect_u'
        UNION ALL
        SELECT pg_catalog.format('FOREIGN DATA WRAPPER %I', w.fdwname), 'USAGE'
        FROM pg_catalog.pg_foreign_data_wrapper w
        JOIN pg_catalog.pg_depend d
          ON d.classid = 'pg_catalog.pg_foreign_data_wrapper'::pg_catalog.regclass AND d.objid = w.oid
        JOIN pg_catalog.pg_extension e ON e.oid = d.refobjid AND d.deptype = 'e' AND e.extname = '{name}'
    LOOP
        EXECUTE pg_catalog.format(
            'GRANT %s ON %s TO rds_superuser WITH GRANT OPTION', member.privilege, member.name);
    END LOOP;
END
$rds$;
