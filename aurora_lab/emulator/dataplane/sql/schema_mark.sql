-- A fingerprint of the schema and the large objects. `xmin` tells that a row of a catalog was written anew, which only
-- DDL does; not so in `pg_class`, and for a function also GRANT. Temporary tables are nobody's schema.
WITH relation AS (
    SELECT oid, relkind FROM pg_class
    WHERE relpersistence <> 't' AND relnamespace NOT IN
          ('pg_catalog'::regnamespace, 'information_schema'::regnamespace, 'pg_toast'::regnamespace)
)
SELECT md5(string_agg(thing, E'\n' ORDER BY thing)) FROM (
    SELECT format('%s %s %s', c.oid::regclass, c.relkind, a.definition) AS thing
    FROM relation c LEFT JOIN LATERAL (
        SELECT string_agg(format('%s %s %s', attname, format_type(atttypid, atttypmod), attnotnull), ','
                          ORDER BY attnum) AS definition
        FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped
    ) a ON true
    UNION ALL SELECT format('function %s %s', oid::regprocedure, to_jsonb(pg_proc) - 'proacl') FROM pg_proc
    WHERE pronamespace NOT IN ('pg_catalog'::regnamespace, 'information_schema'::regnamespace)
    UNION ALL SELECT format('constraint %s %s', oid, xmin) FROM pg_constraint
    WHERE conrelid = 0 OR conrelid IN (SELECT oid FROM relation)
    UNION ALL SELECT format('default %s %s', oid, xmin) FROM pg_attrdef
    WHERE adrelid IN (SELECT oid FROM relation)
    UNION ALL SELECT format('rule %s %s', oid, xmin) FROM pg_rewrite
    WHERE ev_class IN (SELECT oid FROM relation)
    UNION ALL SELECT format('trigger %s %s', oid, xmin) FROM pg_trigger
    WHERE tgrelid IN (SELECT oid FROM relation)
    UNION ALL SELECT format('policy %s %s', oid, xmin) FROM pg_policy
    UNION ALL SELECT format('label %s %s', oid, xmin) FROM pg_enum
    UNION ALL SELECT format('extension %s %s', oid, xmin) FROM pg_extension
    UNION ALL SELECT format('large object %s %s', oid, xmin) FROM pg_largeobject_metadata
) AS everything
