package ownscript

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"slices"
	"strings"

	"consort/cmd/consort/cli/ownscript/lists"
	"consort/cmd/consort/cli/project"
	"consort/shared/config"
	"consort/shared/packages"
	"consort/shared/packages/solve"
	"consort/shared/shellword"
)

// NoPackages is the Command.Packages of a script that needs none, whatever its project lists.
const NoPackages = "none"

// dependencies is what a Script knows about them.
type dependencies struct {
	project  lists.Project
	plans    []plan // that have not failed, the best one first
	fallback plan
	used     plan           // by the latest definition
	failed   []string       // the files of the other plans
	lock     *packages.Lock // of the latest definition; may be nil
	hasList  bool           // the search has found one
	needless []plan         // that the search has found for another language; a stored sweep can have them
}

// plan is one way to give a job its dependencies. Without a File, the job uses what the site has installed.
type plan struct {
	lists.Source
	// isFallback means that the command is taken literally: "uv run" stays, and only the list chooses the Python. Such
	// commands worked before Consort looked at the whole project, and must keep working.
	isFallback bool
}

// checkImage also keeps the image out of the folder, because it travels as a package.
func (s *Script) checkImage(context.Context) error {
	switch {
	case s.Image == "":
		return nil
	case s.Packages != "" && s.Packages != NoPackages:
		return errors.New("--image and --packages cannot be used together; install the packages in the image")
	case strings.Contains(s.Image, "://"):
		return fmt.Errorf("--image needs a SIF file; create one with: apptainer pull image.sif %s", shellword.Quote(s.Image))
	}

	s.Image = s.relative(config.ExpandHome(s.Image))
	info, err := os.Stat(s.local(s.Image))
	if err != nil {
		return fmt.Errorf("--image %s: %w", s.Image, errors.Unwrap(err))
	}
	s.Own = append(s.Own, info)
	return nil
}

// findDependencies makes the plans. It starts no program.
func (s *Script) findDependencies(context.Context) error {
	d := &s.dependencies
	d.project = lists.Project{
		Dir: s.Origin.Here, Searched: s.searchedDirs(), Platform: cmp.Or(s.platform, packages.X86), Notef: s.Notef,
	}
	d.fallback.isFallback = true
	s.recordLists()

	var err error
	d.project.Launcher, err = lists.ParseLauncher(s.Words)
	if err != nil {
		s.Warnf("Warning: %v, so the command runs unchanged and needs %s to be installed at the site.", err, s.Words[0])
	}

	switch {
	case s.Packages == NoPackages || s.Image != "":
	case s.Packages != "":
		return s.planNamedList()
	case s.whyNoList() == "":
		d.fallback.Source = lists.Plain(d.project.Adjacent(s.main))
		d.add(s.searchList())
		s.warnOfUnusedLock()
	}
	d.plans = append(d.plans, d.fallback)
	return nil
}

func (s *Script) warnOfUnusedLock() {
	d := &s.dependencies
	if !d.hasList {
		return
	}
	if lock := d.project.UVLockNextTo(d.plans[0].File); lock != "" {
		s.Warnf("Warning: the job gets the packages of %s, not the versions in %s. To use those versions, add "+
			"--packages %s.", d.plans[0].File, lock, shellword.Quote(lock))
	}
}

func (d *dependencies) add(sources []lists.Source) {
	for _, source := range sources {
		d.plans = append(d.plans, plan{Source: source})
		d.hasList = source.File != ""
	}
}

func (s *Script) planNamedList() error {
	d := &s.dependencies
	file := s.relative(config.ExpandHome(s.Packages))
	switch {
	case s.isFile(file):
		d.add(d.project.Sources(file))
	case s.Packages == lists.Current.File:
		d.add([]lists.Source{lists.Current})
	default:
		return fmt.Errorf("--packages %s: there is no such file; give a dependency list such as requirements.txt, "+
			"or the word %s or %s",
			s.Packages, lists.Current.File, NoPackages)
	}

	if d.plans[0].Source == lists.Plain(file) {
		d.fallback.Source = lists.Plain(file)
		d.plans = append(d.plans, d.fallback)
	}
	return nil
}

// whyNoList names the environment that the command has chosen in place of a list, or returns "".
func (s *Script) whyNoList() string {
	switch {
	case s.Account.Conda != "" || s.Account.Modules != nil || s.Account.AsWritten, s.Account.InPlace != nil:
		return "the script uses the software installed at " + s.Account.Name
	case len(s.Software) > 0:
		return "you gave --software"
	}
	return ""
}

func (s *Script) searchList() []lists.Source {
	project := &s.dependencies.project
	adjacent := s.dependencies.fallback.File
	if adjacent != "" && adjacent == s.main {
		return []lists.Source{lists.Plain(adjacent)}
	}
	if sources := project.OfLauncher(); sources != nil {
		return sources
	}
	if adjacent != "" {
		return project.Completed(adjacent)
	}
	if s.mayUseLogin() && !s.runsPython() { // its compilers and modules come from there
		return nil
	}
	sources := project.Search()
	if s.hasNoUseFor(sources) && !s.IsRepeatable { // the digest of an earlier job includes the packages
		for _, source := range sources {
			s.dependencies.needless = append(s.dependencies.needless, plan{Source: source})
		}
		return nil
	}
	if sources != nil {
		return sources
	}
	return project.Launcher.OfOptions()
}

// mayUseLogin reports whether a job without packages can get the user's login environment.
func (s *Script) mayUseLogin() bool { return len(s.Account.candidates()) > 0 }

func (s *Script) runsPython() bool {
	isPythonFile := project.Ending(s.main) == ".py" || s.runsNotebook
	return isPythonFile || isPython.MatchString(s.argv[0]) || s.dependencies.project.Launcher.Tool != ""
}

// Project returns the definition with its lock, by the best plan that works.
func (s *Script) Project(ctx context.Context, update *solve.Update) (*solve.Project, error) {
	if err := s.obeyDirectives(); err != nil {
		return nil, err
	}

	d := &s.dependencies
	if earlier, isKept := s.earlierPlan(); isKept {
		return s.follow(ctx, earlier, update)
	}

	var first error
	for i, next := range d.plans {
		project, err := s.follow(ctx, next, update)
		if err == nil {
			s.warnOfFailure(d.plans[0], first)
			d.plans = d.plans[i:]
			return project, nil
		}

		first = cmp.Or(first, err)
		d.failed = append(d.failed, next.Files()...)
		_, isOfList := errors.AsType[*listError](err)
		isRequired := next.Source == d.fallback.Source
		if ctx.Err() != nil || !isOfList || isRequired {
			return nil, cmp.Or(ctx.Err(), err)
		}
	}
	return nil, first
}

// earlierPlan returns the plan of the stored sweep, unless the command or the project has another list by now.
func (s *Script) earlierPlan() (_ plan, isKept bool) {
	if s.Earlier == nil {
		return plan{}, false
	}

	d := &s.dependencies
	earlier := s.Earlier.Definition
	from := cmp.Or(earlier.Packages, new(packages.Table)).From
	if i := slices.IndexFunc(d.needless, func(p plan) bool { return p.File == from }); i >= 0 {
		return d.needless[i], true
	}

	hasLauncher := earlier.Run.Command[0].List[0] == d.project.Launcher.Tool
	found := slices.IndexFunc(d.plans, func(p plan) bool { return p.File == from && !p.isFallback })
	var kept plan
	switch {
	case found >= 0 && !hasLauncher:
		kept = d.plans[found]
	case s.isLiteralList(from):
		kept = plan{Source: lists.Plain(from), isFallback: true}
	default:
		return plan{}, false
	}

	if len(d.plans) > 0 && d.plans[0].File != from {
		s.Notef("The sweep was created without %s, and continues without it. To use that file, add --again.", d.plans[0].File)
	}
	return kept, true
}

// isLiteralList reports whether the command has this list, or none for "", without a search of the project.
func (s *Script) isLiteralList(file string) bool {
	namesList := s.Packages != "" && s.Packages != NoPackages
	if namesList && file == "" {
		return false
	}
	return file == s.dependencies.fallback.File
}

// usesNewList reports whether only the search of the whole project has found the list of the latest definition.
func (s *Script) usesNewList() bool {
	return s.Packages == "" && s.dependencies.used.Source != s.dependencies.fallback.Source
}

// LeaveOutNewPackages gives up a list that only the search of the whole project has found, because the command may work
// without it. It reports whether the next Project differs.
func (s *Script) LeaveOutNewPackages(why string) bool {
	d := &s.dependencies
	if !s.usesNewList() {
		return false
	}

	failed := d.used
	d.failed = append(d.failed, failed.Files()...)
	d.plans = []plan{d.fallback}
	d.used = d.fallback
	s.warnOfFailure(failed, &listError{cause: errors.New(why)})
	return true
}

// searchedDirs returns the script's directory, the working directory, and those above them in the project. A directory
// comes before its parents.
func (s *Script) searchedDirs() (dirs []string) {
	for dir := path.Dir(s.main); !project.IsAncestor(dir); dir = path.Dir(dir) {
		dirs = append(dirs, dir)
		if project.LevelsUp(dir) > s.Origin.ProjectLevels {
			break
		}
	}
	for up := range s.Origin.ProjectLevels + 1 {
		dirs = append(dirs, path.Clean(strings.Repeat("../", up)))
	}
	return dirs
}
