"""Creates jobs and reads results with pyvo and astroquery.

Usage: clients.py BASE USER PASSWORD PRIVATE OPEN
PRIVATE is the URL of a result of USER; OPEN that of an anonymous one, empty if the server requires a login.
"""
import sys

import requests
from astroquery.query import BaseQuery
from astroquery.utils.tap.core import TapPlus
from pyvo.auth import AuthSession, securitymethods
from pyvo.dal import AsyncTAPJob

base, user, password, private, public = sys.argv[1:]
jobs = base + "/rest/async"


def expect(what, got, want):
    assert got == want, "%s: got %r, want %r" % (what, got, want)


def job_of(result):
    return result.rpartition("/results/")[0]


def by_pyvo(what, session, result):
    job = AsyncTAPJob(job_of(result), session=session)
    expect(what + ": phase", job.phase, "COMPLETED")
    expect(what + ": value", int(job.fetch_result()["flux"][0]), 42)
    created = session.post(jobs, data={"PHASE": "RUN"}, allow_redirects=False)
    expect(what + ": create", created.status_code, 303)
    draft = AsyncTAPJob(created.headers["Location"], session=session)
    draft.abort()
    expect(what + ": abort", draft.phase, "ABORTED")
    return draft.owner


def session_with(method):
    session = AuthSession()
    session.add_security_method_for_url(base, method)
    return session


def by_astroquery(what, prepare, result):
    """All clients of astroquery for archives are subclasses of BaseQuery."""
    client = type("Consort", (BaseQuery,), {})()
    prepare(client._session)
    answer = client._request("GET", result, cache=False)
    expect(what + ": status", answer.status_code, 200)
    assert "<TD>42</TD>" in answer.text, answer.text
    created = client._request("POST", jobs, data={"query": "SELECT 1"}, cache=False, allow_redirects=False)
    expect(what + ": create", created.status_code, 303)


login = requests.post(base + "/login", data={"username": user, "password": password})
expect("login", login.status_code, 200)
wrong = requests.post(base + "/login", data={"username": user, "password": "wrong"})
expect("wrong password", wrong.status_code, 401)
assert "ivoa_cookie" in wrong.headers["WWW-Authenticate"], wrong.headers

basic = session_with(securitymethods.BASIC)
basic.credentials.set_password(user, password)
expect("owner", by_pyvo("pyvo by Basic", basic, private), user)

cookie = session_with(securitymethods.COOKIE)
cookie.credentials.set_cookie_jar(login.cookies)
expect("owner", by_pyvo("pyvo by cookie", cookie, private), user)

by_astroquery("astroquery by Basic", lambda s: setattr(s, "auth", (user, password)), private)
by_astroquery("astroquery by cookie", lambda s: s.cookies.update(login.cookies), private)

if public:
    by_pyvo("pyvo anonymously", AuthSession(), public)
    by_astroquery("astroquery anonymously", lambda s: None, public)
    tap = TapPlus(url=base + "/rest")
    job = tap.load_async_job(jobid=job_of(public).rpartition("/")[2])
    expect("TapPlus anonymously", int(job.get_results()["flux"][0]), 42)
    assert tap.launch_job_async("SELECT 1", background=True).jobid, "TapPlus created no job"

print("all is well")
