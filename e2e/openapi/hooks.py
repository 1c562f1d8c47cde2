"""Tells Schemathesis of the rules that JSON Schema cannot state."""

import itertools
import json
import os
import re
from urllib.parse import parse_qs, urlsplit

import schemathesis
from schemathesis.core.failures import AcceptedNegativeData, Failure
from schemathesis.openapi.checks import RejectedPositiveData, UseAfterFree

MAX_WAIT_MS = 300_000
SHORT_WAIT_MS = 300
TENANT = os.environ.get("TENANT")
OTHER_TENANT = os.environ.get("OTHER_TENANT")
TENANTS_IN_TURN = itertools.cycle([TENANT, OTHER_TENANT])


def shorten_wait(case: schemathesis.Case) -> None:
    """Shortens a read's valid wait, because Schemathesis gives up on a call after 10 s. An invalid wait is kept."""
    wait = str(case.query.get("wait"))
    if re.fullmatch(r"[0-9]{1,6}", wait) and SHORT_WAIT_MS < int(wait) <= MAX_WAIT_MS:
        case.query["wait"] = SHORT_WAIT_MS


def name_a_tenants_queue(case: schemathesis.Case) -> None:
    """In a tenant's run, turns the description's example into a queue of that tenant or of the other."""
    if TENANT and case.path_parameters.get("name") == "orders":
        case.path_parameters["name"] = f"{next(TENANTS_IN_TURN)}.orders"


@schemathesis.check
def hides_the_other_tenant(
    context: schemathesis.CheckContext, response: schemathesis.Response, case: schemathesis.Case
) -> None:
    """Fails if a successful answer names the other tenant. A refusal may repeat the name that was asked for."""
    if OTHER_TENANT and response.status_code == 200 and OTHER_TENANT.encode() in response.content:
        raise AssertionError(f"{TENANT} has seen {OTHER_TENANT}")


@schemathesis.hook
def before_call(context: schemathesis.HookContext, case: schemathesis.Case, kwargs: dict) -> None:
    """Makes valid keys unique, or most calls would end at a used one. Keeps the run from logging itself out."""
    shorten_wait(case)
    name_a_tenants_queue(case)
    if case.path.endswith("/logout") and case.path_parameters.get("user") == "alice":
        case.path_parameters["user"] = "bob"
    key = case.headers.get("Idempotency-Key")
    if isinstance(key, str) and key.strip() and len(key) <= 255:
        case.headers["Idempotency-Key"] = (case.id + key)[:255].strip()


def is_valid_as_sent(case: schemathesis.Case, response: schemathesis.Response) -> bool:
    """Reports whether serialization undid every violation. Schemathesis recognizes that for one violation only."""
    declared = {parameter.name for parameter in case.operation.query}
    sent = parse_qs(urlsplit(response.request.url).query, keep_blank_values=True)
    undone = set()
    if declared.issuperset(sent):  # an extra parameter whose value is empty is not sent
        undone.add(("query", ("additionalProperties",)))
    if case.media_type in ("text/plain", "application/octet-stream"):  # a body of any type is sent as a string
        undone.add(("body", ("type",)))
    mutations = getattr(case.meta.phase.data, "mutations", ())
    violations = {(mutation.parameter_location.value, mutation.keywords) for mutation in mutations}
    return bool(violations) and violations <= undone


def combines_options_wrongly(case: schemathesis.Case, response: schemathesis.Response) -> bool:
    """Reports whether a call about a log breaks a rule between its query parameters."""
    sent = parse_qs(urlsplit(response.request.url).query, keep_blank_values=True)
    if case.path.startswith("/log-entries/"):
        return ("id" in sent) == ("user" in sent)
    if ("writer" in sent) != ("number" in sent):
        return True
    if "last" in sent:
        return "after" in sent or "limit" in sent or "wait" in sent
    return "before" in sent


@schemathesis.hook
def filter_failure(
    context: schemathesis.HookContext, failure: Failure, case: schemathesis.Case, response: schemathesis.Response
) -> bool:
    """Excuses the refusal of a malformed name, a used key or number, a lost log, and a ttl within the delay."""
    if isinstance(failure, UseAfterFree):  # a room without a log reads as empty, as in the client libraries
        return json.loads(response.content) != {"items": [], "position": "0.0", "more": False}
    if isinstance(failure, AcceptedNegativeData):
        return not is_valid_as_sent(case, response)
    if not isinstance(failure, RejectedPositiveData):
        return True
    if combines_options_wrongly(case, response):
        return False
    error = json.loads(response.content)
    malformed_name = error["code"] in ("bad-address", "unsupported-address")
    excused_reason = error.get("reason") in ("key-reused", "number-reused", "log-lost", "log-deleted")
    return not (malformed_name or excused_reason or "must exceed delay" in error["text"])
