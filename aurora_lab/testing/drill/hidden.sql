-- Hides what recorder.sql has made from the program and its tools: pg_dump, migrations, whatever compares schemas. They
-- leave out pg_catalog, where it is. Only a superuser can do all this.

-- pg_dump leaves out what belongs to an extension.
ALTER EXTENSION plpgsql ADD EVENT TRIGGER aurora_lab_drill;
-- Hide the drill's DDL from the program's own event triggers, too. The setting needs PostgreSQL 17.
DO $$ BEGIN
    IF current_setting('server_version_num')::int >= 170000 THEN
        ALTER FUNCTION {schema}.lab_drill_watch(oid[]) SET event_triggers = off;
    END IF;
END $$;

-- Like a foreign key's, the drill's triggers are internal, so nobody lists or dumps them. But only a superuser may
-- switch those off: ALTER TABLE … DISABLE TRIGGER ALL would fail. While such a statement runs, they are like any other.
CREATE FUNCTION {schema}.lab_drill_show() RETURNS event_trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog AS $$
DECLARE statement text;
BEGIN
    GET DIAGNOSTICS statement = PG_CONTEXT;  -- names the statement if a function runs it
    statement := lower(current_query() || ' ' || statement);
    IF statement ~ '\y(en|dis)able\s+trigger\s+all\y' THEN
        UPDATE pg_trigger SET tgisinternal = false FROM pg_class
        WHERE pg_class.oid = tgrelid AND starts_with(tgname, 'zz_aurora_lab_drill')
          AND strpos(statement, lower(relname)) > 0;
    END IF;
END $$;
CREATE EVENT TRIGGER aurora_lab_drill_all ON ddl_command_start WHEN TAG IN ('ALTER TABLE') EXECUTE FUNCTION {schema}.lab_drill_show();
ALTER EVENT TRIGGER aurora_lab_drill_all ENABLE ALWAYS;
ALTER EXTENSION plpgsql ADD EVENT TRIGGER aurora_lab_drill_all;
