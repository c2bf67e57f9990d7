import sys

import emcee
import numpy as np
import yaml

with open(sys.argv[1]) as f:
    config = yaml.safe_load(f)
x, y = np.loadtxt(config["data"], unpack=True)
backend = emcee.backends.HDFBackend(config["chain"])
random = np.random.RandomState(1)
start = None if backend.initialized else emcee.State(random.randn(8, 2), random_state=random.get_state())
sampler = emcee.EnsembleSampler(8, 2, lambda p: -np.sum((y - p[0] * x - p[1]) ** 2), backend=backend)
sampler.run_mcmc(start, config["steps"])
print(backend.iteration, "steps", backend.get_chain().mean(axis=(0, 1)))
