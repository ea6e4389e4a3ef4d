-- How a stock PostgreSQL server keeps writes to itself until COMMIT, as DSQL's query processors do (FACTS 10.5).
--
-- The first statement of a transaction block that writes to a table (or locks rows of it) makes a private copy of
-- the table: a temporary one with the same name, which hides it. The transaction goes on with that, and nobody waits
-- for anybody. At COMMIT what differs is written to the real table. All transactions are REPEATABLE READ: so
-- PostgreSQL itself refuses that, where another transaction has committed a change of the same row meanwhile.
--
-- Which rows of a copy differ, PostgreSQL knows: `cmin` is the command of the transaction that wrote a row, and that
-- of the rows that were not touched is the command that made the copy. `xmax` is set where a row was locked.
--
-- Tables that foreign keys connect are copied together, with the keys. The views that show them are made anew.

CREATE SCHEMA IF NOT EXISTS sys;
GRANT USAGE ON SCHEMA sys TO PUBLIC;

CREATE OR REPLACE FUNCTION sys.lab_key(relation oid) RETURNS text LANGUAGE sql STABLE AS $$
    SELECT string_agg(quote_ident(attname), ', ' ORDER BY array_position(indkey::int2[], attnum))
    FROM pg_catalog.pg_index JOIN pg_catalog.pg_attribute ON attrelid = indrelid AND attnum = ANY (indkey)
    WHERE indrelid = relation AND indisprimary
$$;

CREATE OR REPLACE FUNCTION sys.lab_columns(relation oid) RETURNS text LANGUAGE sql STABLE AS $$
    SELECT string_agg(quote_ident(attname), ', ' ORDER BY attnum)
    FROM pg_catalog.pg_attribute
    WHERE attrelid = relation AND attnum > 0 AND NOT attisdropped AND attgenerated = ''
$$;

-- The tables that foreign keys connect with these, and these.
CREATE OR REPLACE FUNCTION sys.lab_connected(relations oid[]) RETURNS oid[] LANGUAGE sql STABLE AS $$
    WITH RECURSIVE connected AS (
        SELECT unnest(relations) AS relation
        UNION
        SELECT CASE conrelid WHEN relation THEN confrelid ELSE conrelid END
        FROM connected JOIN pg_catalog.pg_constraint ON contype = 'f' AND relation IN (conrelid, confrelid)
    )
    SELECT coalesce(array_agg(relation), '{}') FROM connected
$$;

-- Every schema of the client's, those of its path first: in it, each table can be named without its schema.
CREATE OR REPLACE FUNCTION sys.lab_path() RETURNS text LANGUAGE sql STABLE AS $$
    SELECT string_agg(quote_ident(nspname), ', ' ORDER BY array_position(current_schemas(false), nspname))
    FROM pg_catalog.pg_namespace WHERE nspname !~ '^(pg_|information_schema$|sys$)'
$$;

-- Numbers of GENERATED ALWAYS AS IDENTITY are given by the real table's sequence, and by nobody else.
CREATE OR REPLACE FUNCTION sys.lab_only_default() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER AS $$
DECLARE
    given bigint;
BEGIN
    BEGIN
        given := currval(TG_ARGV[1]);
    EXCEPTION WHEN object_not_in_prerequisite_state THEN
        given := NULL;
    END;
    IF (to_jsonb(NEW) ->> TG_ARGV[0])::bigint IS DISTINCT FROM given THEN
        RAISE EXCEPTION 'cannot insert a non-DEFAULT value into column "%"', TG_ARGV[0] USING ERRCODE = '428C9';
    END IF;
    RETURN NEW;
END $$;

-- A private copy of one table; returns the command that made it, or nothing for an empty one.
CREATE OR REPLACE FUNCTION sys.lab_copy(relation oid, space text, own text) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    copy text := format('pg_temp.%I', own);
    made text;
    privilege text;
    owned record;
BEGIN
    EXECUTE format('CREATE TEMP TABLE %I (LIKE %I.%1$I INCLUDING ALL EXCLUDING IDENTITY) ON COMMIT DROP', own, space);
    EXECUTE format('INSERT INTO %s (%s) SELECT %2$s FROM %I.%I', copy, sys.lab_columns(relation), space, own);
    EXECUTE format('SELECT cmin::text FROM %s LIMIT 1', copy) INTO made;
    FOR owned IN
        SELECT attname, attidentity, pg_get_serial_sequence(format('%I.%I', space, own), attname) AS sequence
        FROM pg_catalog.pg_attribute WHERE attrelid = relation AND attidentity <> '' AND NOT attisdropped
    LOOP
        EXECUTE format('ALTER TABLE %s ALTER %I SET DEFAULT nextval(%L)', copy, owned.attname, owned.sequence);
        IF owned.attidentity = 'a' THEN
            EXECUTE format(
                'CREATE TRIGGER only_default BEFORE INSERT ON %s FOR EACH ROW EXECUTE FUNCTION sys.lab_only_default(%L, %L)',
                copy, owned.attname, owned.sequence);
        END IF;
    END LOOP;
    FOREACH privilege IN ARRAY ARRAY['SELECT', 'INSERT', 'UPDATE', 'DELETE'] LOOP
        IF has_table_privilege(session_user, relation, privilege) THEN
            EXECUTE format('GRANT %s ON %s TO %I', privilege, copy, session_user);
        END IF;
    END LOOP;
    RETURN coalesce(made, '');
END $$;

-- Make private copies of those of `names` that are tables and not among `taken`, with all that is connected with them.
-- `written`: each is written to.
CREATE OR REPLACE FUNCTION sys.lab_take(names text[], taken oid[], written boolean)
RETURNS TABLE (relation oid, space text, own text, made text) LANGUAGE plpgsql SECURITY DEFINER AS $$
DECLARE
    path text := current_setting('search_path');
    wanted oid[];
    definitions text[];
    definition text;
    connected boolean;
    kind "char";
BEGIN
    SELECT array_agg(DISTINCT c.oid) INTO wanted
    FROM unnest(names) AS name JOIN pg_catalog.pg_class c ON c.oid = to_regclass(name)
    WHERE c.oid >= 16384 AND relkind IN ('r', 'v') AND relpersistence = 'p' AND relnamespace <> 'sys'::regnamespace;
    IF wanted <@ taken OR wanted IS NULL THEN
        RETURN;
    END IF;
    -- Most clients have neither foreign keys nor views, and need not wait for them.
    connected := EXISTS (SELECT FROM pg_catalog.pg_constraint WHERE contype = 'f')
        OR EXISTS (SELECT FROM pg_catalog.pg_class WHERE relkind = 'v' AND relowner <> 10);
    IF connected THEN
        wanted := sys.lab_connected(wanted);
        -- Definitions are text: they are read while each name means the real table, and carried out when it means the copy.
        PERFORM set_config('search_path', sys.lab_path() || ', pg_temp', true);
        definitions := sys.lab_definitions(wanted, wanted || taken);
        PERFORM set_config('search_path', path, true);
    END IF;
    FOR relation, space, own, kind IN
        SELECT c.oid, nspname, relname, relkind
        FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace
        WHERE c.oid = ANY (wanted) AND c.oid <> ALL (taken)
    LOOP
        IF kind = 'v' THEN
            RAISE EXCEPTION 'To write or lock rows through the view % is not implemented by this local Aurora region.', own
                USING ERRCODE = '0A000', HINT = 'Use the table that it shows.';
        END IF;
        IF EXISTS (
            SELECT FROM pg_catalog.pg_class c
            WHERE relname = own AND c.oid <> relation AND relkind IN ('r', 'v') AND relnamespace <> 'sys'::regnamespace
        ) THEN
            RAISE EXCEPTION 'To write to % in a transaction block, while another schema has a table of that name, is not implemented by this local Aurora region.', own
                USING ERRCODE = '0A000';
        END IF;
        IF sys.lab_key(relation) IS NULL THEN
            CONTINUE WHEN NOT written;
            RAISE EXCEPTION 'To write to a table without a primary key in a transaction block is not implemented by this local Aurora region.'
                USING ERRCODE = '0A000', HINT = format('Give %s a primary key.', own);
        END IF;
        made := sys.lab_copy(relation, space, own);
        RETURN NEXT;
    END LOOP;
    IF NOT connected THEN
        RETURN;
    END IF;
    PERFORM set_config('search_path', 'pg_temp, ' || sys.lab_path(), true);
    FOREACH definition IN ARRAY definitions LOOP
        EXECUTE definition;
    END LOOP;
    PERFORM set_config('search_path', path, true);
    -- Views have copies too, which nothing is written from.
    FOR relation, space, own IN
        SELECT v.oid, n.nspname, v.relname
        FROM pg_catalog.pg_class v JOIN pg_catalog.pg_namespace n ON n.oid = v.relnamespace
        WHERE v.relkind = 'v' AND v.relpersistence = 'p' AND v.relname IN (
            SELECT t.relname FROM pg_catalog.pg_class t WHERE t.relkind = 'v' AND t.relnamespace = pg_my_temp_schema())
    LOOP
        made := NULL;
        RETURN NEXT;
    END LOOP;
END $$;

-- How the copies get the foreign keys of `wanted`, and the views that show any of `copied`.
CREATE OR REPLACE FUNCTION sys.lab_definitions(wanted oid[], copied oid[]) RETURNS text[] LANGUAGE sql STABLE AS $$
    WITH RECURSIVE shows AS (
        SELECT refobjid AS shown, ev_class AS view
        FROM pg_catalog.pg_depend JOIN pg_catalog.pg_rewrite r ON r.oid = objid
        WHERE classid = 'pg_rewrite'::regclass AND refclassid = 'pg_class'::regclass AND refobjid <> ev_class
    ), views AS (
        SELECT view, 1 AS depth FROM shows WHERE shown = ANY (copied)
        UNION
        SELECT shows.view, depth + 1 FROM views JOIN shows ON shown = views.view
    ), ordered AS (
        SELECT view, max(depth) AS depth FROM views GROUP BY view
    ), definitions AS (
        SELECT 0 AS depth, format('ALTER TABLE pg_temp.%I ADD CONSTRAINT %I %s', relname, conname, pg_get_constraintdef(f.oid)) AS text
        FROM pg_catalog.pg_constraint f JOIN pg_catalog.pg_class c ON c.oid = conrelid
        WHERE contype = 'f' AND conrelid = ANY (wanted)
        UNION ALL
        SELECT depth, format('CREATE OR REPLACE TEMP VIEW %I AS %s', relname, pg_get_viewdef(view))
        FROM ordered JOIN pg_catalog.pg_class c ON c.oid = view
        UNION ALL
        SELECT depth, format('GRANT SELECT ON pg_temp.%I TO %I', relname, session_user)
        FROM ordered JOIN pg_catalog.pg_class c ON c.oid = view WHERE has_table_privilege(session_user, view, 'SELECT')
    )
    SELECT coalesce(array_agg(text ORDER BY depth, text), '{}') FROM definitions
$$;

-- The processes whose transactions use one of these tables, or the table of one of these indexes.
CREATE OR REPLACE FUNCTION sys.lab_users(names text[]) RETURNS SETOF int LANGUAGE sql STABLE SECURITY DEFINER AS $$
    WITH named AS (SELECT to_regclass(name)::oid AS relation FROM unnest(names) AS name)
    SELECT DISTINCT pid FROM pg_catalog.pg_locks
    WHERE pid <> pg_backend_pid() AND relation >= 16384 AND relation IN (
        SELECT relation FROM named UNION SELECT indrelid FROM pg_catalog.pg_index JOIN named ON indexrelid = relation)
$$;

-- Foreign keys are checked when all tables have been written.
CREATE OR REPLACE FUNCTION sys.lab_defer_keys() RETURNS void LANGUAGE plpgsql SECURITY DEFINER AS $$
DECLARE
    command text;
BEGIN
    FOR command IN
        SELECT format('ALTER TABLE %s ALTER CONSTRAINT %I DEFERRABLE', conrelid::regclass, conname)
        FROM pg_catalog.pg_constraint WHERE contype = 'f' AND NOT condeferrable
    LOOP
        EXECUTE command;
    END LOOP;
END $$;

-- Tables, those first that others refer to least: a row is parted from one that goes before that goes.
CREATE OR REPLACE FUNCTION sys.lab_order(relations oid[])
RETURNS TABLE (relation oid, stored text, copy text, referenced boolean) LANGUAGE sql STABLE AS $$
    WITH RECURSIVE refers AS (
        SELECT confrelid AS target, conrelid AS source FROM pg_catalog.pg_constraint WHERE contype = 'f'
        UNION
        SELECT confrelid, source FROM refers JOIN pg_catalog.pg_constraint ON contype = 'f' AND conrelid = target
    )
    SELECT c.oid, format('%I.%I', nspname, relname), format('pg_temp.%I', relname), count(source) > 0
    FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace LEFT JOIN refers ON target = c.oid
    WHERE c.oid = ANY (relations) GROUP BY c.oid, nspname, relname ORDER BY count(source), c.oid
$$;

-- Rows that others refer to are changed in place: to remove one would remove those. `changed` is a condition.
CREATE OR REPLACE FUNCTION sys.lab_change(relation oid, stored text, copy text, key text, changed text) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    settable text;
BEGIN
    SELECT string_agg(quote_ident(attname), ', ' ORDER BY attnum) INTO settable
    FROM pg_catalog.pg_attribute
    WHERE attrelid = relation AND attnum > 0 AND NOT attisdropped AND attgenerated = '' AND attidentity <> 'a'
        AND NOT EXISTS (SELECT FROM pg_catalog.pg_index WHERE indrelid = relation AND indisprimary AND attnum = ANY (indkey));
    EXECUTE format('DELETE FROM %s WHERE (%s) NOT IN (SELECT %2$s FROM %s)', stored, key, copy);
    IF settable IS NULL THEN
        RETURN;
    END IF;
    EXECUTE format(
        'UPDATE %s AS r SET (%s) = (SELECT %2$s FROM %s AS c WHERE (%s) = (%s)) WHERE (%s) IN (SELECT %6$s FROM %3$s WHERE %7$s)',
        stored, settable, copy, regexp_replace(key, '(^|, )', '\1c.', 'g'), regexp_replace(key, '(^|, )', '\1r.', 'g'),
        key, changed);
EXCEPTION WHEN unique_violation THEN
    -- Two rows may have changed places.
    SET LOCAL session_replication_role = replica;
    EXECUTE format('DELETE FROM %s WHERE (%s) NOT IN (SELECT %2$s FROM %s WHERE NOT %s)', stored, key, copy, changed);
    SET LOCAL session_replication_role = origin;
END $$;

-- Write what differs in the private copies to the tables: what DSQL's adjudicator decides about (FACTS 10.5).
CREATE OR REPLACE FUNCTION sys.lab_adjudicate(relations oid[], mades text[]) RETURNS void
LANGUAGE plpgsql SECURITY DEFINER AS $$
DECLARE
    taken record;
    columns text;
    key text;
    made text;
    changed text;
BEGIN
    -- One at a time: two that write the same rows in another order would wait for each other.
    PERFORM pg_advisory_xact_lock(1146307916);
    -- A changed row is deleted and inserted. If that were counted after a cell's end, an undo would take it for a loss.
    PERFORM pg_stat_force_next_flush();
    SET CONSTRAINTS ALL DEFERRED;
    FOR taken IN SELECT * FROM sys.lab_order(relations) LOOP
        key := sys.lab_key(taken.relation);
        columns := sys.lab_columns(taken.relation);
        made := mades[array_position(relations, taken.relation)];
        changed := CASE made WHEN '' THEN 'true' ELSE format('(NOT cmin = %L::cid)', made) END;
        EXECUTE format(
            'SELECT FROM %s WHERE (%s) IN (SELECT %2$s FROM %s WHERE NOT %s AND xmax <> ''0''::xid) FOR UPDATE',
            taken.stored, key, taken.copy, changed);
        BEGIN
            IF taken.referenced THEN
                PERFORM sys.lab_change(taken.relation, taken.stored, taken.copy, key, changed);
            ELSE
                EXECUTE format(
                    'DELETE FROM %s WHERE (%s) NOT IN (SELECT %2$s FROM %s WHERE NOT %s)',
                    taken.stored, key, taken.copy, changed);
            END IF;
            EXECUTE format(
                'INSERT INTO %s (%s) OVERRIDING SYSTEM VALUE SELECT %2$s FROM %s WHERE %s AND (%s) NOT IN (SELECT %5$s FROM %1$s)',
                taken.stored, columns, taken.copy, changed, key);
        EXCEPTION WHEN unique_violation THEN
            -- The copy was free of duplicates: the other row has been committed meanwhile.
            RAISE EXCEPTION 'a key was taken meanwhile' USING ERRCODE = '40001';
        END;
    END LOOP;
    SET CONSTRAINTS ALL IMMEDIATE;
END $$;

CREATE TABLE IF NOT EXISTS sys.jobs (
    job_id text PRIMARY KEY, status text NOT NULL, details text, job_type text NOT NULL, object_id oid,
    object_name text, start_time timestamptz NOT NULL, update_time timestamptz NOT NULL
);
GRANT SELECT ON sys.jobs TO PUBLIC;

CREATE OR REPLACE FUNCTION sys.lab_note_job(job text, made oid) RETURNS void LANGUAGE sql SECURITY DEFINER AS $$
    INSERT INTO sys.jobs
    SELECT job, 'completed', '', 'INDEX_BUILD', made, format('%s.%s', nspname, relname), now(), clock_timestamp()
    FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace WHERE c.oid = made
$$;

-- Makes the index at once: there is nobody that a build could hold up for long.
CREATE OR REPLACE FUNCTION sys.lab_create_index(command text, job text) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    before oid := (SELECT max(indexrelid) FROM pg_catalog.pg_index);
BEGIN
    EXECUTE command;
    PERFORM sys.lab_note_job(job, max(indexrelid)) FROM pg_catalog.pg_index WHERE indexrelid > before;
    RETURN job;
END $$;

CREATE OR REPLACE FUNCTION sys.lab_note_validation(job text, failure text) RETURNS text
LANGUAGE sql SECURITY DEFINER AS $$
    INSERT INTO sys.jobs VALUES (
        job, CASE failure WHEN '' THEN 'completed' ELSE 'failed' END, failure, 'VALIDATE_CONSTRAINT', NULL, NULL, now(),
        clock_timestamp()) RETURNING job_id
$$;

-- A row that violates the constraint fails the job, not the statement.
CREATE OR REPLACE FUNCTION sys.lab_validate(command text, job text) RETURNS text LANGUAGE plpgsql AS $$
BEGIN
    EXECUTE command;
    RETURN sys.lab_note_validation(job, '');
EXCEPTION WHEN integrity_constraint_violation THEN
    RETURN sys.lab_note_validation(job, SQLERRM);
END $$;

CREATE OR REPLACE PROCEDURE sys.wait_for_job(job text) LANGUAGE plpgsql AS $$
BEGIN
    IF NOT EXISTS (SELECT FROM sys.jobs WHERE job_id = job) THEN
        RAISE EXCEPTION 'job % does not exist', job USING ERRCODE = '42704';
    END IF;
END $$;
