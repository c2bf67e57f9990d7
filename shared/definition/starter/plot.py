"""Removes outliers from a light curve and plots it."""

import argparse
import csv
import statistics

import matplotlib.pyplot as plt

parser = argparse.ArgumentParser()
parser.add_argument("curve")
parser.add_argument("--clip", type=float, default=3)
parser.add_argument("--grid", action="store_true")
args = parser.parse_args()

try:
    with open(args.curve) as file:
        points = [(float(row["time"]), float(row["flux"])) for row in csv.DictReader(file)]
    fluxes = [flux for _, flux in points]
    median, limit = statistics.median(fluxes), args.clip * statistics.stdev(fluxes)
except (KeyError, TypeError, ValueError):
    parser.error("the curve needs the columns time and flux, with numbers")  # users see the last line of stderr

kept = [(time, flux) for time, flux in points if abs(flux - median) <= limit]
print(f"kept {len(kept)} of {len(points)} points")

plt.plot(*zip(*kept), "o")
plt.xlabel("time")
plt.ylabel("flux")
plt.grid(args.grid)
plt.savefig("plot.png")
