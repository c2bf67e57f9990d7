package attempt

import (
	"cmp"
	"slices"
	"strings"

	"consort/agent/batch"
	"consort/shared/definition"
)

// The default for PYTHONHASHSEED is set last, and only if the variable is unset. Unlike other defaults, it must not
// replace the value of a module, a conda environment or an image, on which the results of a published code can depend.

// hashSeedFile in meta/ has one line with the seed that the code has started with.
const hashSeedFile = "hashseed"

// hashSeedCommands returns the shell commands that set and record the seed, after modules and inside the container.
func (a *Attempt) hashSeedCommands(d *definition.Definition) string {
	return `export PYTHONHASHSEED="${PYTHONHASHSEED-` + a.ForCode(d).HashSeed() + `}"; ` +
		`echo "$PYTHONHASHSEED" 2>/dev/null >../meta/` + hashSeedFile + `; `
}

// setHashSeed does what hashSeedCommands do, for a program that starts without a shell.
func (a *Attempt) setHashSeed(p *batch.Program, d *definition.Definition) {
	const prefix = definition.HashSeedVariable + "="

	seed := a.ForCode(d).HashSeed()
	if i := slices.IndexFunc(p.Env, func(v string) bool { return strings.HasPrefix(v, prefix) }); i >= 0 {
		seed = strings.TrimPrefix(p.Env[i], prefix)
	} else {
		p.Env = append(p.Env, prefix+seed)
	}
	a.keepSeedLine(seed + "\n")
}

// keepSeedLine stores the content of hashSeedFile in the journal instead, which spares the file server eight requests.
func (a *Attempt) keepSeedLine(line string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.data.SeedLine = line
}

// hashSeed returns the recorded seed, or "".
func (a *Attempt) hashSeed() string {
	const maxLine = 32

	a.mu.Lock()
	line := a.data.SeedLine
	a.mu.Unlock()
	if line == "" {
		line = string(a.Dir.ReadStart(hashSeedFile, maxLine))
	}

	line, isWhole := strings.CutSuffix(line, "\n")
	seed := cmp.Or(line, definition.RandomHashSeed)
	if !isWhole || !definition.ValidHashSeed(seed) {
		return ""
	}
	return seed
}

// noteHashSeed adds the recorded seed to the facts. The next save writes that to the journal.
func (a *Attempt) noteHashSeed() {
	seed := a.hashSeed()
	a.mu.Lock()
	defer a.mu.Unlock()
	a.data.Facts.HashSeed = seed
}
