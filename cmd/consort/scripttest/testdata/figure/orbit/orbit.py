import json
import os
from pathlib import Path

import numpy as np

WIDEST = 3


def observe(a, noise):
    assert 0 < a <= WIDEST, "no such orbit"
    t = np.loadtxt("times")
    v = np.sin(2 * np.pi * t / a**1.5) + np.random.default_rng(1).normal(0, noise, t.size)
    np.savetxt("curve.txt", np.c_[t, v])


observe(**json.loads(Path(os.environ["CONSORT_PARAMS"]).read_text()))
