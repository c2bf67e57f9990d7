"""Draws the table of a sweep of megno."""

import matplotlib.pyplot as plt
from astropy.table import Table

table = Table.read("table.ecsv")
plt.colorbar(plt.scatter(table["a"], table["e"], c=table["megno"]))
plt.savefig("map.png")
print(sum(abs(table["megno"] - 2) < 0.2), "regular of", len(table), "up to", table["a"].quantity.max())
