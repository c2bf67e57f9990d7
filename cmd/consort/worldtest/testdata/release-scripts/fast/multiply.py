import sys
from pathlib import Path

from fast._c import answer

Path("out.txt").write_text(f"{answer * int(sys.argv[1])}\n")
