import json
from pathlib import Path

import numpy as np

t, v = np.loadtxt("curve").T
frequency = np.fft.rfftfreq(t.size, t[1] - t[0])[np.abs(np.fft.rfft(v)).argmax()]
Path("best.json").write_text(json.dumps({"period": 1 / frequency}))
