"""Uses the service descriptors of Consort with pyvo, and prints the address that each gives for the first row.

Arguments: a VOTable, and some of its descriptors as CODE:COLUMN.
"""

import sys
import warnings

import requests
from astropy.io import votable
from pyvo.dal.adhoc import DatalinkQuery
from pyvo.dal.tap import TAPResults

warnings.simplefilter("error", votable.exceptions.VOWarning)
document = votable.parse(sys.argv[1], verify="warn")
results = TAPResults(document)
services = {}
for service in results.iter_adhocservices():
    code = next(param.value for param in service.params if param.name == "accessURL").rpartition("/")[2]
    services[f"{code}:{service.groups[0].entries[0].ref}"] = service
for name in sys.argv[2:]:
    query = DatalinkQuery.from_resource(results[0], services[name])
    print(requests.Request("GET", query.queryurl, params=dict(query)).prepare().url)
