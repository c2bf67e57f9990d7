"""Writes invented results into a folder, each with the program that its users have."""

import os
import subprocess
import sys

import matplotlib
import matplotlib.pyplot as plt
import nbclient
import nbconvert
import nbformat
import numpy as np
from astropy.io import fits
from astropy.table import Table
from nbformat.v4 import new_code_cell, new_markdown_cell, new_notebook

matplotlib.use("agg")
os.chdir(sys.argv[1])
random = np.random.default_rng(1)

wave = 6400 + 0.1 * np.arange(3000)
flux = 1 + 4 * np.exp(-((wave - 6563) ** 2) / 8) + random.normal(0, 0.05, wave.size)
flux[500:600] = np.nan
header = fits.Header(
    {"CTYPE1": "AWAV", "CUNIT1": "Angstrom", "CRVAL1": 6400.0, "CRPIX1": 1, "CDELT1": 0.1, "BUNIT": "Jy"}
)
fits.writeto("spectrum.fits", flux.astype("float32"), header)
fits.writeto("packed.fits", (100 * np.nan_to_num(flux)).astype("int16"), header)
subprocess.run(["fpack", "-D", "-Y", "packed.fits"], check=True)
Table({"WAVE": [wave], "FLUX": [flux]}, units={"WAVE": "Angstrom"}).write("arrays.fits")
np.savetxt("spectrum.dat", np.transpose([wave, flux]), header="wavelength flux")
energy = np.geomspace(0.3, 40, 9)
points = Table(
    {"e_ref": energy, "dnde": 3e-11 * energy**-2.5, "dnde_err": 6e-12 * energy**-2.3}, units={"e_ref": "TeV"}
)
points["name"], points["n"], points["ok"] = [f"é {i:03}" for i in range(9)], np.arange(9), energy > 1
points.write("points.ecsv")
points["e_ref", "dnde"].write("points.vot", format="votable")
Table({"freq": [1.4, 1.4, 5.0], "flux": [1, 2, 3]}).write("catalogue.csv")

y, x = np.mgrid[:97, :131]
image = (1000 * np.exp(-((x - 80) ** 2 + (y - 40) ** 2) / 200) + random.normal(0, 20, x.shape)).astype("int16")
cube = np.stack([0 * image, 0 * image, image, 0 * image, 0 * image])
fits.writeto("cube.fits", cube)
for name, pixels, options in [
    ("hcompress", image, ["-h"]),
    ("hcompress-whole", image.astype("int32") * 1000, ["-h", "-w"]),
    ("hcompress-lossy", image, ["-h", "-s", "4", "-t", "50,37"]),
    ("plio", (image.astype("int32") // 100).clip(0) ** 4, ["-p"]),
    ("tiled-cube", cube, ["-t", "60,60,2"]),
]:
    fits.writeto(f"{name}.fits", pixels)
    subprocess.run(["fpack", "-D", "-Y", *options, f"{name}.fits"], check=True)
    subprocess.run(["funpack", f"{name}.fits.fz"], check=True)

os.mkdir("report")
for i in range(3):
    plt.figure(figsize=(4, 3))
    plt.plot(random.normal(size=50).cumsum())
    plt.savefig(f"report/night {i}.{'svg' if i == 2 else 'png'}")
plt.savefig("plot.pdf")
fits.writeto("report/field.fits", image)
with open("report/style.css", "w") as file:
    file.write("h1 { color: rgb(0, 128, 0) }")
with open("report/index.html", "w") as file:
    file.write('<!doctype html><link rel="stylesheet" href="style.css">')
    file.write('<h1>Nights</h1><img src="night%200.png" alt="0">')

notebook = new_notebook(cells=[
    new_markdown_cell("# A fit\n\nThe **flux** is $F_\\nu = 3 \\times 10^{-12}\\,\\mathrm{Jy}$, or\n\n"
                      "$$\\chi^2 = \\sum_i \\left(\\frac{y_i - m_i}{\\sigma_i}\\right)^2$$"),
    new_code_cell("import matplotlib.pyplot as plt\nplt.plot([1, 4, 9])  # squares\nprint('done <b>')"),
    new_code_cell("from astropy.table import Table\nTable({'band': ['g', 'r'], 'mag': [12.1, 11.7]})"),
    new_code_cell("import astropy.units as u\n3 * u.km / u.s"),
    new_code_cell("1 / 0"),
])
nbclient.NotebookClient(notebook, kernel_name="python3", allow_errors=True).execute()
nbformat.write(notebook, "fit.ipynb")
with open("fit.html", "w", encoding="utf-8") as file:
    file.write(nbconvert.HTMLExporter().from_notebook_node(notebook)[0])
