"""Runs the script of the cutout recipe on unusual images that have checksums. Argument: the script's text."""

import subprocess
import sys
import tempfile
from pathlib import Path

import astropy.units as u
import numpy as np
from astropy.coordinates import SkyCoord
from astropy.io import fits
from astropy.wcs import WCS

sky = {"CTYPE1": "RA---CAR", "CRVAL1": 180, "CRPIX1": 180.5, "CDELT1": -1}
sky |= {"CTYPE2": "DEC--CAR", "CRVAL2": 0, "CRPIX2": 90.5, "CDELT2": 1}
narrow = {"CTYPE1": "RA---TAN", "CRVAL1": 202.47, "CRPIX1": 180.5, "CDELT1": -0.001}
narrow |= {"CTYPE2": "DEC--TAN", "CRVAL2": 47.2, "CRPIX2": 90.5, "CDELT2": 0.004}
data = np.arange(180 * 360.0).reshape(180, 360)


def values_in(image, ra, dec, radius):
    y, x = np.indices(image.data.shape)
    distance = WCS(image.header).pixel_to_world(x, y).separation(SkyCoord(ra, dec, unit="deg"))
    return set(image.data[distance <= radius * u.deg])


def cut(folder, circle, *images):
    fits.HDUList(list(images)).writeto(Path(folder, "image.fits"), checksum=True, overwrite=True)
    command = [sys.executable, "-c", sys.argv[1], " ".join(map(str, circle))]
    return subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)


with tempfile.TemporaryDirectory() as work:
    for keys, circle in (sky, (100, 70, 5)), (sky, (1, 0, 5)), (narrow, (202.47, 47.2, 0.02)):
        whole = fits.PrimaryHDU(data, fits.Header(keys))
        cut(work, circle, whole).check_returncode()
        with fits.open(Path(work, "cutout.fits")) as (cutout,):
            assert cutout.verify_checksum() == 1, f"{circle}: the checksum is not that of the cutout"
            assert values_in(cutout, *circle) == values_in(whole, *circle), f"{circle}: want all pixels of the circle"
        Path(work, "cutout.fits").unlink()
    refusal = cut(work, (1, 0, 5), fits.PrimaryHDU(data, fits.Header(sky)), fits.ImageHDU(data, fits.Header(narrow)))
    assert "one image" in refusal.stderr, f"two images: got {refusal}, want a refusal"
print("all is well")
