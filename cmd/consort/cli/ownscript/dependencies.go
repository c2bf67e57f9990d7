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
	chosen   plan           // for a new job
	others   []lists.Source // that the chosen one has won over; a stored sweep can have them
	literal  string         // the list that the command has without a search of the project
	used     plan           // by the latest definition
	lock     *packages.Lock // of the latest definition; may be nil
	needless bool           // the search has found a list for another language
}

// plan is one way to give a job its dependencies. Without a File, the job uses what the site has installed.
type plan struct {
	lists.Source
	// isLiteral means that "uv run" stays in the command, and that only the list chooses the Python. With a File, only a
	// stored sweep has such a plan.
	isLiteral bool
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

// findDependencies makes the plan. It starts no program.
func (s *Script) findDependencies(context.Context) error {
	d := &s.dependencies
	d.project = lists.Project{
		Dir: s.Origin.Here, Searched: s.searchedDirs(), Platform: cmp.Or(s.platform, packages.X86), Notef: s.Notef,
	}
	d.chosen.isLiteral = true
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
		d.literal = d.project.Adjacent(s.main)
		d.choose(s.searchList())
	}
	return nil
}

func (d *dependencies) choose(sources []lists.Source) {
	if len(sources) > 0 {
		d.chosen = plan{Source: sources[0]}
		d.others = sources[1:]
	}
}

func (s *Script) planNamedList() error {
	d := &s.dependencies
	file := s.relative(config.ExpandHome(s.Packages))
	switch {
	case s.isFile(file):
		d.choose(d.project.Sources(file))
	case s.Packages == lists.Current.File:
		d.choose([]lists.Source{lists.Current})
	default:
		return fmt.Errorf("--packages %s: there is no such file; give a dependency list such as requirements.txt, "+
			"or the word %s or %s",
			s.Packages, lists.Current.File, NoPackages)
	}

	if d.chosen.Source == lists.Plain(file) {
		d.literal = file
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
	adjacent := s.dependencies.literal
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
		s.dependencies.needless = true
		s.dependencies.others = sources
		return nil
	}
	if sources != nil {
		return sources
	}

	sources = project.Launcher.OfOptions()
	if s.runsPython() && sources[0].File == "" {
		return append(project.OnlyPython(), sources...)
	}
	return sources
}

// mayUseLogin reports whether a job without packages can get the user's login environment.
func (s *Script) mayUseLogin() bool { return len(s.Account.candidates()) > 0 }

func (s *Script) runsPython() bool {
	isPythonFile := project.Ending(s.main) == ".py" || s.runsNotebook
	return isPythonFile || isPython.MatchString(s.argv[0]) || s.dependencies.project.Launcher.Tool != ""
}

// Project returns the definition with its lock.
func (s *Script) Project(ctx context.Context, update *solve.Update) (*solve.Project, error) {
	if err := s.obeyDirectives(); err != nil {
		return nil, err
	}
	if err := s.checkLogins(); err != nil {
		return nil, err
	}

	if earlier, isKept := s.earlierPlan(); isKept {
		return s.follow(ctx, earlier, update)
	}
	return s.follow(ctx, s.dependencies.chosen, update)
}

// earlierPlan returns the plan of the stored sweep, unless the command or the project has another list by now.
func (s *Script) earlierPlan() (_ plan, isKept bool) {
	if s.Earlier == nil {
		return plan{}, false
	}

	d := &s.dependencies
	earlier := s.Earlier.Definition
	from := cmp.Or(earlier.Packages, new(packages.Table)).From
	hasLauncher := earlier.Run.Command[0].List[0] == d.project.Launcher.Tool
	other := slices.IndexFunc(d.others, func(source lists.Source) bool { return source.File == from })
	var kept plan
	switch {
	case d.chosen.File == from && !hasLauncher:
		kept = d.chosen
	case other >= 0 && !hasLauncher:
		kept = plan{Source: d.others[other]}
	case s.isLiteralList(from):
		kept = plan{Source: lists.Plain(from), isLiteral: true}
	default:
		return plan{}, false
	}

	if d.chosen.File != "" && d.chosen.File != from {
		s.Notef("The sweep was created without %s, and continues without it. To use that file, add --again.", d.chosen.File)
	}
	return kept, true
}

// isLiteralList reports whether the command has this list, or none for "", without a search of the project.
func (s *Script) isLiteralList(file string) bool {
	namesList := s.Packages != "" && s.Packages != NoPackages
	if namesList && file == "" {
		return false
	}
	return file == s.dependencies.literal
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
