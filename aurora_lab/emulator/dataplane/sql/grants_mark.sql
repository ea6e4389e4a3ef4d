-- A fingerprint of the roles and their privileges.
SELECT md5(string_agg(thing, E'\n' ORDER BY thing)) FROM (
    SELECT format('relation %s %s', oid, relacl) AS thing FROM pg_class
    WHERE relacl IS NOT NULL AND relpersistence <> 't'
    UNION ALL SELECT format('column %s %s %s', attrelid, attnum, attacl) FROM pg_attribute WHERE attacl IS NOT NULL
    UNION ALL SELECT format('schema %s %s', oid, nspacl) FROM pg_namespace
    WHERE nspacl IS NOT NULL AND nspname !~ '^pg_(toast_)?temp_'
    UNION ALL SELECT format('function %s %s', oid, proacl) FROM pg_proc WHERE proacl IS NOT NULL
    UNION ALL SELECT format('type %s %s', oid, typacl) FROM pg_type WHERE typacl IS NOT NULL
    UNION ALL SELECT format('database %s %s', oid, datacl) FROM pg_database WHERE datname = current_database()
    UNION ALL SELECT format('default %s %s', oid, defaclacl) FROM pg_default_acl
    UNION ALL SELECT format('role %s %s', oid, rolname) FROM pg_roles
    UNION ALL SELECT format('member %s %s', roleid, member) FROM pg_auth_members
) AS everything
