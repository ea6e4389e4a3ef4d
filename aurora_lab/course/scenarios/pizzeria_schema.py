"""The pizzeria's tables, and the names and database users of its programs."""

TILLS = 6
PRODUCTS = 60
"""Enough that two tills rarely sell the same product at the same time."""
ORDERS = 60_000
"""Kept small, because each incident rewrites the orders, and each storage node stores that WAL."""
LOOKUP_COLUMNS = {"loyalty": "customer", "delivery": "phone", "vouchers": "voucher"}
"""The programs that look up orders, and the column that each filters on."""
IDLE_TRANSACTION_PROGRAMS = ("stocktake", "refunds", "recipes")
"""The programs that leave a transaction open. In an incident, two of them block nobody."""
PROGRAM_USERS = ("till", *LOOKUP_COLUMNS, *IDLE_TRANSACTION_PROGRAMS, "scooters", "accountant")
MIGRATION_PROGRAM = "migration"
"""This program connects as the master user, who owns the tables."""
CREATE_USERS_SQL = f"""
do $$ declare program text; begin
  foreach program in array '{{{",".join(PROGRAM_USERS)}}}'::text[] loop
    if to_regrole(program) is null then
      execute format('create role %I login', program);
    end if;
    execute format('alter role %I password %L', program, current_setting('lab.password'));
  end loop;
end $$"""
RESET_USER_SETTINGS_SQL = "; ".join(f"alter role {program} reset all" for program in PROGRAM_USERS)
# Without parallel workers, a sequential scan is one session on one CPU.
RECREATE_TABLES_SQL = f"""
drop table if exists orders, stock, takings, positions, complaints, queues, incidents cascade;
create table orders (id bigint generated always as identity primary key, at timestamptz default clock_timestamp(),
  customer int, phone int, voucher int, price int) with (parallel_workers = 0);
create table stock (product int primary key, remaining int);
create table takings (total bigint);
create table positions (district int, number int, street int);
create table complaints (at timestamptz default clock_timestamp(), program text, error text);
create table queues (at timestamptz default clock_timestamp(), seconds float8);
create table incidents (number int, seed int, instances jsonb, ended_by text,
  began timestamptz default clock_timestamp());
insert into orders (customer, phone, voucher, price)
  select n * 7919 % {ORDERS}, n * 104729 % {ORDERS}, n * 15485863 % {ORDERS}, 5 + n % 20
  from generate_series(1, {ORDERS}::bigint) n;
insert into stock select n, 1000000 from generate_series(1, {PRODUCTS}) n;
insert into takings select sum(price) from orders;
grant select, insert, update, delete on all tables in schema public to {", ".join(PROGRAM_USERS)};
grant select on all sequences in schema public to {", ".join(PROGRAM_USERS)}"""
DISTORT_STATISTICS_SQL = """
alter table orders set (autovacuum_analyze_threshold = 2000000000), alter {column} set (n_distinct = 1);
analyze orders;
alter table orders alter {column} reset (n_distinct)"""
"""Leaves statistics by which all rows have the same value, as an unlucky sample can, until somebody runs ANALYZE."""
CONSUME_TRANSACTION_IDS_SQL = (
    "do $$ begin for n in 1..{count} loop perform pg_current_xact_id(); commit; end loop; end $$"
)
LIVE_SLOT = "warehouse"
ABANDONED_SLOT = "search"
CREATE_SLOT_SQL = "select pg_create_logical_replication_slot(%s, 'pgoutput')"
CREATE_PUBLICATION_SQL = (
    f"drop publication if exists {LIVE_SLOT}; create publication {LIVE_SLOT} for table orders"
)
START_REPLICATION_COMMAND = (
    f"START_REPLICATION SLOT {LIVE_SLOT} LOGICAL 0/0 (proto_version '1', publication_names '{LIVE_SLOT}')"
)
DATABASE_AGES_SQL = "select datname::text, age(datfrozenxid) from pg_database order by datname"
CREATE_INDEX_SQL = "create index on orders ({column})"
INDEX_STATUS_SQL = """
select i.indexrelid::regclass::text, i.indisvalid, i.xmin::text <> first.xmin::text
from pg_index i
join pg_attribute first on first.attrelid = i.indexrelid and first.attnum = 1
where i.indrelid = 'orders'::regclass and first.attname = %s"""
"""Lists a column's indexes, whether each is valid, and whether it was built concurrently.

The last transaction of a build writes the index's row in pg_index. A plain `create index` writes its pg_attribute
rows in that same transaction, whereas `concurrently` uses several.
"""
