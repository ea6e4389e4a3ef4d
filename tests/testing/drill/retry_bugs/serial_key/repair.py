"""Stores invoices through SQLAlchemy's ORM. A retry first looks for the order's invoice."""

import os
import random
import time
import uuid
from datetime import UTC, datetime
from pathlib import Path

import sqlalchemy
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column

SETTINGS = {"connect_timeout": 2, "tcp_user_timeout": 3000, "keepalives_idle": 1, "keepalives_interval": 1}
URL = sqlalchemy.make_url(os.environ["DATABASE_URL"]).set(drivername="postgresql+psycopg")


class Base(DeclarativeBase):
    pass


class Invoice(Base):
    __tablename__ = "invoices"
    id: Mapped[int] = mapped_column(primary_key=True)
    token: Mapped[uuid.UUID] = mapped_column(default=uuid.uuid4)  # for the link in the customer's email
    order_number: Mapped[str] = mapped_column(unique=True)
    cents: Mapped[int]
    created: Mapped[datetime] = mapped_column(default=lambda: datetime.now(UTC))


engine = sqlalchemy.create_engine(URL, connect_args=SETTINGS)
Base.metadata.create_all(engine)

with Path(os.environ["LEDGER"]).open("a", buffering=1, encoding="utf-8") as ledger:
    while True:
        number = f"order-{random.randrange(10**12)}"
        cents = random.choice([499, 999, 1999])
        print(number, file=ledger)
        while True:
            try:
                with Session(engine, expire_on_commit=False) as session, session.begin():
                    invoice = session.query(Invoice).filter_by(order_number=number).first()
                    invoice = invoice or Invoice(order_number=number, cents=cents)
                    session.add(invoice)
                break
            except sqlalchemy.exc.DBAPIError:
                engine.dispose()
                time.sleep(0.1)
        print("confirmed invoices", invoice.id)
        time.sleep(0.05)
