"""Credentials for archives."""

import datetime

import pytest

import consort

PREFIX = "https://closed.example/data/"


def test_life_of_a_credential(c, monkeypatch):
    monkeypatch.setattr("getpass.getpass", lambda _: "typed-secret")
    added = c.credentials.add("closed", prefix=PREFIX, sites="observatory", expires=datetime.date(2999, 1, 2))
    assert (added["kind"], added["prefixes"], added["expires"]) == ("token", [PREFIX], "2999-01-02T00:00:00Z")
    assert "expires" not in c.credentials.renew("closed", "another-secret")
    assert c.credentials.set_sites("closed", ["observatory"])["sites"] == ["observatory"]
    assert [stored["name"] for stored in c.credentials.all()] == ["closed"]
    assert "-secret" not in repr(c.credentials.all())

    with pytest.raises(consort.Refused, match="no site"):
        c.credentials.set_sites("closed", "nowhere")
    c.credentials.remove("closed")
    assert c.credentials.all() == []
    with pytest.raises(consort.Refused, match="no credential"):
        c.credentials.remove("closed")
