"""Checks that chain.h5 has every sample that fit.py has printed, in any part."""

import sys

import emcee

chain = emcee.backends.HDFBackend("chain.h5", read_only=True).get_chain()
printed = [line.split()[1:] for line in sys.stdin if line.startswith("step ")]
assert printed[0][0] == "1", "the log of the first part is missing"
assert int(printed[-1][0]) == len(chain), f"the chain has {len(chain)} steps, want {printed[-1][0]}"
for step, slope in printed:
    assert chain[int(step) - 1, 0, 0] == float(slope), f"step {step} is lost"
