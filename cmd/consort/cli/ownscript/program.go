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

	"consort/cmd/consort/cli/hashindex"
	"consort/cmd/consort/cli/project"
	"consort/cmd/consort/cli/selection"
	"consort/shared/definition"
	"consort/shared/definition/starter"
	"consort/shared/filelist"
	"consort/shared/lazyregexp"
	"consort/shared/packages"
	"consort/shared/usertext"
)

// MaxSource is the size up to which a file is kept as source.
const MaxSource = 1 << 20

var programName = lazyregexp.New(`^\w[\w+-]*[\d.]*$`)

var isInterpreter = lazyregexp.New(`^((ba|da|k|z|c|tc)?sh|python[\d.]*|Rscript|julia|perl|ruby|gnuplot|octave)$`)

// typedScript returns the word of the command that names its script on this machine, or "".
func (s *Script) typedScript() string {
	typed := s.Words[0]
	if s.isFile(typed) {
		return typed
	}

	i := slices.IndexFunc(s.Words, func(word string) bool { return project.Interpreters[project.Ending(word)] != "" && s.isFile(word) })
	isInterpreted := isInterpreter.MatchString(typed) || typed == "env" && slices.ContainsFunc(s.Words, isInterpreter.MatchString)
	if i < 0 && isInterpreted && !slices.Contains(s.Words, "-c") && !slices.Contains(s.Words, "-m") {
		i = slices.IndexFunc(s.Words, s.isFile)
	}
	if i < 0 || s.IsJobScript && (!isInterpreted || slices.Contains(s.Words, "-c")) {
		return ""
	}
	return s.Words[i]
}

// findProgram begins the command. Its first word is a script, or a program of the site as in "Rscript fit.R".
func (s *Script) findProgram(context.Context) error {
	typed := s.Words[0]
	if s.Text != nil {
		return s.beginWithText(typed)
	}
	if !s.isFile(typed) {
		found, err := s.readSitePath(typed, false)
		if found == nil && !programName.MatchString(typed) {
			return cmp.Or(err, fmt.Errorf("there is no file %s", typed))
		} else if typed == "sbatch" {
			return errors.New("consort run submits the job itself; leave out the word sbatch, or use: consort sbatch")
		}
		if s.argv = []string{escape(append(found, typed)[0])}; typed == "python" {
			s.argv[0] = project.Interpreters[".py"]
		}
		if s.job.name == "" {
			return nil
		}
	}

	s.main = s.relative(s.job.name)
	text := s.job.text
	if s.argv == nil {
		if err := s.chooseInterpreter(typed, text); err != nil {
			return err
		}
	}
	for _, p := range append(s.modules(text), s.main) {
		if p != s.main && (project.LevelsUp(p) == 0 || s.isExcluded(p)) {
			continue
		}
		if err := s.name(p, selection.Named); err != nil {
			return err
		}
	}
	return nil
}

func (s *Script) modules(text []byte) (paths []string) {
	if s.runsNotebook {
		text = s.notebookCode
	}
	dir := path.Dir(s.main)
	for _, p := range starter.OwnModules(os.DirFS(s.local(dir)), usertext.Decode(text)) {
		paths = append(paths, path.Join(dir, p))
	}
	return paths
}

var isPython = lazyregexp.New(`\b(python3[\d.]*|python|uv run|pipx run)( |$)`)

// interpreterOf names it without its folder, so that the packages or the site provide it. A compiled program has none.
func (s *Script) interpreterOf(file string, text []byte) ([]string, error) {
	line, _, _ := strings.Cut(strings.TrimPrefix(string(text), "\ufeff"), "\n")
	words := strings.Fields(strings.TrimPrefix(line, "#!"))
	switch {
	case hashindex.PlatformOf(text) != "":
		words = nil
	case strings.HasPrefix(line, "#!") && len(words) > 0:
		if s.job.isJobScript { // it was written for its cluster
			break
		}
		if path.Base(words[0]) == "env" && len(words) > 1 {
			words = slices.DeleteFunc(words[1:], func(word string) bool { return word == "-S" })
		}
		if isPython.MatchString(strings.Join(words, " ")) || len(words) == 0 {
			words = []string{project.Interpreters[".py"]}
		}
		words[0] = path.Base(words[0])
	case project.Interpreters[project.Ending(file)] != "":
		words = []string{project.Interpreters[project.Ending(file)]}
	case project.Ending(file) == ".ipynb":
		return s.readNotebook(file)
	default:
		return nil, fmt.Errorf(`%s has no "#!" line and no known extension; name its interpreter, as in: consort `+
			"run sh %[1]s", file)
	}
	return words, nil
}

// chooseInterpreter begins a command whose first word is the script.
func (s *Script) chooseInterpreter(typed string, text []byte) error {
	words, err := s.interpreterOf(typed, text)
	if err != nil {
		return err
	}

	file := s.main
	if project.LevelsUp(file) == 0 && (words == nil || strings.HasPrefix(typed, "./") || strings.HasPrefix(file, "-")) {
		file = "./" + file
	}
	if leavesFolder(typed) && file != typed {
		s.detail(rewritten, typed+" as "+file)
	} else if leavesFolder(typed) {
		s.detail(kept, typed)
	}
	for _, word := range append(words, file) {
		s.argv = append(s.argv, escape(word))
	}
	return nil
}

// isMentioned reports whether the command or the source has the name of a file as a word.
func (s *Script) isMentioned(p string) bool {
	for _, text := range s.source {
		if project.HasWord(text, path.Base(p)) {
			return true
		}
	}
	return s.isNamed[p]
}

// readSource chooses what the provenance keeps: the script, its modules, and the code that these name.
func (s *Script) readSource() error {
	clear(s.source)
	if err := s.addSource(s.main); err != nil {
		return err
	}
	for _, p := range slices.Concat(s.modules(s.source[s.main]), s.files.Modules) {
		if err := s.addSource(p); err != nil {
			return err
		}
	}
	for _, p := range s.files.Paths(func(p string, f selection.File) bool { return project.IsCode(p, f.IsProgram) }) {
		if s.files.File(p).Reason.IsExtra() && s.Origin.IsDependencyList(p) { // it can have the password of an index
			continue
		}
		if s.isMentioned(p) {
			if err := s.addSource(p); err != nil {
				return err
			}
		}
	}
	for _, text := range s.source {
		for _, typed := range sourcedIn(string(text)) {
			s.Origin.AddCode(path.Clean(computedDir.ReplaceAllString(typed, "")))
		}
	}
	return nil
}

func (s *Script) addSource(p string) (err error) {
	switch f := s.files.File(p); {
	case !s.files.Has(p) || f.Info.IsDir() || f.Reason == selection.OfRow || f.Platform != "" || s.source[p] != nil:
	case f.Info.Size() > MaxSource || len(s.source) == definition.MaxScriptFiles-2:
		s.note("These source files are too large or too many to be stored in the provenance; the job gets them, "+
			"but the provenance keeps only their SHA-256", p)
	default:
		if s.source[p], err = os.ReadFile(s.local(p)); err == nil && filelist.Hash(s.source[p]) != f.SHA256 {
			s.ForgetHashes(filelist.List{s.entry(p)})
			return selection.ErrChanged(p)
		}
	}
	return err
}

// checkPrograms refuses the programs of the script that no site can run, and notes the platform of the others.
func (s *Script) checkPrograms() error {
	if products := s.foreignProducts(); len(products) > 0 {
		return s.leaveOutProducts(products)
	}

	s.platform = ""
	for _, p := range s.files.Paths(func(_ string, f selection.File) bool { return f.Platform != "" }) {
		switch platform := s.files.File(p).Platform; {
		case !s.needsProgram(p), s.isAddedToBuild(p):
			if platform != packages.X86 && (s.isMentioned(p) || !s.files.File(p).Reason.IsExtra()) {
				s.note("Warning: these programs were built for "+platform, p)
			}
		case packages.Machines[platform] == "":
			return fmt.Errorf("%s was built for %s, but the sites run Linux; build it for Linux, or let the "+
				"script compile it and add --without %[1]s", p, platform)
		case s.platform != "" && s.platform != platform:
			return fmt.Errorf("%s was built for %s, but another program was built for %s; leave one out with --without", p, platform, s.platform)
		default:
			s.platform = platform
		}
	}
	return nil
}
