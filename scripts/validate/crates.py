"""Checks unpacked RO-Crates with roc-validator, and opens them with ro-crate-py: crates.py DIR...

It prints "DIR: PROBLEM" for each requirement that a crate misses, for each recommendation of Process Run Crate, and for
each file without a media type. It uses no network: CONSORT_SCHEMAS names the directory with the context of RO-Crate.
"""

import os
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import requests_cache
from rocrate.rocrate import ROCrate
from rocrate_validator import models, services

PROFILE = "process-run-crate-0.5"  # the version that the crates declare
CONTEXTS = {
    "https://w3id.org/ro/crate/1.1/context": Path(os.environ["CONSORT_SCHEMAS"], "ro-crate-1.1-context.jsonld"),
    "https://w3id.org/ro/terms/workflow-run/context": Path(__file__).with_name("workflow-run-context.jsonld"),
}


def fill_cache(path: Path) -> None:
    """Store the contexts where the validator looks for them when it is offline."""
    cache = requests_cache.SQLiteCache(path)
    for url, file in CONTEXTS.items():
        request = requests_cache.CachedRequest(method="GET", url=url)
        answer = requests_cache.CachedResponse(
            status_code=200,
            url=url,
            request=request,
            content=file.read_bytes(),
            headers={"Content-Type": "application/ld+json"},
        )
        cache.save_response(answer)


def problems(crate: str, cache: Path) -> Iterator[str]:
    settings = services.ValidationSettings(
        rocrate_uri=crate,
        profile_identifier=PROFILE,
        requirement_severity=models.Severity.RECOMMENDED,
        offline=True,
        cache_path=cache,
        skip_availability_check=True,
    )
    for issue in services.validate(settings).get_issues():
        is_of_profile = issue.check.requirement.profile.identifier.startswith(PROFILE)
        if issue.severity == models.Severity.REQUIRED or is_of_profile:
            yield f"{issue.violatingEntity}: {issue.message}"

    # The validator's own check of media types refuses a space before a parameter, which RFC 9110 allows.
    for file in ROCrate(crate).get_by_type("File"):
        if not file.get("encodingFormat"):
            yield f"{file.id}: no encodingFormat"


with tempfile.TemporaryDirectory() as folder:
    cache_path = Path(folder, "contexts.sqlite")
    fill_cache(cache_path)
    for directory in sys.argv[1:]:
        for problem in problems(directory, cache_path):
            print(f"{directory}: {' '.join(problem.split())}")
