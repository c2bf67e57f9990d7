#!/usr/bin/env python3
import os
import sys

import emcee
import mylib
import numpy as np
import rebound
from astropy.time import Time

assert not os.access("/usr/bin/python3", os.X_OK), "the site has a Python"
assert not os.access(sys.prefix, os.W_OK), "the environment can be written"

sim = rebound.Simulation()
sim.add(m=1)
sim.add(a=1, e=0.1)
sim.integrate(10)

np.random.seed(1)
sampler = emcee.EnsembleSampler(8, 1, lambda x: -x[0] ** 2)
sampler.run_mcmc(np.random.rand(8, 1), 100)

with open("out.txt", "w") as file:
    print(mylib.WORD, Time("2000-01-01").jd, sim.particles[1].x, sampler.get_chain().mean(), file=file)
