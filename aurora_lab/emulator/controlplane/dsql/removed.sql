-- A key that was written since BEGIN is a conflict for whoever inserts it, also where the row has gone again meanwhile.
--
-- PostgreSQL compares versions of a row, and of one that came and went since the snapshot nothing is left to compare. So
-- the keys of removed rows are kept. Whoever inserts one of them meets the note in its index; where the note is newer than
-- the snapshot, PostgreSQL refuses that as it refuses a change of a changed row.

DROP EVENT TRIGGER IF EXISTS lab_keys;

CREATE TABLE IF NOT EXISTS sys.lab_removed (relation oid, key bigint, PRIMARY KEY (relation, key));
-- Nobody has a transaction open yet that could need them.
TRUNCATE sys.lab_removed;

-- The newest transaction that has removed a row. A sequence shows to everybody what is so now, whatever their snapshot.
CREATE SEQUENCE IF NOT EXISTS sys.lab_last_removal;

-- A statement on the keys of a transition table's rows.
CREATE OR REPLACE FUNCTION sys.lab_keys(relation oid, rows text) RETURNS text LANGUAGE sql STABLE AS $$
    SELECT format('SELECT DISTINCT %s::oid, hashtextextended(ROW(%s)::text, 0) FROM %I', relation, sys.lab_key(relation), rows)
$$;

CREATE OR REPLACE FUNCTION sys.lab_note_removed() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER AS $$
DECLARE
    keys text := sys.lab_keys(TG_RELID, 'before');
    changed boolean;
BEGIN
    IF TG_OP = 'UPDATE' THEN
        keys := keys || ' EXCEPT ' || sys.lab_keys(TG_RELID, 'written');
        EXECUTE format('SELECT EXISTS (%s)', keys) INTO changed;
        IF NOT changed THEN
            RETURN NULL;
        END IF;
    END IF;
    -- No later than the rows: who does not see these notes must know that there are some.
    PERFORM pg_advisory_lock(1146307917);
    PERFORM setval('sys.lab_last_removal', greatest(last_value, pg_current_xact_id()::text::bigint))
    FROM sys.lab_last_removal;
    PERFORM pg_advisory_unlock(1146307917);
    EXECUTE 'INSERT INTO sys.lab_removed ' || keys || ' ON CONFLICT (relation, key) DO UPDATE SET key = excluded.key';
    RETURN NULL;
END $$;

CREATE OR REPLACE FUNCTION sys.lab_check_inserted() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER AS $$
DECLARE
    keys text;
BEGIN
    IF (SELECT last_value FROM sys.lab_last_removal) < pg_snapshot_xmin(pg_current_snapshot())::text::bigint THEN
        RETURN NULL;
    END IF;
    keys := sys.lab_keys(TG_RELID, 'written');
    EXECUTE 'INSERT INTO sys.lab_removed ' || keys || ' ON CONFLICT DO NOTHING';
    -- They are there now, and speak for themselves.
    EXECUTE 'DELETE FROM sys.lab_removed WHERE (relation, key) IN (' || keys || ')';
    RETURN NULL;
END $$;

-- Have the tables among these that have a primary key, and do not do so yet, keep what they need.
CREATE OR REPLACE FUNCTION sys.lab_watch_keys(relations oid[]) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    watched regclass;
BEGIN
    FOR watched IN
        SELECT c.oid FROM pg_catalog.pg_class c
        WHERE c.oid = ANY (relations) AND relkind = 'r' AND relpersistence = 'p' AND c.oid >= 16384
            AND relnamespace <> 'sys'::regnamespace AND sys.lab_key(c.oid) IS NOT NULL
            AND NOT EXISTS (SELECT FROM pg_catalog.pg_trigger WHERE tgrelid = c.oid AND tgname = 'lab_inserted')
    LOOP
        EXECUTE format(
            'CREATE TRIGGER lab_removed AFTER DELETE ON %s REFERENCING OLD TABLE AS before '
            'FOR EACH STATEMENT EXECUTE FUNCTION sys.lab_note_removed()', watched);
        EXECUTE format(
            'CREATE TRIGGER lab_rekeyed AFTER UPDATE ON %s REFERENCING OLD TABLE AS before NEW TABLE AS written '
            'FOR EACH STATEMENT EXECUTE FUNCTION sys.lab_note_removed()', watched);
        EXECUTE format(
            'CREATE TRIGGER lab_inserted AFTER INSERT ON %s REFERENCING NEW TABLE AS written '
            'FOR EACH STATEMENT EXECUTE FUNCTION sys.lab_check_inserted()', watched);
        -- DSQL has no triggers, and \d shows none.
        UPDATE pg_catalog.pg_trigger SET tgisinternal = true
        WHERE tgrelid = watched AND tgname IN ('lab_removed', 'lab_rekeyed', 'lab_inserted');
    END LOOP;
END $$;

CREATE OR REPLACE FUNCTION sys.lab_watch_new_keys() RETURNS event_trigger LANGUAGE plpgsql SECURITY DEFINER AS $$
BEGIN
    PERFORM sys.lab_watch_keys(ARRAY(
        SELECT objid FROM pg_event_trigger_ddl_commands() WHERE classid = 'pg_class'::regclass));
END $$;

CREATE EVENT TRIGGER lab_keys ON ddl_command_end
    WHEN TAG IN ('CREATE TABLE', 'ALTER TABLE')
    EXECUTE FUNCTION sys.lab_watch_new_keys();

SELECT sys.lab_watch_keys(ARRAY(SELECT oid FROM pg_catalog.pg_class));
