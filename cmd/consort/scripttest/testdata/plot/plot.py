import argparse

import matplotlib.pyplot as plt
import numpy as np
import planck

parser = argparse.ArgumentParser()
parser.add_argument("--out")
micron = np.linspace(0.2, 3, 100)
curve = planck.radiance(micron, 5772)
plt.plot(micron, curve)
plt.savefig(parser.parse_args().out)
print("peak at", micron[curve.argmax()])
