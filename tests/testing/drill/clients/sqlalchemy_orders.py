"""Stores orders with SQLAlchemy's ORM and its default pool."""

import os
import time
import uuid

from sqlalchemy import create_engine
from sqlalchemy.exc import SQLAlchemyError
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column

engine = create_engine(
    os.environ["DATABASE_URL"].replace("postgresql:", "postgresql+psycopg:"),
    pool_pre_ping=True,
    connect_args={
        "connect_timeout": 3,
        "tcp_user_timeout": 3000,
        "keepalives_idle": 1,
        "keepalives_interval": 1,
        "keepalives_count": 3,
    },
)


class Base(DeclarativeBase):
    pass


class Order(Base):
    __tablename__ = "orders"
    id: Mapped[uuid.UUID] = mapped_column(primary_key=True)
    customer: Mapped[str]


Base.metadata.create_all(engine)

while True:
    order, customer = uuid.uuid4(), f"customer {time.time_ns()}"
    while True:
        try:
            with Session(engine) as session, session.begin():
                session.merge(Order(id=order, customer=customer))
            break
        except SQLAlchemyError as error:
            print(f"{type(error).__name__}: {error}")
            engine.dispose()
            time.sleep(0.2)
    print(f"confirmed orders {order}")
    time.sleep(0.04)
