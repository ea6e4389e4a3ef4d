-- The limits of DSQL's tables and transactions (FACTS 10.11, 10.15, 10.38), refused in DSQL's words.
--
-- What a statement defines is looked at by an event trigger. What it writes is measured by two triggers of each table,
-- which psql does not show. Private copies have none: what a transaction block has written is measured at COMMIT, when
-- it is written to the real tables.

DROP EVENT TRIGGER IF EXISTS lab_definitions;

-- How many bytes a column has, as an expression.
CREATE OR REPLACE FUNCTION sys.lab_size(name text, kind oid) RETURNS text LANGUAGE sql STABLE AS $$
    SELECT format('coalesce(octet_length(%I%s), 0)', name, CASE kind WHEN 'bytea'::regtype THEN '' ELSE '::text' END)
$$;

CREATE OR REPLACE FUNCTION sys.lab_measure() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
    size bigint := (SELECT coalesce(sum(octet_length((w.*)::text)), 0) FROM written w);
    columns text[];
    keys text[];
    largest_row bigint;
    largest_column bigint;
    largest_key bigint;
BEGIN
    -- A statement that writes less than that in all breaks no limit of a row or a key.
    IF size > 1024 THEN
        columns := ARRAY(
            SELECT sys.lab_size(attname, atttypid) FROM pg_catalog.pg_attribute
            WHERE attrelid = TG_RELID AND attnum > 0 AND NOT attisdropped);
        keys := ARRAY(
            SELECT string_agg(sys.lab_size(attname, atttypid), ' + ')
            FROM pg_catalog.pg_index, unnest(indkey::int2[]) WITH ORDINALITY AS key (number, place)
            JOIN pg_catalog.pg_attribute ON attrelid = TG_RELID AND attnum = number
            WHERE indrelid = TG_RELID AND place <= indnkeyatts GROUP BY indexrelid);
        EXECUTE format(
            'SELECT sum(%s), max(%1$s), max(greatest(%s)), max(greatest(%s)) FROM written',
            array_to_string('0'::text || columns, ' + '), array_to_string('0'::text || columns, ', '),
            array_to_string('0'::text || keys, ', '))
        INTO size, largest_row, largest_column, largest_key;
        IF largest_key > 1024 THEN
            RAISE EXCEPTION 'key size too large' USING ERRCODE = '54000';
        ELSIF largest_column > 1048576 THEN
            RAISE EXCEPTION 'maximum column size exceeded' USING ERRCODE = '54000';
        ELSIF largest_row > 2097152 THEN
            RAISE EXCEPTION 'maximum row size exceeded' USING ERRCODE = '54000';
        END IF;
    END IF;
    size := size + coalesce(nullif(current_setting('lab.written', true), ''), '0')::bigint;
    IF size > 10485760 THEN
        RAISE EXCEPTION 'transaction size limit 10mb exceeded'
            USING ERRCODE = '54000', DETAIL = format('Current transaction size %smb > 10mb', round(size / 1048576.0, 2));
    END IF;
    PERFORM set_config('lab.written', size::text, true);
    RETURN NULL;
END $$;

CREATE OR REPLACE FUNCTION sys.lab_measure_writes(relation oid) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    event text;
BEGIN
    FOREACH event IN ARRAY ARRAY['insert', 'update'] LOOP
        EXECUTE format(
            'CREATE TRIGGER lab_%s AFTER %1$s ON %s REFERENCING NEW TABLE AS written '
            'FOR EACH STATEMENT EXECUTE FUNCTION sys.lab_measure()', event, relation::regclass);
    END LOOP;
    -- DSQL has no triggers, and \d shows none.
    UPDATE pg_catalog.pg_trigger SET tgisinternal = true
    WHERE tgrelid = relation AND tgname IN ('lab_insert', 'lab_update');
END $$;

-- The clients' tables among these that are not measured yet.
CREATE OR REPLACE FUNCTION sys.lab_unmeasured(relations oid[]) RETURNS SETOF oid LANGUAGE sql STABLE AS $$
    SELECT c.oid FROM pg_catalog.pg_class c
    WHERE c.oid = ANY (relations) AND NOT EXISTS (
        SELECT FROM pg_catalog.pg_trigger WHERE tgrelid = c.oid AND tgname = 'lab_insert')
$$;

-- Checks the columns that this transaction has defined.
CREATE OR REPLACE FUNCTION sys.lab_check_columns(relations oid[]) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    item record;
BEGIN
    FOR item IN
        SELECT attrelid, attnum, attidentity, indexrelid IS NOT NULL AS is_key,
            information_schema._pg_truetypid(a, t)::regtype AS kind, information_schema._pg_truetypmod(a, t) AS size
        FROM pg_catalog.pg_attribute a JOIN pg_catalog.pg_type t ON t.oid = atttypid
        LEFT JOIN pg_catalog.pg_index ON indexrelid = attrelid AND attnum <= indnkeyatts
        WHERE (attrelid = ANY (relations) OR indrelid = ANY (relations))
            AND attnum > 0 AND NOT attisdropped AND age(a.xmin) <= 0
        ORDER BY is_key, attnum
    LOOP
        IF item.is_key THEN
            IF item.kind = ANY ('{bytea, interval, jsonb, timetz}'::regtype[]) THEN
                RAISE feature_not_supported USING MESSAGE = format('datatype %s is not supported in a key', item.kind);
            END IF;
        ELSIF item.kind <> ALL (
            '{int2, int4, int8, float4, float8, numeric, bpchar, varchar, text, date, time, timetz, timestamp,
              timestamptz, interval, bool, bytea, uuid, json, jsonb, inet, cidr, macaddr, macaddr8}'::regtype[]
        ) AND (SELECT typtype <> 'd' FROM pg_catalog.pg_type WHERE oid = item.kind) THEN
            RAISE feature_not_supported USING MESSAGE = format('datatype %s not supported', item.kind);
        ELSIF item.attidentity <> '' AND item.kind <> 'int8'::regtype THEN
            RAISE feature_not_supported
                USING MESSAGE = format('datatype %s not supported, identity column type must be bigint', item.kind);
        ELSIF item.kind = 'bpchar'::regtype AND item.size - 4 > 4096 THEN
            RAISE 'Datatype limit greater than 4096 bytes not supported for char' USING ERRCODE = '54000';
        ELSIF item.kind = 'varchar'::regtype AND item.size - 4 > 65535 THEN
            RAISE 'Datatype limit greater than 65535 bytes not supported for varchar' USING ERRCODE = '54000';
        END IF;
    END LOOP;
END $$;

-- The arguments are quoted names: the table of an ALTER TABLE, and the columns that it drops.
CREATE OR REPLACE FUNCTION sys.lab_keep_primary_key(relation text[], columns text[]) RETURNS void
LANGUAGE plpgsql AS $$
DECLARE
    key name := (
        SELECT min(attname::text) FROM pg_catalog.pg_constraint
        JOIN pg_catalog.pg_attribute ON attrelid = conrelid AND attnum = ANY (conkey)
        WHERE conrelid = to_regclass(relation[1]) AND contype = 'p'
            AND attname IN (SELECT (parse_ident(name))[1] FROM unnest(columns) AS name));
BEGIN
    IF key IS NOT NULL THEN
        RAISE feature_not_supported USING MESSAGE = format('cannot drop primary key column %s', key);
    END IF;
END $$;

CREATE OR REPLACE FUNCTION sys.lab_check_definition() RETURNS event_trigger LANGUAGE plpgsql SECURITY DEFINER AS $$
DECLARE
    relations oid[] := ARRAY(
        SELECT DISTINCT c.oid
        FROM pg_event_trigger_ddl_commands() AS command
        LEFT JOIN pg_catalog.pg_index ON indexrelid = command.objid
        JOIN pg_catalog.pg_class c ON c.oid = coalesce(indrelid, command.objid)
        WHERE command.classid = 'pg_class'::regclass AND relkind = 'r' AND relpersistence = 'p'
            AND relnamespace <> 'sys'::regnamespace);
BEGIN
    IF TG_TAG = 'CREATE SCHEMA' AND 10 < (
        SELECT count(*) FROM pg_catalog.pg_namespace WHERE nspname !~ '^(pg_|(information_schema|sys|public)$)'
    ) THEN
        RAISE EXCEPTION 'more than 10 schemas not allowed' USING ERRCODE = '54000';
    ELSIF relations = '{}' THEN
        RETURN;
    ELSIF EXISTS (
        SELECT FROM pg_catalog.pg_attribute WHERE attrelid = ANY (relations) AND attnum > 0 AND NOT attisdropped
        GROUP BY attrelid HAVING count(*) > 255
    ) THEN
        RAISE EXCEPTION 'tables can have at most 255 columns' USING ERRCODE = '54011';
    ELSIF EXISTS (SELECT FROM pg_catalog.pg_index WHERE indrelid = ANY (relations) AND indnkeyatts > 8) THEN
        RAISE EXCEPTION 'more than 8 column keys in an index are not supported' USING ERRCODE = '54011';
    ELSIF EXISTS (
        -- That of the primary key is one of them.
        SELECT FROM pg_catalog.pg_index WHERE indrelid = ANY (relations) GROUP BY indrelid HAVING count(*) > 24
    ) THEN
        RAISE EXCEPTION 'more than 24 indexes per table are not allowed' USING ERRCODE = '54000';
    END IF;
    PERFORM sys.lab_check_columns(relations);
    PERFORM sys.lab_measure_writes(relation) FROM sys.lab_unmeasured(relations) AS relation;
END $$;

CREATE EVENT TRIGGER lab_definitions ON ddl_command_end
    WHEN TAG IN ('CREATE SCHEMA', 'CREATE TABLE', 'ALTER TABLE', 'CREATE INDEX')
    EXECUTE FUNCTION sys.lab_check_definition();

-- Tables that exist already.
SELECT sys.lab_measure_writes(relation) FROM sys.lab_unmeasured(ARRAY(
    SELECT oid FROM pg_catalog.pg_class
    WHERE relkind = 'r' AND relpersistence = 'p' AND oid >= 16384 AND relnamespace <> 'sys'::regnamespace)) AS relation;
