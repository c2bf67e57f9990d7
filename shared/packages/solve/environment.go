package solve

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"consort/shared/lazyregexp"
	"consort/shared/packages"
)

// Versions of Python 3, by their second numbers.
const (
	oldestPython = 7  // that is tried unasked
	provenPython = 13 // is tried first, and again if a build or a hash fails with a newer one
)

// draft is an environment for one version of Python. The user sees the notes only if the draft is taken.
type draft struct {
	packages.Environment
	notes    []string
	replaced []pin // conda packages of which the wheels need another version
	older    int   // a Python that has more of the wheels; 0: none
}

func (d *draft) notef(format string, args ...any) {
	d.notes = append(d.notes, fmt.Sprintf(format, args...))
}

var (
	oneVersion = lazyregexp.New(`^(?:==)?(\d(?:\.\d+)?)(\.\d+)?(?:\.\*)?$`)
	specifier  = lazyregexp.New(`^(([<>]=?|[=!~]=)\d[\d.]*\*?,?)+$`)
)

// pythonSpecs returns what to ask conda for.
func pythonSpecs(stated string) ([]string, error) {
	stated = strings.ReplaceAll(stated, " ", "")
	switch m := oneVersion.FindStringSubmatch(stated); {
	case stated == "":
		return nil, nil
	case m != nil:
		return []string{"python=" + m[1] + m[2]}, nil
	case specifier.MatchString(stated):
		return []string{"python" + strings.TrimSuffix(stated, ",")}, nil
	}
	return nil, fmt.Errorf("the project asks for Python %q; write a version such as 3.12 into the file .python-version", stated)
}

// wantedPython returns the version or specifier with which the solver starts, or "".
func (p *Project) wantedPython() string { return cmp.Or(p.Python, p.Allowed) }

// fill chooses the packages of an empty environment.
func (p *Project) fill(ctx context.Context, e packages.Environment) (*draft, error) {
	list := p.list
	defer func() { p.list = list }() // see loosen
	p.leavePinsToPip()

	specs, err := pythonSpecs(p.wantedPython())
	if err != nil {
		return nil, err
	}
	d, err := p.choosePython(ctx, e, specs)
	if isFinal(err) && specs != nil && p.Python == "" {
		return nil, fmt.Errorf("%w\nThe project's requires-python is %s", err, p.Allowed)
	}
	if isFinal(err) && specs != nil {
		return nil, fmt.Errorf("%w\nThe project asks for Python %s. To choose another version, write it into the file "+
			".python-version", err, p.Python)
	}
	if err != nil {
		return nil, err
	}
	return d, p.addBuilds(ctx, d)
}

// choosePython keeps a locked Python while it works. Otherwise it takes the newest for which the list has wheels, and
// one above provenPython only if the list needs it: since 3.14, multiprocessing breaks scripts without a main guard.
func (p *Project) choosePython(ctx context.Context, e packages.Environment, specs []string) (*draft, error) {
	isPinned := slices.ContainsFunc(p.condaPins(e.Platform), func(locked pin) bool { return locked.name == "python" })
	isStated := len(specs) > 0 && oneVersion.MatchString(p.wantedPython())
	if isPinned || isStated || len(p.list.Pip) == 0 {
		return p.startFrom(ctx, e, specs, nil)
	}

	d, err := p.startFrom(ctx, e, specs, []pin{{name: "python", version: fmt.Sprintf("3.%d.*", provenPython)}})
	if d != nil && isConflict(err) { // among the wheels
		if newer, err := p.startFrom(ctx, e, specs, nil); err == nil {
			return newer, nil
		}
	}
	return d, err
}

// startFrom begins the search at the Python that conda chooses with some preferred versions.
func (p *Project) startFrom(ctx context.Context, e packages.Environment, specs []string, preferred []pin) (*draft, error) {
	conda, err := p.chooseConda(ctx, &e, specs, preferred)
	if err != nil {
		return nil, err
	}
	newest := pythonAmong(e, conda)
	if len(p.list.Pip) == 0 || p.isLocked(e.Platform, newest) {
		return p.descend(ctx, e, specs, conda)
	}

	// Pinned versions show the Python before a source archive is touched.
	if err := p.openSolver(ctx, newest); err != nil {
		return nil, err
	}
	minor, err := p.newestWithWheels(ctx, newest, p.pinned())
	if err != nil {
		return nil, err
	}
	if minor == newest.minor {
		return p.descend(ctx, e, specs, conda)
	}
	d, err := p.withOlder(ctx, e, specs, minor)
	if isFinal(err) {
		return p.descend(ctx, e, specs, conda)
	}
	return d, err
}

func (p *Project) isLocked(platform string, t python) bool {
	return pythonOf(&packages.Environment{Packages: p.locked(platform)}).minor == t.minor
}

func pythonAmong(e packages.Environment, conda []choice) python {
	for _, c := range conda {
		e.Packages = append(e.Packages, c.Package)
	}
	return pythonOf(&e)
}

// descend completes an environment, and goes on to an older Python if that has more of the wheels.
func (p *Project) descend(ctx context.Context, e packages.Environment, specs []string, conda []choice) (*draft, error) {
	d, err := p.complete(ctx, e, conda)
	target := pythonAmong(e, conda)
	staysLocked := err == nil && p.isLocked(e.Platform, target)
	if d.older > 0 && !staysLocked {
		if older, err := p.withOlder(ctx, e, specs, d.older); !isFinal(err) {
			older.explainPython()
			return older, err
		}
	}
	if err != nil || len(d.replaced) == 0 {
		return d, err
	}

	// Conda's own build of the needed version fits the other conda packages better than a wheel does.
	again, err := p.chooseConda(ctx, &e, slices.Concat(specs, []string{"python==" + target.version}), d.replaced)
	isInConda := func(wanted pin) bool { return includes(again, wanted.name) && !wanted.isBrokenBy(again) }
	if err != nil || !slices.ContainsFunc(d.replaced, isInConda) {
		return d, err
	}
	if better, err := p.complete(ctx, e, again); !isFinal(err) {
		return better, err
	}
	return d, nil
}

// explainPython says once why a draft does not have the newest Python. d may be nil.
func (d *draft) explainPython() {
	const start = "Note: the job gets Python"
	if d == nil || slices.ContainsFunc(d.notes, func(note string) bool { return strings.HasPrefix(note, start) }) {
		return
	}
	d.notef(start+" 3.%d, because some packages have no wheel for a newer version.", pythonOf(&d.Environment).minor)
}

func (p *Project) withOlder(ctx context.Context, e packages.Environment, specs []string, minor int) (*draft, error) {
	limit := fmt.Sprintf("python>=3.%d,<3.%d.0a0", oldestPython, minor+1)
	conda, err := p.chooseConda(ctx, &e, slices.Concat(specs, []string{limit}), nil)
	if err != nil {
		return nil, err
	}
	return p.descend(ctx, e, specs, conda)
}

// complete returns a draft after an error, too.
func (p *Project) complete(ctx context.Context, e packages.Environment, conda []choice) (*draft, error) {
	d := &draft{Environment: e}
	provided, err := p.addConda(ctx, d, conda)
	if err != nil || len(p.list.Pip) == 0 {
		return d, err
	}

	err = p.addWheels(ctx, d, provided)
	if d.older == 0 && isOfFile(err) && pythonOf(&d.Environment).minor > provenPython {
		d.older = provenPython
	}
	return d, err
}

var upperLimit = lazyregexp.New(`==|~=|<`)

// pinned returns the requirements that exclude new versions, whatever the Python.
func (p *Project) pinned() (lines []string) {
	for _, r := range p.list.Pip {
		versions, markers, _ := strings.Cut(r.Text, ";")
		if upperLimit.MatchString(versions) && !strings.Contains(markers, "python") {
			lines = append(lines, r.Text)
		}
	}
	return lines
}

// newestWithWheels returns the newest Python up to t for which some requirements have wheels. Those that have wheels for
// no Python do not count.
func (p *Project) newestWithWheels(ctx context.Context, t python, requirements []string) (int, error) {
	if p.list.UV != nil {
		return p.newestExported(ctx, t)
	}
	if len(requirements) == 0 {
		return t.minor, nil
	}
	for minor := t.minor; minor >= oldestPython; minor-- {
		_, err := p.compile(ctx, t.series(minor), requirements, nil, "--no-deps", "--only-binary=:all:")
		if !isConflict(err) {
			return minor, err
		}
	}
	if len(requirements) == 1 {
		return t.minor, nil
	}

	half := len(requirements) / 2
	minor, err := p.newestWithWheels(ctx, t, requirements[:half])
	if err != nil {
		return 0, err
	}
	return p.newestWithWheels(ctx, t.series(minor), requirements[half:])
}
