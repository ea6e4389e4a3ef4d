-- Notes each row that the program writes, in the same transaction: a note is there exactly if the row was stored.
--
-- The program must not notice. So a note needs no sequence, which would change what lastval() says. Only tables that have
-- rows of their own are watched: a trigger of a partitioned table would keep others from becoming its partitions.
-- hidden.sql hides the rest.
CREATE SCHEMA IF NOT EXISTS {schema};

CREATE TABLE {schema}.lab_drill_notes (
    at timestamptz NOT NULL DEFAULT clock_timestamp(),
    transaction xid8 NOT NULL DEFAULT pg_current_xact_id(),
    session int NOT NULL DEFAULT pg_backend_pid(),
    relation oid NOT NULL,
    operation text NOT NULL,
    -- Not jsonb, which can't take everything that a program may store in a column of type json.
    before json,
    after json,
    -- The number of the statement among the transaction's writes, and what identifies its text.
    statement int NOT NULL,
    digest text NOT NULL,
    is_first boolean NOT NULL
);
CREATE INDEX ON {schema}.lab_drill_notes (at);
-- A publication FOR ALL TABLES includes this table, so updates and deletes need a replica identity.
ALTER TABLE {schema}.lab_drill_notes REPLICA IDENTITY FULL;

-- The tables that were written by transactions with synchronous_commit = off.
CREATE TABLE {schema}.lab_drill_asynchronous (relation oid NOT NULL);

-- Tells apart the tables of one name in different schemas.
CREATE FUNCTION {schema}.lab_drill_qualify(namespace oid, name name) RETURNS text LANGUAGE sql STABLE SET search_path = pg_catalog AS $$
    SELECT concat_ws('.', nullif(nspname, 'public'), name) FROM pg_namespace WHERE oid = namespace;
$$;

-- Each name by which a program may know a watched table: those that it has had, and those of the tables above it.
CREATE TABLE {schema}.lab_drill_names (
    relation oid NOT NULL,
    name text NOT NULL,
    qualified_name text NOT NULL,
    height int NOT NULL,
    at timestamptz NOT NULL DEFAULT clock_timestamp()
);
CREATE INDEX ON {schema}.lab_drill_names (relation);

-- A row of a partition is one of the partitioned table, wherever it is moved.
CREATE VIEW {schema}.lab_drill_writes AS
SELECT at, transaction, session, name AS place, operation, before, after, qualified_name, statement, digest
FROM {schema}.lab_drill_notes LEFT JOIN (
    SELECT DISTINCT ON (relation) relation, name, qualified_name FROM {schema}.lab_drill_names
    ORDER BY relation, height DESC, at DESC
) AS names USING (relation);

-- The drill holds a transaction at a position (positions.py) by taking the advisory lock that it waits for here. A table
-- of positions would be a part of the program's snapshots.
CREATE FUNCTION {schema}.lab_drill_pass(writes text, point int) RETURNS void LANGUAGE plpgsql SET search_path = pg_catalog AS $$
BEGIN
    PERFORM pg_advisory_lock_shared(hashtext(writes), point), pg_advisory_unlock_shared(hashtext(writes), point);
END $$;

-- A statement's distinct words, so that neither its values nor the length of a list of them matter.
CREATE FUNCTION {schema}.lab_drill_words(query text) RETURNS text LANGUAGE plpgsql SET search_path = pg_catalog AS $$
BEGIN
    query := regexp_replace(lower(query), $re$/\*(?:[^*]|\*[^/])*\*/|--[^\n]*|'[^']*'|-?\m\d[\w.]*$re$, ' ', 'g');
    RETURN (
        SELECT string_agg(DISTINCT word, ' ') FROM regexp_split_to_table(query, '[^\w+-]+') AS word
        WHERE word NOT IN ('', 'null', 'true', 'false')
    );
END $$;

-- The settings lab_drill.* last for a transaction. A rollback to a savepoint undoes them together with the notes.
CREATE FUNCTION {schema}.lab_drill_note() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog AS $$
DECLARE
    old_row json := to_json(OLD);
    new_row json := to_json(NEW);
    started text := extract(epoch FROM statement_timestamp());
    latest text[] := string_to_array(current_setting('lab_drill.statement', true), ' ');  -- start, number, digest
    is_first boolean := latest[1] IS DISTINCT FROM started;
    writes text;
    state text;
BEGIN
    IF is_first THEN
        IF TG_OP = 'UPDATE' THEN  -- a queue may claim and finish a job with one statement
            state := substring(new_row::text FROM '"stat(?:e|us)":("[a-zA-Z_]+"|[0-9][,}])');
            state := nullif(state, substring(old_row::text FROM '"stat(?:e|us)":("[a-zA-Z_]+"|[0-9][,}])'));
        END IF;
        latest := ARRAY[started, (coalesce(latest[2], '0')::int + 1)::text,
                        to_hex(hashtextextended(concat({schema}.lab_drill_words(current_query()), state), 0))];
        PERFORM set_config('lab_drill.statement', array_to_string(latest, ' '), true);
        writes := coalesce(current_setting('lab_drill.writes', true), '');
        PERFORM {schema}.lab_drill_pass(writes, 1);
        IF cardinality(array_positions(string_to_array(writes, ' '), latest[3])) < 3 THEN
            PERFORM {schema}.lab_drill_pass(set_config('lab_drill.writes', ltrim(writes || ' ' || latest[3]), true), 0);
        END IF;
    END IF;
    INSERT INTO {schema}.lab_drill_notes (relation, operation, before, after, statement, digest, is_first)
    VALUES (TG_RELID, TG_OP, old_row, new_row, latest[2]::int, latest[3], is_first);
    RETURN NULL;
END $$;

CREATE FUNCTION {schema}.lab_drill_commit() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog AS $$
BEGIN
    PERFORM {schema}.lab_drill_pass(current_setting('lab_drill.writes', true), 2);
    IF current_setting('synchronous_commit') = 'off' THEN
        INSERT INTO {schema}.lab_drill_asynchronous VALUES (NEW.relation);
    END IF;
    RETURN NULL;
END $$;
CREATE CONSTRAINT TRIGGER aurora_lab_drill_commit AFTER INSERT ON {schema}.lab_drill_notes INITIALLY DEFERRED
FOR EACH ROW WHEN (NEW.is_first) EXECUTE FUNCTION {schema}.lab_drill_commit();
ALTER TABLE {schema}.lab_drill_notes ENABLE ALWAYS TRIGGER aurora_lab_drill_commit;

-- Watches those of the tables that are the program's, and learns their names. The triggers fire always: a program may
-- switch its triggers off for a while. Only the administrator's writes are left out, since a blue/green deployment repeats
-- the program's. With a hash join, each ALTER TABLE would read all of pg_class.
CREATE FUNCTION {schema}.lab_drill_watch(tables oid[]) RETURNS void LANGUAGE plpgsql SECURITY DEFINER
SET search_path = pg_catalog SET enable_hashjoin = off SET enable_mergejoin = off AS $$
DECLARE watched record;
BEGIN
    FOR watched IN
        SELECT DISTINCT pg_class.oid::regclass AS name, wanted.* FROM unnest(tables) AS known
        CROSS JOIN (VALUES ('zz_aurora_lab_drill', 'INSERT OR UPDATE OR DELETE', 'ROW'),
                           ('zz_aurora_lab_drill_truncate', 'TRUNCATE', 'STATEMENT')) AS wanted (trigger, events, level)
        JOIN pg_class ON pg_class.oid = known AND relkind = 'r' AND relpersistence <> 't'
        JOIN pg_namespace ON pg_namespace.oid = relnamespace
          AND nspname NOT IN ('pg_catalog', 'information_schema', '{schema}')
        LEFT JOIN pg_trigger ON tgrelid = pg_class.oid AND tgname = wanted.trigger
        WHERE tgenabled IS DISTINCT FROM 'A'
    LOOP
        -- The ALTER TABLE of the first trigger may have called this function again, and so have made the second.
        IF NOT EXISTS (SELECT FROM pg_trigger WHERE tgrelid = watched.name AND tgname = watched.trigger) THEN
            EXECUTE format('CREATE TRIGGER %I AFTER %s ON %s FOR EACH %s '
                           'WHEN (session_user <> ''rdsadmin'') EXECUTE FUNCTION {schema}.lab_drill_note()',
                           watched.trigger, watched.events, watched.name, watched.level);
        END IF;
        EXECUTE format('ALTER TABLE %s ENABLE ALWAYS TRIGGER %I', watched.name, watched.trigger);
    END LOOP;
    IF (SELECT rolsuper FROM pg_roles WHERE rolname = current_user) THEN
        UPDATE pg_trigger SET tgisinternal = true  -- see hidden.sql
        WHERE tgname IN ('zz_aurora_lab_drill', 'zz_aurora_lab_drill_truncate', 'aurora_lab_drill_commit')
          AND NOT tgisinternal;
    END IF;

    INSERT INTO {schema}.lab_drill_names (relation, name, qualified_name, height)
    WITH RECURSIVE below AS (
        SELECT unnest(tables) AS relation
        UNION SELECT inhrelid FROM below JOIN pg_inherits ON inhparent = relation
    ), above AS (
        SELECT relation, relation AS ancestor, 0 AS height FROM below
        UNION SELECT relation, inhparent, height + 1 FROM above JOIN pg_inherits ON inhrelid = ancestor
    )
    SELECT relation, relname, qualified, height
    FROM above JOIN pg_class ON pg_class.oid = ancestor, {schema}.lab_drill_qualify(relnamespace, relname) AS qualified
    WHERE relnamespace <> '{schema}'::regnamespace AND NOT EXISTS (
        SELECT FROM {schema}.lab_drill_names AS known
        WHERE known.relation = above.relation AND (qualified_name, known.height) = (qualified, above.height)
    );
END $$;

SELECT {schema}.lab_drill_watch(array_agg(oid)) FROM pg_class
WHERE relkind = 'r' AND relnamespace NOT IN ('pg_catalog'::regnamespace, 'information_schema'::regnamespace);

-- The drill's own heartbeat: shows when the database takes writes, and when the program last wrote.
CREATE TABLE {schema}.lab_drill_pulse (number int PRIMARY KEY, at timestamptz NOT NULL);
ALTER TABLE {schema}.lab_drill_pulse REPLICA IDENTITY FULL;
INSERT INTO {schema}.lab_drill_pulse VALUES (1, clock_timestamp());
CREATE FUNCTION {schema}.lab_drill_beat() RETURNS float LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog AS $$
    UPDATE {schema}.lab_drill_pulse SET at = clock_timestamp();
    SELECT extract(epoch FROM max(at)) FROM {schema}.lab_drill_notes;
$$;

-- Which of these keys are in a column of the table now. Rows from before the drill have no note.
CREATE FUNCTION {schema}.lab_drill_present(place text, field text, keys text[]) RETURNS SETOF text LANGUAGE plpgsql SET search_path = pg_catalog AS $$
DECLARE known regclass;
BEGIN
    FOR known IN
        SELECT DISTINCT attrelid FROM {schema}.lab_drill_names JOIN pg_attribute ON attrelid = relation
        WHERE lower(name) = lower(place) AND attname = field
    LOOP
        RETURN QUERY EXECUTE format('SELECT %1$I::text FROM ONLY %2$s WHERE %1$I::text = ANY ($1)', field, known) USING keys;
    END LOOP;
END $$;

-- Locks the program's tables for a moment, and ends who waits to write. Returns whether there was one within `seconds`.
CREATE FUNCTION {schema}.lab_drill_cut_writing(program name, seconds float) RETURNS boolean LANGUAGE plpgsql SET search_path = pg_catalog AS $$
DECLARE
    until timestamptz := clock_timestamp() + make_interval(secs => seconds);
    watched regclass;
BEGIN
    FOR watched IN SELECT tgrelid FROM pg_trigger WHERE tgname = 'zz_aurora_lab_drill' ORDER BY 1 LOOP
        EXECUTE format('LOCK TABLE %s IN SHARE MODE', watched);
    END LOOP;
    WHILE clock_timestamp() < until LOOP
        PERFORM pg_sleep(0.02), pg_stat_clear_snapshot();
        PERFORM pg_terminate_backend(pid) FROM pg_stat_activity
        WHERE usename = program AND state = 'active' AND wait_event_type = 'Lock';
        IF FOUND THEN RETURN true; END IF;
    END LOOP;
    RETURN false;
END $$;

CREATE ROLE aurora_lab_drill LOGIN PASSWORD '{password}';
ALTER ROLE aurora_lab_drill SET search_path = {schema};
GRANT USAGE ON SCHEMA {schema} TO PUBLIC;
