package solve

import (
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"consort/shared/lazyregexp"
	"consort/shared/packages"
	"consort/shared/packages/wanted"
)

// A release carries solutions of conda-forge: one for each series of Python, and one for uv alone on Linux. So a list
// of only wheels needs no conda solver, and all such lists get the same Python, which a server and a site then already
// have. TestCarry writes the file.

//go:embed carried.json
var carriedText []byte

// carriedSolution is valid for the oldest C library. Those with Python are sorted from the newest one down.
type carriedSolution struct {
	Platform string
	Packages []carriedPackage
}

type carriedPackage struct {
	solved
	Subdir   string
	Contents contents // so that nobody has to unpack the package
}

var carriedSolutions = sync.OnceValue(func() (all []carriedSolution) {
	_ = json.Unmarshal(carriedText, &all) // a test has read it
	return all
})

const carriedChannel = "conda-forge"

func (s carriedSolution) choices() []choice {
	var solution []solved
	for _, pkg := range s.Packages {
		solution = append(solution, pkg.solved)
	}
	return choicesOf(solution)
}

// isOnlyPython reports whether the list asks conda for nothing but a Python for its wheels.
func (p *Project) isOnlyPython() bool {
	return !slices.ContainsFunc(p.list.Conda, func(r wanted.Requirement) bool {
		return r.Text != "pip" && packages.NameIn(r.Text) != "python"
	})
}

// leavePinsToPip replaces p.list if conda would be asked for nothing but Python and the versions of pip's own helpers,
// which every "pip freeze" has. As wheels, these need no other conda packages.
func (p *Project) leavePinsToPip() {
	trial := *p
	trial.list = new(*p.list)
	trial.list.Conda = nil
	for _, r := range p.list.Conda {
		if r.IsFromPip {
			trial.list.Pip = append(slices.Clip(trial.list.Pip), r)
		} else {
			trial.list.Conda = append(trial.list.Conda, r)
		}
	}
	if trial.isOnlyPython() {
		p.list = trial.list
	}
}

// seriesSpec matches the specs that allow or exclude whole series of Python, and has their clauses.
var seriesSpec = lazyregexp.New(
	`^python((?:(?:=3\.\d+(?:\.\*)?|[=!]=3\.\d+\.\*|~=3\.\d+|(?:>=|<)\d(?:\.\d+(?:\.0)?)?),?)*)(?:a0)?$`)

// fits reports false for specs that only the solver understands.
func (s carriedSolution) fits(specs []string) bool {
	version := pythonAmong(packages.Environment{}, s.choices()).version
	for _, spec := range specs {
		m := seriesSpec.FindStringSubmatch(strings.ReplaceAll(spec, " ", ""))
		if spec != "pip" && spec != installerSpec && (m == nil || !fitsPython(version, m[1])) {
			return false
		}
	}
	return version != ""
}

// carriedPython returns a carried solution of some specs that keeps the locked versions, or nil. Its files are in the
// cache. An update asks the solver, which knows of later releases.
func (p *Project) carriedPython(ctx context.Context, e *packages.Environment, specs []string, preferred []pin) []choice {
	namesPython := func(spec string) bool { return packages.NameIn(spec) == "python" }
	if p.update != nil || !p.isOnlyPython() || !slices.ContainsFunc(specs, namesPython) {
		return nil
	}
	fitting := slices.DeleteFunc(slices.Clone(carriedSolutions()), func(s carriedSolution) bool {
		return s.Platform != e.Platform || !s.fits(specs) || !keepsAll(s.choices(), p.condaPins(e.Platform))
	})
	if len(fitting) == 0 {
		return nil
	}

	best := max(0, slices.IndexFunc(fitting, func(s carriedSolution) bool { return keepsAll(s.choices(), preferred) }))
	if !p.fetchCarried(ctx, fitting[best]) {
		return nil
	}
	return fitting[best].choices()
}

// fetchCarried brings the files of a solution into the cache. It reports false if the user's settings prefer another
// channel, or if the channel does not give the files. The solver then finds what the user has, or says what is wrong.
func (p *Project) fetchCarried(ctx context.Context, s carriedSolution) bool {
	channel := p.carriedChannelURL(ctx)
	if channel == "" {
		return false
	}
	missing := slices.DeleteFunc(slices.Clone(s.Packages), func(pkg carriedPackage) bool { return p.inspected(pkg.SHA256) != nil })
	isHere := func(pkg carriedPackage) bool { return exists(p.Path(packages.Package{SHA256: pkg.SHA256})) }
	if absent := slices.DeleteFunc(slices.Clone(missing), isHere); len(absent) > 0 {
		p.progressf("Downloading %d of %d conda packages.", len(absent), len(s.Packages))
	}

	const atOnce = 6
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(atOnce)
	for _, pkg := range missing {
		g.Go(func() error {
			c := choice{
				Package: packages.Package{File: pkg.File, SHA256: pkg.SHA256},
				url:     fmt.Sprintf("%s/%s/%s", channel, pkg.Subdir, pkg.File),
			}
			if err := p.downloader().download(ctx, &c); err != nil {
				return err
			}
			p.noteContents(pkg.SHA256, pkg.Contents)
			return nil
		})
	}
	return g.Wait() == nil
}

// carriedChannelURL returns where conda-forge is, if that is the first channel and needs nothing that only micromamba knows,
// such as a login or a proxy. Otherwise it returns "".
func (p *Project) carriedChannelURL(ctx context.Context) string {
	program, err := p.micromamba(ctx)
	if err != nil {
		return ""
	}
	special := []string{"mirrored_channels", "custom_channels", "proxy_servers", "offline", "pinned_packages"}
	out, _ := p.run(ctx, nil, program, append([]string{"config", "list", "--json", "channels", "channel_alias"}, special...)...)

	var settings struct {
		Channels []string
		Alias    string `json:"channel_alias"`
	}
	var all map[string]any
	if json.Unmarshal(out, &settings) != nil || json.Unmarshal(out, &all) != nil {
		return ""
	}
	for _, name := range special {
		if !slices.Contains([]string{"<nil>", "false", "[]", "map[]"}, fmt.Sprint(all[name])) {
			return ""
		}
	}

	channels := append(slices.Clone(p.list.Channels), settings.Channels...)
	if len(channels) == 0 || channels[0] != carriedChannel || strings.Contains(settings.Alias, "*") { // a hidden login
		return ""
	}
	return strings.TrimSuffix(settings.Alias, "/") + "/" + carriedChannel
}
