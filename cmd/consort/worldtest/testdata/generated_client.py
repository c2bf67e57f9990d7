"""Downloads files with the client in FOLDER/generated. Usage: generated_client.py FOLDER BASE"""

import importlib
import io
import re
import sys
import tarfile
import zipfile
from pathlib import Path

import httpx

folder, base = sys.argv[1:]
sys.path.insert(0, folder)
generated = importlib.import_module("generated")
client = generated.Client(base + "/api/v1", raise_on_unexpected_status=True)
api = client.get_httpx_client()
document = api.get("/openapi.json").json()


def operation(name):
    module = re.sub("([A-Z])", r"_\1", name).lower()
    [path] = Path(folder).glob(f"generated/api/*/{module}.py")
    return importlib.import_module(f"generated.api.{path.parent.name}.{module}")


def download(name, *arguments, **options):
    answer = operation(name).sync_detailed(*arguments, client=client, **options)
    assert answer.status_code in (200, 206), f"{name}: got {answer}"
    return answer.parsed.payload.read()


def await_end(path):
    while (item := api.get(path, params={"wait": 50}, timeout=60).json())["phase"] in ("QUEUED", "EXECUTING"):
        pass
    assert item["phase"] == "COMPLETED", item


job = api.post("/jobs", json={"definition": "probe", "run": True, "values": {"text": "hello"}}).json()["id"]
await_end("/jobs/" + job)
assert download("getResult", job, "answer") == b"done\nhello\n"
assert download("getResult", job, "answer", range_="bytes=5-") == b"hello\n"
assert download("getProvenance", job, format_="png").startswith(b"\x89PNG")
assert b'"prefix"' in download("getProvenance", job, format_="json")
crate = download("getProvenance", job, format_="rocrate")
assert "ro-crate-metadata.json" in zipfile.ZipFile(io.BytesIO(crate)).namelist()
assert tarfile.open(fileobj=io.BytesIO(download("downloadBackup"))).getnames()

sweep = {"name": "scan", "definition": "probe", "each": [{"name": "text", "values": ["a", "b"]}]}
api.post("/sweeps", json=sweep).raise_for_status()
await_end("/sweeps/scan")
assert download("getSweepTable", "scan", format_="fits").startswith(b"SIMPLE")
assert zipfile.ZipFile(io.BytesIO(download("getSweepResults", "scan"))).namelist()

# Every other operation that gives a file must return arbitrary bytes as they are.
content = b"\x00\xff{"
for path in document["paths"].values():
    for described in path.values():
        for status, response in described["responses"].items():
            for kind in response.get("content", {}):
                if status.startswith("2") and not kind.startswith("text/") and not kind.endswith("json"):
                    answer = httpx.Response(int(status), content=content, headers={"Content-Type": kind})
                    parsed = operation(described["operationId"])._parse_response(client=client, response=answer)
                    assert parsed.payload.read() == content, described["operationId"]
print("all is well")
