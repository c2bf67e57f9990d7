"""Fits a line with emcee, until the file $ENOUGH exists in a later part."""

import os
import time
from pathlib import Path

import emcee
import numpy as np
from matplotlib.figure import Figure

WALKERS = 8
x = np.linspace(0, 1, 20)
y = 3 * x + 1


def log_probability(line):
    time.sleep(0.02)  # a slow model
    return -0.5 * np.sum((y - line[0] * x - line[1]) ** 2 / 0.01)


backend = emcee.backends.HDFBackend("chain.h5")
sampler = emcee.EnsembleSampler(WALKERS, 2, log_probability, backend=backend)
done = backend.iteration
start = backend.get_last_sample() if done else np.random.default_rng(1).normal([3, 1], 0.1, (WALKERS, 2))
Path("figs").mkdir(exist_ok=True)

for state in sampler.sample(start, iterations=5000):
    print("step", backend.iteration, repr(float(state.coords[0, 0])), flush=True)
    if backend.iteration % 15 == 2:
        figure = Figure(figsize=(6, 3))
        figure.subplots().plot(backend.get_chain()[:, :, 0])
        figure.savefig("figs/trace.png")
    if done and Path(os.environ["ENOUGH"]).exists():
        break
