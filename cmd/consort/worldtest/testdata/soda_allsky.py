"""Runs the script of the cutout recipe on a map of the whole sky that has checksums. Argument: the script's text."""

import subprocess
import sys
import tempfile
from pathlib import Path

import numpy as np
from astropy.io import fits

header = fits.Header({"CTYPE1": "RA---CAR", "CRVAL1": 180, "CRPIX1": 180.5, "CDELT1": -1})
header.update({"CTYPE2": "DEC--CAR", "CRVAL2": 0, "CRPIX2": 90.5, "CDELT2": 1})
for dec in 47.2, -47.2:
    with tempfile.TemporaryDirectory() as folder:
        fits.writeto(Path(folder, "image.fits"), np.arange(180 * 360.0).reshape(180, 360), header, checksum=True)
        subprocess.run([sys.executable, "-c", sys.argv[1], f"202.47 {dec} 5"], cwd=folder, check=True)
        with fits.open(Path(folder, "cutout.fits")) as (cutout,):
            assert cutout.data.shape == (10, 10), f"at {dec}: got {cutout.data.shape}, want 10 by 10 pixels"
            assert cutout.verify_checksum() == 1, f"at {dec}: the checksum is not that of the cutout"
print("all is well")
