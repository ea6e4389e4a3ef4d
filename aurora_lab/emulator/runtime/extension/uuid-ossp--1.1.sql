-- The functions of uuid-ossp 1.1 by their names, types and results, for a PostgreSQL that was built without it.
-- Written as expressions, so that they find each other in whatever schema the extension is.
\echo Use '''CREATE EXTENSION "uuid-ossp"''' to load this file. \quit

CREATE FUNCTION uuid_nil() RETURNS uuid
IMMUTABLE STRICT LANGUAGE sql PARALLEL SAFE
RETURN '00000000-0000-0000-0000-000000000000'::uuid;

CREATE FUNCTION uuid_ns_dns() RETURNS uuid
IMMUTABLE STRICT LANGUAGE sql PARALLEL SAFE
RETURN '6ba7b810-9dad-11d1-80b4-00c04fd430c8'::uuid;

CREATE FUNCTION uuid_ns_url() RETURNS uuid
IMMUTABLE STRICT LANGUAGE sql PARALLEL SAFE
RETURN '6ba7b811-9dad-11d1-80b4-00c04fd430c8'::uuid;

CREATE FUNCTION uuid_ns_oid() RETURNS uuid
IMMUTABLE STRICT LANGUAGE sql PARALLEL SAFE
RETURN '6ba7b812-9dad-11d1-80b4-00c04fd430c8'::uuid;

CREATE FUNCTION uuid_ns_x500() RETURNS uuid
IMMUTABLE STRICT LANGUAGE sql PARALLEL SAFE
RETURN '6ba7b814-9dad-11d1-80b4-00c04fd430c8'::uuid;

CREATE FUNCTION uuid_generate_v4() RETURNS uuid
VOLATILE STRICT LANGUAGE internal PARALLEL SAFE
AS 'gen_random_uuid';

-- Time first, in steps of 100 ns since 15 October 1582. The clock tells microseconds, and a call takes longer than one:
-- so no session makes the same time twice. Two sessions differ by their process ids, in place of the clock sequence.
-- For a node there is no network card to ask: it is random, and says so by its lowest bit, as RFC 9562 wants it.
CREATE FUNCTION uuid_generate_v1mc() RETURNS uuid
VOLATILE STRICT LANGUAGE plpgsql PARALLEL SAFE
AS $$
DECLARE
    ticks constant text := lpad(to_hex(122192928000000000
        + (extract(epoch FROM clock_timestamp()) * 10000000)::bigint + floor(random() * 10)::bigint), 15, '0');
    node constant bytea := substring(uuid_send(gen_random_uuid()) FROM 11);
BEGIN
    RETURN (right(ticks, 8) || substr(ticks, 4, 4) || '1' || left(ticks, 3)
        || to_hex(32768 + pg_backend_pid() % 16384) || encode(set_byte(node, 0, get_byte(node, 0) | 1), 'hex'))::uuid;
END
$$;

-- The same, but its node is that of the instance.
CREATE FUNCTION uuid_generate_v1() RETURNS uuid
VOLATILE STRICT LANGUAGE plpgsql PARALLEL SAFE
AS $$
DECLARE
    ticks constant text := lpad(to_hex(122192928000000000
        + (extract(epoch FROM clock_timestamp()) * 10000000)::bigint + floor(random() * 10)::bigint), 15, '0');
    node constant bytea := decode(left(md5(current_setting('cluster_name')), 12), 'hex');
BEGIN
    RETURN (right(ticks, 8) || substr(ticks, 4, 4) || '1' || left(ticks, 3)
        || to_hex(32768 + pg_backend_pid() % 16384) || encode(set_byte(node, 0, get_byte(node, 0) | 1), 'hex'))::uuid;
END
$$;

-- SHA-1, which PostgreSQL itself has not: pgcrypto's library has it, whether that extension is created or not.
CREATE FUNCTION uuid_ossp_digest(bytea, text) RETURNS bytea
IMMUTABLE STRICT LANGUAGE c PARALLEL SAFE
AS '$libdir/pgcrypto', 'pg_digest';

CREATE FUNCTION uuid_ossp_named(digest bytea, version int) RETURNS uuid
IMMUTABLE STRICT LANGUAGE sql PARALLEL SAFE
RETURN encode(set_byte(set_byte(substring(digest FROM 1 FOR 16),
    6, (get_byte(digest, 6) & 15) | (version << 4)), 8, (get_byte(digest, 8) & 63) | 128), 'hex')::uuid;

CREATE FUNCTION uuid_generate_v3(namespace uuid, name text) RETURNS uuid
IMMUTABLE STRICT LANGUAGE sql PARALLEL SAFE
RETURN uuid_ossp_named(uuid_ossp_digest(uuid_send(namespace) || convert_to(name, getdatabaseencoding()), 'md5'), 3);

CREATE FUNCTION uuid_generate_v5(namespace uuid, name text) RETURNS uuid
IMMUTABLE STRICT LANGUAGE sql PARALLEL SAFE
RETURN uuid_ossp_named(uuid_ossp_digest(uuid_send(namespace) || convert_to(name, getdatabaseencoding()), 'sha1'), 5);
