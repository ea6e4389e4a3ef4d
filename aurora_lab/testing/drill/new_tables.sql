-- After recorder.sql: watches each table from the moment that the program creates it.
CREATE FUNCTION {schema}.lab_drill_watch_new() RETURNS event_trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog AS $$
BEGIN
    PERFORM {schema}.lab_drill_watch(array_agg(objid)) FROM pg_event_trigger_ddl_commands() WHERE object_type = 'table';
END $$;
CREATE EVENT TRIGGER aurora_lab_drill ON ddl_command_end
    WHEN TAG IN ('CREATE TABLE', 'CREATE TABLE AS', 'SELECT INTO', 'CREATE SCHEMA', 'ALTER TABLE')
    EXECUTE FUNCTION {schema}.lab_drill_watch_new();
ALTER EVENT TRIGGER aurora_lab_drill ENABLE ALWAYS;
