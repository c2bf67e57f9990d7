import numpy as np


def radiance(micron, kelvin):
    return 1 / (micron**5 * np.expm1(14388 / (micron * kelvin)))
