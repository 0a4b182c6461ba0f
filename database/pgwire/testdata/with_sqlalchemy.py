"""Reflects the database of shop.sql with SQLAlchemy, and works with the reflected tables."""

from decimal import Decimal
from typing import Any

import sqlalchemy as sa


def expect(got: Any, want: Any) -> None:
    assert got == want, f"got {got!r}, want {want!r}"


engine = sa.create_engine("postgresql+psycopg://")
inspector = sa.inspect(engine)
expect("public" in inspector.get_schema_names(), True)
expect(sorted(inspector.get_table_names()), ["customers", "every", "orders"])
expect(inspector.get_view_names(), ["large_orders"])
expect(inspector.get_materialized_view_names(), ["revenue"])
expect("amount" in inspector.get_view_definition("large_orders"), True)
expect((inspector.has_table("orders"), inspector.has_table("missing")), (True, False))
expect(inspector.get_pk_constraint("orders")["constrained_columns"], ["id"])
expect([(i["name"], i["column_names"], i["unique"]) for i in inspector.get_indexes("orders")], [("orders_by_customer", ["customer"], False)])
expect([(c["name"], c["nullable"], "'DE'" in (c["default"] or "")) for c in inspector.get_columns("customers")],
       [("id", False, False), ("name", False, False), ("country", True, True)])
expect([c["type"].compile(engine.dialect) for c in inspector.get_columns("every")],
       ["INTEGER", "BOOLEAN", "SMALLINT", "BIGINT", "REAL", "DOUBLE PRECISION", "NUMERIC(20, 4)", "TEXT", "BYTEA", "UUID", "DATE",
        "TIME WITHOUT TIME ZONE", "TIMESTAMP WITHOUT TIME ZONE", "TIMESTAMP WITH TIME ZONE", "INTERVAL", "JSONB", "INTEGER[]", "TEXT[]"])

metadata = sa.MetaData()
metadata.reflect(engine, views=True)
orders, revenue = metadata.tables["orders"], metadata.tables["revenue"]
with engine.begin() as conn:
    conn.execute(orders.insert(), [{"id": i, "customer": 1, "amount": Decimal(2)} for i in (10, 11)])
    expect(conn.execute(orders.update().where(orders.c.id == 10).values(amount=orders.c.amount + 1).returning(orders.c.amount)).scalar(), 3)
with engine.begin() as conn:
    conn.execute(sa.text("REFRESH MATERIALIZED VIEW revenue"))
with engine.connect() as conn:
    expect([tuple(row) for row in conn.execute(sa.select(revenue).order_by(revenue.c.name).limit(1))], [("Ada", 4, Decimal("19.75"))])
print("ok")
