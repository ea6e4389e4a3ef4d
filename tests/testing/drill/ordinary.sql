-- What programs and their migrations do to tables. psql's output is the same with and without the drill.
\set VERBOSITY terse
CREATE TABLE orders (id int PRIMARY KEY, item text, at timestamptz DEFAULT '2026-01-01');
INSERT INTO orders SELECT number, 'tea ' || number FROM generate_series(1, 20) AS number;
BEGIN;
CREATE TABLE loaded (id int);
COPY loaded FROM STDIN WITH (FREEZE);
1
2
\.
COMMIT;
CREATE INDEX CONCURRENTLY ON orders (item);
REINDEX TABLE CONCURRENTLY orders;
CLUSTER orders USING orders_pkey;
ALTER TABLE orders SET UNLOGGED;
ALTER TABLE orders SET LOGGED;
ALTER TABLE orders ALTER item TYPE varchar(50), ALTER id TYPE bigint;
ALTER TABLE orders DISABLE TRIGGER USER;
ALTER TABLE orders DISABLE TRIGGER ALL;
INSERT INTO orders VALUES (100);
ALTER TABLE orders ENABLE TRIGGER ALL;

CREATE FUNCTION count_new() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    RAISE NOTICE '% % %', TG_NAME, TG_OP, (SELECT count(*) FROM added);
    RETURN NULL;
END $$;
CREATE TRIGGER counts AFTER INSERT ON orders REFERENCING NEW TABLE AS added FOR EACH STATEMENT EXECUTE FUNCTION count_new();
MERGE INTO orders USING (VALUES (100), (101)) AS given (id) ON orders.id = given.id
WHEN MATCHED THEN UPDATE SET item = 'coffee' WHEN NOT MATCHED THEN INSERT (id) VALUES (given.id);

CREATE TABLE events (id int, month int, PRIMARY KEY (id, month)) PARTITION BY RANGE (month);
CREATE TABLE spring (LIKE events INCLUDING ALL);
CREATE TABLE summer PARTITION OF events FOR VALUES FROM (6) TO (9);
ALTER TABLE events ATTACH PARTITION spring FOR VALUES FROM (3) TO (6);
INSERT INTO events SELECT month, month FROM generate_series(3, 8) AS month;
UPDATE events SET month = 11 - month;
ALTER TABLE events DETACH PARTITION spring CONCURRENTLY;
CREATE TABLE old_orders () INHERITS (orders);
INSERT INTO old_orders (id) VALUES (7000);
DELETE FROM orders WHERE id = 7000;

CREATE TABLE lines (id int GENERATED ALWAYS AS IDENTITY, "order" bigint REFERENCES orders ON DELETE CASCADE);
INSERT INTO lines ("order") VALUES (1) RETURNING *;
SELECT lastval();
DELETE FROM orders WHERE id = 1;
SELECT count(*) FROM lines;
CREATE TABLE own (id int PRIMARY KEY, owner text);
ALTER TABLE own ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
CREATE POLICY mine ON own USING (owner = current_user);
INSERT INTO own VALUES (1, current_user);
INSERT INTO own VALUES (2, 'somebody');
BEGIN ISOLATION LEVEL SERIALIZABLE;
UPDATE own SET id = 3;
COMMIT;
CREATE VIEW sold AS SELECT id, item FROM orders;
INSERT INTO sold VALUES (900, 'by a view');

\d
\d orders
\d+ events
\dn
SELECT trigger_name, event_object_table FROM information_schema.triggers;
SELECT table_schema, table_name FROM information_schema.tables
WHERE table_schema NOT IN ('pg_catalog', 'information_schema') ORDER BY 1, 2;
SELECT routine_name FROM information_schema.routines WHERE routine_schema NOT IN ('pg_catalog', 'information_schema');
SELECT relname FROM pg_stat_user_tables ORDER BY 1;
