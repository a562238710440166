"""TLS and SASL as the environment asks for them; ../adapter.rs lists the variables."""

import os
import pathlib

CA = os.environ.get("KAFKA_TLS_CA")
CLIENT = os.environ.get("KAFKA_TLS_CLIENT")
MECHANISM = os.environ.get("KAFKA_SASL_MECHANISM")
USERNAME = os.environ.get("KAFKA_SASL_USERNAME")
PASSWORD = os.environ.get("KAFKA_SASL_PASSWORD")
TOKEN_FILE = os.environ.get("KAFKA_SASL_TOKEN_FILE")
PROTOCOL = ("SASL_" if MECHANISM else "") + ("SSL" if CA else "PLAINTEXT")


def token():
    return pathlib.Path(TOKEN_FILE).read_text().strip()


def given(settings):
    return {key: value for key, value in settings.items() if value}
