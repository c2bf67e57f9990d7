"""MEGNO of two planets: about 2 for regular orbits. Arguments: a and e of the outer planet."""

import json
import sys
from pathlib import Path

import rebound

a, e = map(float, sys.argv[1:])
sim = rebound.Simulation()
sim.integrator = "whfast"
sim.add(m=1)
sim.add(m=1e-4, a=1)
sim.add(m=1e-4, a=a, e=e, f=2)
sim.move_to_com()
sim.dt = min(0.2, 0.1 / e)  # the bug that the test corrects
sim.init_megno(seed=1)
sim.integrate(6000)
Path("megno.json").write_text(json.dumps({"megno": sim.megno()}))
