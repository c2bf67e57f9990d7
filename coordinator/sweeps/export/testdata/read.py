"""Prints what astropy reads from each table as one line of JSON. Any warning is an error."""

import json
import sys
import warnings

import numpy
from astropy.io import fits, votable
from astropy.table import Table

warnings.simplefilter("error")


def text(cell):
    if cell is numpy.ma.masked:
        return ""
    return cell.decode() if isinstance(cell, bytes) else str(cell)


for path in sys.argv[1:]:
    if path.endswith(".vot"):
        votable.parse(path, verify="exception")
    if path.endswith(".fits"):
        with fits.open(path) as hdus:
            hdus.verify("exception")
    table = Table.read(path, format="votable" if path.endswith(".vot") else None)
    print(json.dumps({
        name: {"unit": str(column.unit or ""), "cells": [text(cell) for cell in column]}
        for name, column in table.columns.items()
    }))
