"""Evaluates the parts of SHACL shapes that rdf-validate-shacl does not support.

usage: expand.py METADATA...

These parts are SHACL Advanced Features and SHACL-SPARQL: targets and constraints in SPARQL, and rules that add triples.
The shapes and the context of RO-Crate are in the directory that CONSORT_SCHEMAS names; no network is used.

For each crate, it writes a line with a JSON object: the data, with the triples of the rules; the shapes, with simple
targets (both in N-Triples); and the violations of SPARQL constraints.
"""
import functools
import json
import os
import pathlib
import re
import sys

import rdflib
import rdflib.plugins.shared.jsonld.context as jsonld_context
from rdflib import OWL, RDF, SH, Literal
from rdflib.plugins.sparql import prepareQuery

HERE = pathlib.Path(__file__).resolve().parent
SCHEMAS = pathlib.Path(os.environ["CONSORT_SCHEMAS"])
BASE = "file:///crate/"
CONTEXTS = {
    "https://w3id.org/ro/crate/1.1/context": SCHEMAS / "ro-crate-1.1-context.jsonld",
    "https://w3id.org/ro/terms/workflow-run/context": HERE / "workflow-run-context.jsonld",
}


def local_only(source, *_):
    if source not in CONTEXTS:
        sys.exit("the context %s has no local copy" % source)
    return json.loads(CONTEXTS[source].read_text())


jsonld_context.source_to_json = local_only


@functools.lru_cache
def prepared(text, prefixes):
    return prepareQuery(text, initNs=dict(prefixes), base=BASE)


def query(shapes, data, node, ask=False):
    """Returns the nodes that a SPARQL target selects. With ask, returns whether a SPARQL constraint has any result."""
    prefixes = frozenset(
        (str(shapes.value(d, SH.prefix)), str(shapes.value(d, SH.namespace)))
        for p in shapes.objects(node, SH.prefixes)
        for d in shapes.objects(p, SH.declare)
    )
    text = str(shapes.value(node, SH.select))
    if ask:  # rdflib omits results without variables from a SELECT
        return data.query(prepared(re.sub(r"SELECT\b.*?\bWHERE\b", "ASK", text, flags=re.DOTALL), prefixes)).askAnswer
    return [row[0] for row in data.query(prepared(text, prefixes))]


def targets_of(shapes, data, shape):
    found = set(shapes.objects(shape, SH.targetNode))
    for cls in shapes.objects(shape, SH.targetClass):
        found.update(data.subjects(RDF.type, cls))
    for prop in shapes.objects(shape, SH.targetObjectsOf):
        found.update(data.objects(None, prop))
    for target in shapes.objects(shape, SH.target):
        found.update(query(shapes, data, target))
    return found


def matches(shapes, data, node, condition):
    """Whether a node meets the condition of a rule. In these shapes, a condition is always a value of a property."""
    for prop in shapes.objects(condition, SH.property):
        if (node, shapes.value(prop, SH.path), shapes.value(prop, SH.hasValue)) not in data:
            return False
    return True


def apply_rules(shapes, data):
    """Adds the triples of all rules, until there are no new ones."""
    size = -1
    while size != len(data):
        size = len(data)
        for cls, same in shapes.subject_objects(OWL.equivalentClass):
            for node in list(data.subjects(RDF.type, cls)):
                data.add((node, RDF.type, same))
        for shape, rule in list(shapes.subject_objects(SH.rule)):
            for node in targets_of(shapes, data, shape):
                if isinstance(node, Literal):
                    continue
                if all(matches(shapes, data, node, c) for c in shapes.objects(rule, SH.condition)):
                    data.add((node, shapes.value(rule, SH.predicate), shapes.value(rule, SH.object)))


def expand(metadata, all_shapes):
    data = rdflib.Graph().parse(metadata, format="json-ld", publicID=BASE)
    shapes = rdflib.Graph() + all_shapes
    apply_rules(shapes, data)
    violations = []
    for shape, constraint in list(shapes.subject_objects(SH.sparql)):
        if query(shapes, data, constraint, ask=True):
            violations.append(str(shapes.value(constraint, SH.message)))
        shapes.remove((shape, SH.sparql, constraint))
    for shape, target in list(shapes.subject_objects(SH.target)):
        for node in query(shapes, data, target):
            shapes.add((shape, SH.targetNode, node))
        shapes.remove((shape, SH.target, target))
    return {"data": data.serialize(format="nt"), "shapes": shapes.serialize(format="nt"), "violations": violations}


def main():
    shapes = rdflib.Graph()
    for path in [HERE / "classes.ttl", *sorted((SCHEMAS / "shacl").rglob("*.ttl"))]:
        shapes.parse(str(path), format="turtle", publicID=BASE)
    for metadata in sys.argv[1:]:
        print(json.dumps(expand(metadata, shapes)))


main()
