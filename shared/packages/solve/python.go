package solve

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"consort/shared/lazyregexp"
	"consort/shared/packages"
)

// python is what decides whether a wheel fits an environment.
type python struct {
	version      string
	minor, glibc int // the second numbers of the versions
	abi, machine string
}

func pythonOf(e *packages.Environment) python {
	t := python{machine: packages.Machines[e.Platform]}
	_, _ = fmt.Sscanf(e.Glibc, "2.%d", &t.glibc)
	for _, pkg := range e.Packages {
		if pkg.Name == "python" {
			_, _ = fmt.Sscanf(pkg.Version, "3.%d", &t.minor) // uv refuses Python 2
			t.version, t.abi = pkg.Version, fmt.Sprintf("cp3%d", t.minor)
			if strings.HasSuffix(pkg.Build, t.abi+"t") {
				t.abi += "t"
			}
		}
	}
	return t
}

// series returns the last version of another series.
func (t python) series(minor int) python {
	t.minor = minor
	t.version = fmt.Sprintf("3.%d.99", minor)
	t.abi = fmt.Sprintf("cp3%d", minor)
	return t
}

// olderFor returns the newest older Python that a wheel fits, or 0.
func (t python) olderFor(file string) int {
	for minor := t.minor - 1; minor >= oldestPython; minor-- {
		if t.series(minor).rank(file) > 0 {
			return minor
		}
	}
	return 0
}

func (t python) String() string {
	return fmt.Sprintf("Python %s on Linux %s with glibc 2.%d", t.version, t.machine, t.glibc)
}

// platform returns the nearest older platform that uv knows.
func (t python) platform() string {
	return fmt.Sprintf("%s-manylinux_2_%d", t.machine, knownToUV(t.glibc))
}

// wheelName has name, version, and the tags for Python, ABI and platform.
var wheelName = lazyregexp.New(`^(\w[\w.]*)-([\w.!+]+)(?:-\d\w*)?-([\w.]+)-([\w.]+)-([\w.]+)\.whl$`)

// rank is 0 for a file that does not fit. Of several wheels, pip would take the one with the highest rank.
func (t python) rank(file string) int {
	m := wheelName.FindStringSubmatch(file)
	if m == nil {
		return 0
	}
	interpreter, platform := 0, 0
	for tag := range strings.SplitSeq(m[3], ".") {
		minor, err := strconv.Atoi(cmp.Or(tag[min(3, len(tag)):], "0"))
		switch abis := strings.Split(m[4], "."); {
		case err != nil || minor > t.minor:
		case slices.Contains(abis, t.abi), slices.Contains(abis, t.abi+"m"):
			interpreter = 3
		case strings.HasPrefix(tag, "cp3") && slices.Contains(abis, "abi3") && !strings.HasSuffix(t.abi, "t"):
			interpreter = max(interpreter, 2)
		case m[4] == "none" && (strings.HasPrefix(tag, "py3") || strings.HasPrefix(tag, "cp3") && minor == t.minor):
			interpreter = max(interpreter, 1)
		}
	}
	for tag := range strings.SplitSeq(m[5], ".") {
		tag = strings.TrimSuffix(tag, "_"+t.machine)
		glibc, _ := strconv.Atoi(strings.TrimPrefix(tag, "manylinux_2_"))
		if glibc = cmp.Or(glibc, olderPlatforms[tag]); glibc <= t.glibc {
			platform = max(platform, glibc)
		}
	}
	if interpreter == 0 || platform == 0 {
		return 0
	}
	return 100*interpreter + platform
}

var olderPlatforms = map[string]int{"any": 1, "linux": 2, "manylinux1": 5, "manylinux2010": 12, "manylinux2014": 17}
