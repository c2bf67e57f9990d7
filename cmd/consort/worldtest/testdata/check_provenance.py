"""Checks provenance documents against their schemas, with python-prov and rdflib, and against each other.

Usage: check_provenance.py SCHEMAS STEM... where SCHEMAS is a folder with the schemas of PROV-JSON and PROV-JSONLD and the
context of the latter, and STEM.json, .xml, .n (PROV-N), .ttl and .jsonld are one answer in five formats. Prints the number
of statements of each answer. If SCHEMAS is empty, the checks that need these files are left out.
"""
import json
import os
import sys

import jsonschema
import prov.model
import rdflib
import rdflib.plugins.shared.jsonld.context as jsonld_context
from rdflib import RDF

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.join(os.path.dirname(__file__), "../../../../shared/prov/testdata"))
from prov_documents import count, load  # noqa: E402

PROV = rdflib.Namespace("http://www.w3.org/ns/prov#")
CONTEXT_URL = "https://openprovenance.org/prov-jsonld/context.jsonld"
CLASSES = {prov.model.ProvEntity: PROV.Entity, prov.model.ProvActivity: PROV.Activity, prov.model.ProvAgent: PROV.Agent}

schemas = sys.argv[1]
if schemas:
    as_json = jsonschema.Draft4Validator(json.load(open(schemas + "/prov-json.schema.json")))
    as_jsonld = jsonschema.Draft7Validator(json.load(open(schemas + "/prov-jsonld.schema.json")))
    context = json.load(open(schemas + "/prov-jsonld-context.jsonld"))


def local_only(source, *_):
    if source != CONTEXT_URL:
        raise ValueError("would fetch " + source)
    return context, None


jsonld_context.source_to_json = local_only


def validate(validator, path):
    with open(path, encoding="utf-8") as f:
        errors = list(validator.iter_errors(json.load(f)))
    if errors:
        sys.exit("%s: %s" % (path, str(errors[0])[:2000]))


for stem in sys.argv[2:]:
    document = load(stem + ".json")
    for extension in ".n", ".xml":
        if load(stem + extension) != document:
            sys.exit("%s%s and %s.json differ" % (stem, extension, stem))
    graphs = {"Turtle": rdflib.Graph().parse(stem + ".ttl", format="turtle")}
    if schemas:
        validate(as_json, stem + ".json")
        validate(as_jsonld, stem + ".jsonld")
        graphs["PROV-JSONLD"] = rdflib.ConjunctiveGraph()
        graphs["PROV-JSONLD"].parse(stem + ".jsonld", format="json-ld")
    for kind, of_rdf in CLASSES.items():
        wanted = {r.identifier.uri for r in document.get_records(kind)}
        for form, graph in graphs.items():
            missing = wanted - {str(s) for s in graph.subjects(RDF.type, of_rdf)}
            if missing:
                sys.exit("%s: %s lacks %s %s" % (stem, form, of_rdf, sorted(missing)[:5]))
    print(count(document))
