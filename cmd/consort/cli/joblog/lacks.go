package joblog

import (
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"consort/cmd/consort/cli/project"
	"consort/shared/lazyregexp"
)

// Tail keeps the end of what is written to it. Several logs can share one.
type Tail struct {
	mu   sync.Mutex
	text []byte
}

func (t *Tail) Write(data []byte) (int, error) {
	const kept = 32 << 10
	t.mu.Lock()
	defer t.mu.Unlock()
	t.text = append(t.text, data...)
	t.text = t.text[max(0, len(t.text)-kept):]
	return len(data), nil
}

func (t *Tail) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return string(t.text)
}

var (
	missesFile = lazyregexp.New(`(?i)no such|not found|not exist|n't exist|cannot|can't|could not|couldn't|unable to|` +
		`no rule to make|missing|failed to|(error|problem) (open|read)ing|not a (file|directory)`)
	missesGit     = lazyregexp.New(`(?i)not a git repo|GitRepositoryError|["'/]\.git\b[^.]|unable to detect version`)
	missesPackage = lazyregexp.New(`ModuleNotFoundError|ImportError|No module named|no package called`)
	missesProgram = lazyregexp.New(`(: |command )not found|could not be (started|found)|exit code 127|in _execute_child`)
	pathLike      = lazyregexp.New(`'[^']+'|"[^"]+"|‘[^’]+’|[^\s"'‘’:,;()<>=\x60]+`)
)

// LacksSoftware reports whether a log complains of a missing package or program.
func LacksSoftware(log string) bool { return missesPackage.MatchString(log) || LacksProgram(log) }

// LacksProgram reports whether a log complains of a missing program, and of no package.
func LacksProgram(log string) bool {
	return missesProgram.MatchString(log) && !missesPackage.MatchString(log)
}

// LacksGit reports whether a log complains that the job is in no git repository.
func LacksGit(log string) bool { return missesGit.MatchString(log) }

// HasGitError is LacksGit for the log of a successful job, where only git's own words count.
func HasGitError(log string) bool {
	return strings.Contains(strings.ToLower(log), "fatal: not a git repository")
}

// Lacking returns the paths of the project that a log complains of, and that the job has not got although they exist
// here. A directory stands for its files if the job has got none of them. sent has the job's files by their paths, with
// "" for a directory. isOutput reports whether the job itself has written a path.
func Lacking(log string, dir project.Dir, sent map[string]string, isOutput func(p string) bool) (lacking []string) {
	hasFiles := map[string]bool{}
	for p, sum := range sent {
		for part := range project.WithFolders(p) {
			hasFiles[part] = hasFiles[part] || sum != ""
		}
	}

	var existing []string
	for _, p := range Complaints(log, dir) {
		existing = append(existing, dir.Glob(p)...)
	}
	for _, p := range existing {
		_, isSent := sent[p]
		if isSent || project.IsAncestor(p) || !dir.IsInProject(p) || isOutput(p) {
			continue
		}
		for part := range project.WithFolders(path.Dir(p)) {
			if !hasFiles[part] {
				p = part
			}
		}
		lacking = append(lacking, p)
	}
	slices.Sort(lacking)
	return slices.Compact(lacking)
}

// Complaints returns the words that can be relative paths or patterns, from the lines that complain of a file.
func Complaints(log string, dir project.Dir) (paths []string) {
	for line := range strings.Lines(log) {
		if !missesFile.MatchString(line) {
			continue
		}
		words := slices.Concat(pathLike.FindAllString(line, -1), strings.Fields(line))
		for _, word := range words {
			word = strings.TrimRight(strings.Trim(word, `'"‘’`), ".:, ")
			if strings.Trim(word, "*?") != "" && !filepath.IsAbs(word) && !path.IsAbs(word) {
				paths = append(paths, dir.Relative(word))
			}
		}
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}
