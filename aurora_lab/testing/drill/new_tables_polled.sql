-- Instead of new_tables.sql, for a master user who may not create event triggers, as on a server without `rdsutils`
-- (macOS). The heartbeat looks for new tables. Their first rows have no note, like rows from before the drill.
CREATE OR REPLACE FUNCTION {schema}.lab_drill_beat() RETURNS float LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog AS $$
    SELECT {schema}.lab_drill_watch(array_agg(oid)) FROM pg_class
    WHERE relkind = 'r' AND relpersistence <> 't' AND oid NOT IN (SELECT relation FROM {schema}.lab_drill_names)
      AND relnamespace NOT IN ('pg_catalog'::regnamespace, 'information_schema'::regnamespace, '{schema}'::regnamespace)
    HAVING count(*) > 0;
    UPDATE {schema}.lab_drill_pulse SET at = clock_timestamp();
    SELECT extract(epoch FROM max(at)) FROM {schema}.lab_drill_notes;
$$;
