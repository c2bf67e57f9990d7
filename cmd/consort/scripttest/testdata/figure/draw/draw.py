import csv
import sys

import matplotlib.pyplot as plt
import numpy as np

figure, (left, right) = plt.subplots(1, 2)
with open(sys.argv[1]) as table:
    rows = csv.DictReader((line for line in table if not line.startswith("#")), delimiter=" ")
    periods = [float(row["period"]) for row in rows if row["period"]]
left.scatter(range(len(periods)), periods, c=periods)
right.imshow([np.loadtxt(name)[:, 1] for name in sys.argv[2:]], aspect="auto")
left.set_ylabel(r"$P$ in years")
for ending in ("pdf", "svg", "png"):
    figure.savefig("figure3." + ending)
