"""Stores orders with Django's ORM, in a process that serves no requests."""

import os
import time
import uuid

import django
from django.conf import settings
from django.db import Error, connection, models

settings.configure(
    DATABASES={
        "default": {
            "ENGINE": "django.db.backends.postgresql",
            "HOST": os.environ["DB_HOST"],
            "PORT": os.environ["DB_PORT"],
            "NAME": os.environ["DB_NAME"],
            "USER": os.environ["DB_USER"],
            "PASSWORD": os.environ["DB_PASSWORD"],
            "CONN_MAX_AGE": 600,
            "CONN_HEALTH_CHECKS": True,
            "OPTIONS": {
                "connect_timeout": 3,
                "tcp_user_timeout": 3000,
                "keepalives_idle": 1,
                "keepalives_interval": 1,
                "keepalives_count": 3,
            },
        }
    }
)
django.setup()


class Order(models.Model):
    id = models.UUIDField(primary_key=True)
    customer = models.TextField()

    class Meta:
        app_label = "shop"
        db_table = "orders"


if Order._meta.db_table not in connection.introspection.table_names():
    with connection.schema_editor() as editor:
        editor.create_model(Order)

while True:
    order, customer = uuid.uuid4(), f"customer {time.time_ns()}"
    while True:
        try:
            Order(id=order, customer=customer).save()
            break
        except Error as error:
            print(f"{type(error).__name__}: {error}")
            connection.close()
            time.sleep(0.2)
    print(f"confirmed orders {order}")
    time.sleep(0.04)
