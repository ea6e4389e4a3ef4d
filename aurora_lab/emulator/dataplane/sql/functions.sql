-- Aurora's own functions and views, run as superuser in every database that there is.
--
-- They live in pg_catalog, as on Aurora, so that they are found with any search_path and so that pg_dump leaves
-- them out. Nothing is granted or revoked on them: pg_dump would write that down.
--
-- What differs from instance to instance cannot be in the database, which all instances share. It lies in
-- small files, which the region replaces by rename and a server reads relative to its data directory:
--     ../../topology.json           who the writer is, and who the readers are
--     ../../storage.json            the storage nodes, and how far the log of each reaches
--     ../../global.json             the Regions of a global database, and how far each is
--     ../<cluster_name>.d/identity  the identifier of this instance
-- A user can change neither, and cannot set cluster_name, so no session can be made to show another name.

SET allow_system_table_mods = on;

CREATE OR REPLACE FUNCTION pg_catalog.aurora_version() RETURNS text
LANGUAGE sql STABLE PARALLEL SAFE
SET search_path = pg_catalog, pg_temp
AS $$ SELECT current_setting('server_version') || '.1' $$;

CREATE OR REPLACE FUNCTION pg_catalog.aurora_db_instance_identifier() RETURNS text
LANGUAGE sql STABLE SECURITY DEFINER
SET search_path = pg_catalog, pg_temp
AS $$
    SELECT coalesce(
        pg_read_file('../' || current_setting('cluster_name') || '.d/identity', 0, 128, true),
        current_setting('cluster_name'))
$$;

-- The storage nodes are the lab's own matter: on Aurora nobody sees them. On the writer the positions are those
-- of now; a reader shows what the region has measured last.
CREATE OR REPLACE FUNCTION pg_catalog.aurora_lab_storage_nodes(
    OUT storage_node text,
    OUT availability_zone text,
    OUT state text,
    OUT scl pg_lsn
) RETURNS SETOF record
LANGUAGE sql STABLE SECURITY DEFINER ROWS 6
SET search_path = pg_catalog, pg_temp
AS $$
    SELECT n.name, n.zone,
           CASE WHEN r.state = 'streaming' AND n.state IN ('starting', 'catching-up', 'idle') THEN 'in-sync'
                ELSE n.state END,
           greatest('0/0'::pg_lsn + n.scl, r.flush_lsn)
    FROM jsonb_to_recordset(
        coalesce(nullif(pg_read_file('../../storage.json', 0, 1048576, true), ''), '{}')::jsonb -> 'nodes'
    ) AS n (name text, zone text, state text, scl numeric)
    LEFT JOIN LATERAL (
        SELECT * FROM pg_stat_replication r WHERE r.application_name = n.name ORDER BY r.pid DESC LIMIT 1
    ) r ON NOT pg_is_in_recovery()
    ORDER BY n.name
$$;

-- The volume is one protection group: its VCL is the PGCL, the highest position that four of six have reached.
-- The VDL is the end of the last record up to there, and never before a commit that was confirmed.
CREATE OR REPLACE FUNCTION pg_catalog.aurora_lab_volume_status(
    OUT epoch bigint,
    OUT pgcl pg_lsn,
    OUT vcl pg_lsn,
    OUT vdl pg_lsn,
    OUT write_quorum boolean,
    OUT read_quorum boolean
) RETURNS SETOF record
LANGUAGE sql STABLE SECURITY DEFINER ROWS 1
SET search_path = pg_catalog, pg_temp
AS $$
    WITH published AS (
        SELECT nullif(pg_read_file('../../storage.json', 0, 1048576, true), '')::jsonb AS volume
    ), inserted AS MATERIALIZED (
        -- Before the nodes are asked: mostly they have it by then.
        SELECT CASE WHEN NOT pg_is_in_recovery() THEN pg_current_wal_insert_lsn() END AS position,
               CASE WHEN NOT pg_is_in_recovery() THEN pg_current_wal_flush_lsn() END AS flushed
    ), nodes AS MATERIALIZED (
        SELECT n.* FROM inserted CROSS JOIN LATERAL aurora_lab_storage_nodes() n
        WHERE inserted.position IS NOT NULL OR pg_is_in_recovery()
    ), complete AS (
        SELECT (SELECT scl FROM nodes ORDER BY scl DESC OFFSET 3 LIMIT 1) AS vcl,
               count(*) FILTER (WHERE state = 'in-sync') AS in_sync,
               count(*) FILTER (WHERE state NOT IN ('killed', 'paused', 'cut', 'destroyed')) AS answering
        FROM nodes
    )
    SELECT (p.volume ->> 'epoch')::bigint, c.vcl, c.vcl,
           CASE WHEN i.position <= c.vcl THEN i.position
                ELSE least(greatest('0/0'::pg_lsn + (p.volume ->> 'vdl')::numeric, i.flushed), c.vcl) END,
           c.in_sync >= 4, c.answering >= 3
    FROM published p, inserted i, complete c
    WHERE p.volume IS NOT NULL
$$;

-- The names and the order of the columns are documented, their SQL types are not (FACTS 7.30, 7.32). These are
-- what tools in the wild read. Columns that the documentation calls "not used" are NULL.
-- An instance knows itself and, as the writer, each reader that streams from it. Of the others it shows its own
-- position in the log. A lag is what the region has measured last (lag_ms) or, where the writer knows of a worse
-- one, that: a reader by itself cannot tell a long silence of the writer from a long delay.
CREATE OR REPLACE FUNCTION pg_catalog.aurora_replica_status(
    OUT server_id text,
    OUT session_id text,
    OUT durable_lsn bigint,
    OUT highest_lsn_rcvd bigint,
    OUT current_read_lsn bigint,
    OUT cur_replay_latency_in_usec bigint,
    OUT active_txns bigint,
    OUT is_current boolean,
    OUT last_transport_error integer,
    OUT last_error_timestamp timestamptz,
    OUT last_update_timestamp timestamptz,
    OUT feedback_xmin bigint,
    OUT feedback_epoch bigint,
    OUT replica_lag_in_msec double precision,
    OUT log_stream_speed_in_kib_per_second double precision,
    OUT log_buffer_sequence_number bigint,
    OUT oldest_read_view_trx_id bigint,
    OUT oldest_read_view_lsn bigint,
    OUT pending_read_ios bigint,
    OUT read_ios bigint,
    OUT iops bigint,
    OUT cpu double precision
) RETURNS SETOF record
LANGUAGE sql STABLE SECURITY DEFINER ROWS 16
SET search_path = pg_catalog, pg_temp
AS $$
    WITH published AS MATERIALIZED (
        SELECT *
        FROM jsonb_to_recordset(
            coalesce(nullif(pg_read_file('../../topology.json', 0, 1048576, true), ''), '[]')::jsonb
        ) AS t (server_id text, resource_id text, role text, session_id text, lag_ms double precision)
    ), own AS MATERIALIZED (
        SELECT current_setting('cluster_name') AS resource_id,
               reader,
               (CASE WHEN reader THEN pg_last_wal_receive_lsn() ELSE pg_current_wal_flush_lsn() END - '0/0')::bigint
                   AS received,
               (CASE WHEN reader THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_flush_lsn() END - '0/0')::bigint
                   AS applied,
               (SELECT count(*) FROM pg_stat_activity
                WHERE backend_type = 'client backend' AND xact_start IS NOT NULL AND pid <> pg_backend_pid())
                   AS transactions,
               (SELECT sum(blks_read)::bigint FROM pg_stat_database) AS reads
        FROM (SELECT pg_is_in_recovery() AS reader) AS r
    ), durable AS MATERIALIZED (
        SELECT CASE WHEN NOT o.reader THEN (SELECT (vdl - '0/0')::bigint FROM aurora_lab_volume_status()) END AS position
        FROM own o
    ), instance AS (
        SELECT p.server_id, p.resource_id, p.role = 'writer' AS writer, p.session_id, p.lag_ms FROM published p
        UNION ALL
        -- An instance that nobody has published yet knows at least itself.
        SELECT aurora_db_instance_identifier(), o.resource_id, NOT o.reader, NULL, NULL FROM own o
        WHERE NOT EXISTS (SELECT FROM published p WHERE p.resource_id = o.resource_id)
    ), seen AS (
        SELECT i.*, o.reader AS on_reader, o.received, o.applied, o.transactions, o.reads,
               i.resource_id = o.resource_id AS here,
               (s.flush_lsn - '0/0')::bigint AS flushed,
               (s.replay_lsn - '0/0')::bigint AS replayed,
               s.backend_xmin,
               coalesce(greatest(extract(epoch FROM s.replay_lag) * 1000, i.lag_ms), 0) AS lag
        FROM instance i
        CROSS JOIN own o
        LEFT JOIN LATERAL (
            SELECT * FROM pg_stat_replication r WHERE r.application_name = i.resource_id ORDER BY r.pid DESC LIMIT 1
        ) s ON NOT o.reader
    )
    SELECT server_id,
           CASE WHEN writer THEN 'MASTER_SESSION_ID'
                ELSE coalesce(nullif(session_id, ''), md5(resource_id)::uuid::text) END,
           coalesce(least(applied, durable.position), applied),
           CASE WHEN NOT writer THEN coalesce(flushed, received) END,
           coalesce(replayed, applied),
           CASE WHEN writer THEN NULL ELSE (lag * 1000)::bigint END,
           CASE WHEN here THEN transactions ELSE 0 END,
           NULL::boolean,
           0,
           NULL::timestamptz,
           CASE WHEN here THEN NULL ELSE clock_timestamp() END,
           CASE WHEN NOT writer THEN coalesce(backend_xmin::text::bigint, 0) END,
           CASE WHEN NOT writer THEN 0::bigint END,
           CASE WHEN NOT writer THEN round(lag::numeric, 3)::double precision END,
           CASE WHEN NOT writer THEN 0::double precision END,
           0::bigint,
           NULL::bigint,
           coalesce(replayed, applied),
           0::bigint,
           CASE WHEN here THEN reads ELSE 0 END,
           NULL::bigint,
           0::double precision
    FROM seen CROSS JOIN durable
    ORDER BY NOT writer, server_id
$$;

-- A cluster that belongs to no global database has no rows here.
CREATE OR REPLACE FUNCTION pg_catalog.aurora_global_db_status(
    OUT aws_region text,
    OUT highest_lsn_written bigint,
    OUT durability_lag_in_msec bigint,
    OUT rpo_lag_in_msec bigint,
    OUT last_lag_calculation_time timestamptz,
    OUT feedback_epoch bigint,
    OUT feedback_xmin bigint
) RETURNS SETOF record
LANGUAGE sql STABLE SECURITY DEFINER ROWS 2
SET search_path = pg_catalog, pg_temp
AS $$
    SELECT aws_region, lsn, durable, rpo, "at", 0::bigint, xmin
    FROM jsonb_to_recordset(
        coalesce(nullif(pg_read_file('../../global.json', 0, 1048576, true), ''), '{}')::jsonb -> 'regions'
    ) AS r (aws_region text, lsn bigint, durable bigint, rpo bigint, "at" timestamptz, xmin bigint)
$$;

CREATE OR REPLACE FUNCTION pg_catalog.aurora_global_db_instance_status(
    OUT server_id text,
    OUT session_id text,
    OUT aws_region text,
    OUT durable_lsn bigint,
    OUT highest_lsn_rcvd bigint,
    OUT feedback_epoch bigint,
    OUT feedback_xmin bigint,
    OUT oldest_read_view_lsn bigint,
    OUT visibility_lag_in_msec double precision
) RETURNS SETOF record
LANGUAGE sql STABLE SECURITY DEFINER ROWS 3
SET search_path = pg_catalog, pg_temp
AS $$
    SELECT server_id, session_id, aws_region, durable_lsn, received, CASE WHEN xmin IS NOT NULL THEN 0::bigint END, xmin,
           read_view, visible
    FROM jsonb_to_recordset(
        coalesce(nullif(pg_read_file('../../global.json', 0, 1048576, true), ''), '{}')::jsonb -> 'instances'
    ) AS i (server_id text, session_id text, aws_region text, durable_lsn bigint, received bigint, xmin bigint,
            read_view bigint, visible double precision)
$$;

-- Cluster cache management is not built: nothing is ever sent.
CREATE OR REPLACE FUNCTION pg_catalog.aurora_ccm_status(
    OUT buffers_sent_last_minute bigint,
    OUT buffers_found_last_minute bigint,
    OUT buffers_sent_last_scan bigint,
    OUT buffers_found_last_scan bigint,
    OUT buffers_sent_current_scan bigint,
    OUT buffers_found_current_scan bigint,
    OUT current_scan_progress bigint
) RETURNS SETOF record
LANGUAGE sql STABLE ROWS 1
SET search_path = pg_catalog, pg_temp
AS $$
    SELECT 0::bigint, 0::bigint, 0::bigint, 0::bigint, 0::bigint, 0::bigint, 0::bigint
$$;

CREATE OR REPLACE FUNCTION pg_catalog.aurora_list_builtins(
    OUT "Name" text,
    OUT "Result data type" text,
    OUT "Argument data types" text,
    OUT "Type" text,
    OUT "Volatility" text,
    OUT "Parallel" text,
    OUT "Security" text,
    OUT "Description" text
) RETURNS SETOF record
LANGUAGE sql STABLE
SET search_path = pg_catalog, pg_temp
AS $$
    SELECT proname::text,
           pg_get_function_result(oid),
           pg_get_function_arguments(oid),
           'func',
           CASE provolatile WHEN 'i' THEN 'immutable' WHEN 's' THEN 'stable' ELSE 'volatile' END,
           CASE proparallel WHEN 's' THEN 'safe' WHEN 'r' THEN 'restricted' ELSE 'unsafe' END,
           CASE WHEN prosecdef THEN 'definer' ELSE 'invoker' END,
           obj_description(oid, 'pg_proc')
    FROM pg_proc
    WHERE pronamespace = 'pg_catalog'::regnamespace AND starts_with(proname, 'aurora_')
      AND NOT starts_with(proname, 'aurora_lab_')
    ORDER BY proname
$$;

-- A crash is first answered by a restart in place, not by a failover (FACTS 4.14): the function kills its own
-- server process, and PostgreSQL then ends all others, recovers from its log and goes on. The kinds differ on
-- Aurora in what crashes beside the database; their names are case-insensitive.
CREATE OR REPLACE FUNCTION pg_catalog.aurora_inject_crash(crash_type text) RETURNS text
LANGUAGE plpgsql VOLATILE SECURITY DEFINER
SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF lower(crash_type) IS NULL OR lower(crash_type) NOT IN ('instance', 'dispatcher', 'node') THEN
        RAISE invalid_parameter_value USING
            MESSAGE = format('invalid crash type: %s', coalesce(quote_literal(crash_type), 'NULL')),
            HINT = 'A crash type is ''instance'', ''dispatcher'' or ''node''.';
    END IF;
    IF NOT pg_has_role(session_user, 'rds_superuser', 'MEMBER') THEN
        RAISE insufficient_privilege USING
            MESSAGE = 'permission denied for function aurora_inject_crash',
            HINT = 'Members of rds_superuser, such as the master user, may crash an instance.';
    END IF;
    COPY (SELECT 1) TO PROGRAM 'kill -9 $PPID';
    PERFORM pg_sleep(5);
    RETURN 'the instance did not crash';
END
$$;

-- The volume is one protection group, so each of its six storage nodes has one block of it.
CREATE OR REPLACE FUNCTION pg_catalog.aurora_show_volume_status(OUT disks integer, OUT nodes integer)
LANGUAGE sql STABLE
SET search_path = pg_catalog, pg_temp
AS $$ SELECT 6, 6 $$;

-- The other faults are the region's work (controlplane/clusters/injections.py). A request is a file in the cluster's own
-- folder, which the region removes once the fault has begun. The two helpers have their caller's rights, so only
-- the functions below them get that far.
CREATE OR REPLACE FUNCTION pg_catalog.aurora_lab_inject(
    called text, targets text[], percentage double precision, seconds integer, delay double precision[]
) RETURNS void
LANGUAGE plpgsql VOLATILE
SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    request text := '../../injections/' || gen_random_uuid();
BEGIN
    IF NOT pg_has_role(session_user, 'rds_superuser', 'MEMBER') THEN
        RAISE insufficient_privilege USING
            MESSAGE = 'permission denied for function ' || called,
            HINT = 'Members of rds_superuser, such as the master user, may inject faults.';
    END IF;
    IF (percentage BETWEEN 0 AND 100) IS NOT TRUE THEN
        RAISE invalid_parameter_value USING MESSAGE = 'percentage_of_failure must be between 0 and 100';
    END IF;
    IF (seconds >= 0) IS NOT TRUE THEN
        RAISE invalid_parameter_value USING MESSAGE = 'time_interval must be 0 or more seconds';
    END IF;
    EXECUTE format(
        'COPY (SELECT %L) TO PROGRAM %L',
        jsonb_build_object('targets', targets, 'percentage', percentage, 'seconds', seconds, 'delay_ms', delay),
        format('mkdir -p ../../injections && cat > %1$s.new && mv %1$s.new %1$s.asked', request));
    FOR attempt IN 1..1500 LOOP
        PERFORM pg_sleep(0.02);
        IF pg_stat_file(request || '.asked', true) IS NULL THEN
            RETURN;
        END IF;
    END LOOP;
    EXECUTE format('COPY (SELECT WHERE false) TO PROGRAM %L', format('rm -f %s.asked', request));
    RAISE object_not_in_prerequisite_state USING
        MESSAGE = 'the region did not begin the fault within 30 seconds',
        HINT = 'Try again when the cluster and its instances are available.';
END
$$;

CREATE OR REPLACE FUNCTION pg_catalog.aurora_lab_node_at(index integer, is_disk boolean) RETURNS text[]
LANGUAGE plpgsql STABLE
SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    nodes text[] := ARRAY['a1', 'a2', 'b1', 'b2', 'c1', 'c2'];
BEGIN
    IF is_disk IS NULL THEN
        RAISE invalid_parameter_value USING MESSAGE = 'is_disk must be true (a disk) or false (a storage node)';
    END IF;
    IF (index BETWEEN 0 AND cardinality(nodes) - 1) IS NOT TRUE THEN
        RAISE invalid_parameter_value USING
            MESSAGE = format('index must be between 0 and %s', cardinality(nodes) - 1),
            HINT = 'aurora_show_volume_status() shows how many disks and storage nodes there are.';
    END IF;
    IF NOT EXISTS (SELECT FROM aurora_replica_status() WHERE session_id = 'MASTER_SESSION_ID') THEN
        RAISE feature_not_supported USING
            MESSAGE = 'in this lab, a secondary cluster has no storage nodes',
            HINT = 'Inject the fault into the primary cluster.';
    END IF;
    RETURN ARRAY[nodes[index + 1]];
END
$$;

CREATE OR REPLACE FUNCTION pg_catalog.aurora_inject_replica_failure(
    percentage_of_failure double precision, time_interval integer, replica_name text
) RETURNS void
LANGUAGE plpgsql VOLATILE SECURITY DEFINER
SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    readers text[];
BEGIN
    SELECT array_agg(resource_id) INTO readers
    FROM jsonb_to_recordset(
        coalesce(nullif(pg_read_file('../../topology.json', 0, 1048576, true), ''), '[]')::jsonb
    ) AS t (server_id text, resource_id text, role text)
    WHERE role = 'reader' AND lower(replica_name) IN ('', server_id);
    IF readers IS NULL THEN
        RAISE invalid_parameter_value USING
            MESSAGE = 'this cluster has no Aurora Replica'
                      || CASE WHEN replica_name = '' THEN '' ELSE ' named ' || quote_nullable(replica_name) END,
            HINT = 'Give the server_id of a reader in aurora_replica_status(), or an empty string for all readers.';
    END IF;
    PERFORM aurora_lab_inject('aurora_inject_replica_failure', readers, percentage_of_failure, time_interval, NULL);
END
$$;

CREATE OR REPLACE FUNCTION pg_catalog.aurora_inject_disk_failure(
    percentage_of_failure double precision, index integer, is_disk boolean, time_interval integer
) RETURNS void
LANGUAGE sql VOLATILE SECURITY DEFINER
SET search_path = pg_catalog, pg_temp
AS $$
    SELECT aurora_lab_inject(
        'aurora_inject_disk_failure', aurora_lab_node_at(index, is_disk), percentage_of_failure, time_interval, NULL)
$$;

CREATE OR REPLACE FUNCTION pg_catalog.aurora_inject_disk_congestion(
    percentage_of_failure double precision, index integer, is_disk boolean, time_interval integer,
    minimum double precision, maximum double precision
) RETURNS void
LANGUAGE plpgsql VOLATILE SECURITY DEFINER
SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF (0 <= minimum AND minimum < maximum AND maximum <= 100) IS NOT TRUE THEN
        RAISE invalid_parameter_value USING
            MESSAGE = 'minimum and maximum must be between 0 and 100 milliseconds, and maximum greater than minimum';
    END IF;
    PERFORM aurora_lab_inject('aurora_inject_disk_congestion', aurora_lab_node_at(index, is_disk),
                              percentage_of_failure, time_interval, ARRAY[minimum, maximum]);
END
$$;

-- Two statistics are PostgreSQL's views, whose columns differ by version, with Aurora's own columns after them.
-- They have their caller's rights, as the views do. What PostgreSQL doesn't count is NULL; it counts the blocks of
-- temporary tables with those from storage. There is no Optimized Reads cache, so nothing is ever found in one.
DO $do$
DECLARE
    statistic record;
BEGIN
    FOR statistic IN
        SELECT * FROM (VALUES
            ('activity', 'OUT plan_id integer', 'NULL::integer'),
            ('database',
             'OUT storage_blks_read bigint, OUT orcache_blks_hit bigint, OUT local_blks_read bigint, '
             'OUT storage_blk_read_time float8, OUT local_blk_read_time float8, OUT orcache_blk_read_time float8',
             'blks_read, 0::bigint, NULL::bigint, blk_read_time, NULL::float8, 0::float8')
        ) AS s (name, own_columns, own_values)
    LOOP
        EXECUTE format(
            'CREATE OR REPLACE FUNCTION pg_catalog.aurora_stat_%1$s(%2$s, %3$s) RETURNS SETOF record '
            'LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$ SELECT *, %4$s FROM pg_stat_%1$s $$',
            statistic.name,
            (SELECT string_agg(format('OUT %I %s', attname, atttypid::regtype), ', ' ORDER BY attnum)
             FROM pg_attribute WHERE attrelid = ('pg_catalog.pg_stat_' || statistic.name)::regclass AND attnum > 0),
            statistic.own_columns, statistic.own_values);
    END LOOP;
END
$do$;

-- Aurora's engine counts and times every wait, statement and commit; PostgreSQL doesn't. These functions have
-- Aurora's columns, so that a query from AWS's guide gets as far as the error that says what to use instead.
DO $do$
DECLARE
    waits text := 'Performance Insights (aws pi) has the load by wait event, and pg_stat_activity the present waits.';
    names text := 'The view pg_wait_events lists wait events and their types.';
    counts text := 'OUT type_id smallint, OUT event_id integer, OUT waits bigint, OUT wait_time bigint';
    missing record;
BEGIN
    FOR missing IN
        SELECT 'aurora_stat_' || name AS name, parameters, hint FROM (VALUES
            ('system_waits', counts, waits),
            ('backend_waits', 'pid integer, ' || counts, waits),
            ('wait_type', 'OUT type_id smallint, OUT type_name text', names),
            ('wait_event', 'OUT type_id smallint, OUT event_id integer, OUT event_name text', names),
            ('get_db_commit_latency', 'database_oid oid, OUT aurora_stat_get_db_commit_latency bigint',
             'Time your commits in the client, as with \timing in psql.'),
            ('dml_activity',
             'database_oid oid, OUT select_count bigint, OUT select_latency_microsecs bigint, '
             'OUT insert_count bigint, OUT insert_latency_microsecs bigint, OUT update_count bigint, '
             'OUT update_latency_microsecs bigint, OUT delete_count bigint, OUT delete_latency_microsecs bigint',
             'The extension pg_stat_statements counts and times statements.')
        ) AS m (name, parameters, hint)
    LOOP
        EXECUTE format(
            'CREATE OR REPLACE FUNCTION pg_catalog.%s(%s) LANGUAGE plpgsql AS %L',
            missing.name, missing.parameters,
            format('BEGIN RAISE feature_not_supported USING MESSAGE = %L, HINT = %L; END',
                   missing.name || '() is not available in this lab: it needs counters that only Aurora''s engine has',
                   missing.hint));
        EXECUTE format('COMMENT ON FUNCTION pg_catalog.%s IS %L', missing.name, 'Not available in this lab');
    END LOOP;
END
$do$;

COMMENT ON FUNCTION pg_catalog.aurora_lab_storage_nodes() IS 'The storage nodes of the lab, and how far each is';
COMMENT ON FUNCTION pg_catalog.aurora_lab_volume_status() IS 'PGCL, VCL and VDL of the cluster volume of the lab';
COMMENT ON FUNCTION pg_catalog.aurora_version() IS 'Amazon Aurora PostgreSQL-Compatible Edition version string';
COMMENT ON FUNCTION pg_catalog.aurora_db_instance_identifier() IS 'Identifier of the DB instance of this session';
COMMENT ON FUNCTION pg_catalog.aurora_replica_status() IS 'Status of the writer and of every reader of the cluster';
COMMENT ON FUNCTION pg_catalog.aurora_global_db_status() IS 'Lag of each cluster of the global database';
COMMENT ON FUNCTION pg_catalog.aurora_global_db_instance_status() IS 'Lag of each instance of the global database';
COMMENT ON FUNCTION pg_catalog.aurora_ccm_status() IS 'Statistics of cluster cache management';
COMMENT ON FUNCTION pg_catalog.aurora_list_builtins() IS 'All Aurora built-in functions';
COMMENT ON FUNCTION pg_catalog.aurora_inject_crash(text) IS 'Crashes the instance, as a test';
COMMENT ON FUNCTION pg_catalog.aurora_inject_replica_failure IS 'Blocks replication to readers for a while, as a test';
COMMENT ON FUNCTION pg_catalog.aurora_inject_disk_failure IS 'Blocks a storage node for a while, as a test';
COMMENT ON FUNCTION pg_catalog.aurora_inject_disk_congestion IS 'Slows a storage node for a while, as a test';
COMMENT ON FUNCTION pg_catalog.aurora_show_volume_status() IS 'Number of disks and storage nodes of the cluster volume';
COMMENT ON FUNCTION pg_catalog.aurora_stat_activity() IS 'pg_stat_activity, with a column for the plan';
COMMENT ON FUNCTION pg_catalog.aurora_stat_database() IS 'pg_stat_database, with the source of the blocks read';

-- Aurora's drivers recognise it by the row rds.extensions. PostgreSQL never shows settings that no loaded
-- library has defined, so these are added by hand.
CREATE OR REPLACE VIEW pg_catalog.pg_settings AS
    SELECT * FROM pg_show_all_settings() AS a
    UNION ALL
    SELECT own.name,
           current_setting(own.name, true),
           NULL::text,
           'Customized Options'::text,
           own.description,
           NULL::text,
           own.context,
           own.type,
           'configuration file'::text,
           NULL::text,
           NULL::text,
           NULL::text[],
           own.default_value,
           current_setting(own.name, true),
           NULL::text,
           NULL::integer,
           false
    FROM (VALUES
        ('rds.extensions', 'List of extensions provided by RDS', 'postmaster', 'string', NULL),
        ('rds.accepted_password_auth_method', 'Which stored passwords may log in.', 'sighup', 'string', NULL),
        ('rds.adaptive_autovacuum', 'Let RDS make autovacuum more eager.', 'sighup', 'bool', 'on'),
        ('rds.force_autovacuum_logging_level', 'Log what autovacuum does.', 'sighup', 'enum', NULL),
        ('rds.force_ssl', 'Force SSL connections.', 'sighup', 'bool', '1'),
        ('rds.global_db_rpo', 'What a global database may lose.', 'sighup', 'integer', NULL),
        ('rds.log_retention_period', 'How long log files are kept.', 'sighup', 'integer', NULL),
        ('rds.logical_replication', 'Enable logical decoding.', 'postmaster', 'bool', 'off'),
        ('rds.superuser_variables', 'Settings that rds_superuser may change.', 'postmaster', 'string', NULL)
    ) AS own (name, description, context, type, default_value)
    WHERE current_setting(own.name, true) IS NOT NULL;

-- A server without rdsutils has placeholders for the extensions that it lacks (runtime/shims). They aren't available.
DO $do$
DECLARE
    listing regclass;
BEGIN
    FOREACH listing IN ARRAY ARRAY['pg_catalog.pg_available_extensions', 'pg_catalog.pg_available_extension_versions']
    LOOP
        IF strpos(pg_get_viewdef(listing), 'missing in this local region') = 0 THEN
            EXECUTE format(
                'CREATE OR REPLACE VIEW pg_catalog.%s AS SELECT * FROM (%s) AS listed WHERE comment IS DISTINCT FROM %L',
                listing, rtrim(pg_get_viewdef(listing), ';'), 'missing in this local region');
        END IF;
    END LOOP;
END
$do$;

-- Aurora refuses some of PostgreSQL's functions on WAL (FACTS 7.56, 7.61). The server calls a built-in function by its
-- oid, whatever the catalog says, so each is renamed, and a wrapper takes its name. The administrator may still call
-- them. So may everybody on an RDS instance and on its Aurora replica, whose catalog lacks aurora_version().
CREATE OR REPLACE FUNCTION pg_catalog.lab_refuse_on_aurora(message text) RETURNS void
LANGUAGE plpgsql STABLE
SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF current_user <> 'rdsadmin' AND to_regprocedure('pg_catalog.aurora_version()') IS NOT NULL THEN
        RAISE feature_not_supported USING
            MESSAGE = message,
            HINT = 'aurora_replica_status() has the log position and the lag of each instance.';
    END IF;
END
$$;

DO $do$
DECLARE
    receiver_view text := pg_get_viewdef('pg_catalog.pg_stat_wal_receiver');
    refused record;
    builtin regproc;
BEGIN
    FOR refused IN
        SELECT * FROM (VALUES
            ('pg_last_wal_receive_lsn', 'Function pg_last_xlog_receive_location() is currently not supported for Aurora'),
            ('pg_last_xact_replay_timestamp', 'pg_last_xact_replay_timestamp() is currently not supported for Aurora'),
            ('pg_ls_waldir', 'pg_ls_waldir() is currently not supported for Aurora'),
            ('pg_stat_get_wal_receiver', 'Function pg_stat_get_wal_receiver() is currently not supported in Aurora')
        ) AS r (name, message)
    LOOP
        IF to_regproc(format('pg_catalog.%s_builtin', refused.name)) IS NULL THEN
            EXECUTE format('ALTER FUNCTION pg_catalog.%1$s() RENAME TO %1$s_builtin', refused.name);
        END IF;
        builtin := format('pg_catalog.%s_builtin', refused.name);
        EXECUTE format(
            'CREATE OR REPLACE FUNCTION pg_catalog.%s(%s) RETURNS %s LANGUAGE sql PARALLEL RESTRICTED AS %L',
            refused.name, pg_get_function_arguments(builtin), pg_get_function_result(builtin),
            format('SELECT pg_catalog.lab_refuse_on_aurora(%L); SELECT * FROM pg_catalog.%s_builtin()',
                   refused.message, refused.name));
    END LOOP;
    -- The view has followed the renamed function. Its earlier text names the wrapper.
    EXECUTE 'CREATE OR REPLACE VIEW pg_catalog.pg_stat_wal_receiver AS ' || receiver_view;
END
$do$;

-- Who may read all data may read statistics, too: they would hold some of the password hashes.
ALTER TABLE pg_catalog.pg_authid ALTER COLUMN rolpassword SET STATISTICS 0;
DELETE FROM pg_catalog.pg_statistic WHERE starelid = 'pg_catalog.pg_authid'::regclass;

RESET allow_system_table_mods;
