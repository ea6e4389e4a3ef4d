from aurora_lab.course.exercises import Evidence, Mistake, Passed, Wrong, exercise
from aurora_lab.course.region_view import RegionView
from aurora_lab.course.scenarios.lesson_20 import OLD_INSTANCE

from ..common import format_names, query_instance
from .common import DATABASE, require_old_instance, require_trial_writer

NEEDED = {"select on products", "select on orders", "insert on orders"}
_LACKING_QUERY = """select distinct privilege || ' on ' || name
  from (values ('select', 'products', 'id price'), ('select', 'orders', 'id price customer'),
               ('insert', 'orders', 'id product_id customer price')) as need (privilege, name, columns),
       string_to_table(columns, ' ') as needed_column
  where not has_column_privilege('shop_app', name, needed_column, privilege)"""
"""A grant on just the columns that the shop uses is enough."""
_GRANTED_QUERY = """select privilege || ' on ' || relname
  from pg_stat_user_tables,
       unnest(array['select', 'insert', 'update', 'delete', 'truncate', 'references', 'trigger']) as privilege
  where case when privilege in ('delete', 'truncate', 'trigger') then has_table_privilege('shop_app', relid, privilege)
             else has_any_column_privilege('shop_app', relid, privilege) end"""
_BUILT_IN_ROLES_QUERY = """select rolname from pg_roles
  where rolname ~ '^(pg|rds)_' and pg_has_role('shop_app', oid, 'member')"""
"""A group role of the learner's own is fine. Its privileges are judged as those of `shop_app`."""


def _grant(grants: str, explanation: str) -> Wrong:
    return Wrong(
        f"""
for host in (trial_host, old_host):
    lab.query(host, "create role shop_app login password 'only-selling-20'; {grants}")
""",
        explanation,
    )


@exercise(
    "20.4",
    "Give the shop its own role",
    hints=[
        "Which tables do the shop's two statements name, and what do they do with each?",
        "A statement has the form `grant PRIVILEGES on TABLE to shop_app`. `insert ... select` also reads a table.",
        "The first statement is `grant select on products to shop_app`. `orders` needs two privileges.",
    ],
    wrong={
        "too-few": _grant(
            "grant select, insert on orders to shop_app",
            "The shop would fail with `permission denied`. It needs `select` on each table that it reads, even in an "
            "`insert`.",
        ),
        "too-many": _grant(
            "grant select on all tables in schema public to shop_app; grant insert on orders to shop_app",
            "With that, a bug in the shop could leak or damage data. Grant only what its own statements need.",
        ),
        "member": _grant(
            "grant pg_read_all_data, pg_write_all_data to shop_app",
            "A member inherits all of that role's privileges, including on future tables. Grant privileges on "
            "single tables instead.",
        ),
    },
)
def check_role(region: RegionView, _evidence: Evidence) -> Passed:
    """Check that `shop_app` has exactly the needed privileges on both databases."""
    require_old_instance(region)
    expected = "The privileges that the shop needs, and no others."
    for instance in (require_trial_writer(region), OLD_INSTANCE):
        if not region.sql(instance, "select 1 from pg_roles where rolname = 'shop_app' and rolcanlogin"):
            raise Mistake(
                "no-role",
                f"`{instance}` has no role `shop_app` that can log in.",
                "The role on both databases.",
                "The answer cell creates it. If the cell stopped with an error, correct `grants`.",
            )
        if roles := [name for (name,) in region.sql(instance, _BUILT_IN_ROLES_QUERY)]:
            raise Mistake(
                "member", f"On `{instance}`, `shop_app` is a member of {format_names(roles)}.", expected
            )
        if lacking := {name for (name,) in query_instance(region, instance, DATABASE, _LACKING_QUERY)}:
            raise Mistake("too-few", f"On `{instance}`, `shop_app` lacks {_describe(lacking)}.", expected)
        granted = {name for (name,) in query_instance(region, instance, DATABASE, _GRANTED_QUERY)}
        if extra := granted - NEEDED:
            raise Mistake("too-many", f"On `{instance}`, `shop_app` also has {_describe(extra)}.", expected)
    return Passed(f"On both databases, `shop_app` has only {_describe(NEEDED)}.")


def _describe(privileges: set[str]) -> str:
    return format_names(f"`{privilege}`" for privilege in privileges)
