package ownscript

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/bmatcuk/doublestar/v4"

	"consort/cmd/consort/cli/hashindex"
	"consort/cmd/consort/cli/project"
	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/delivery"
	"consort/shared/filelist"
	"consort/shared/ids"
	"consort/shared/script"
)

// file is a file or a folder that is sent.
type file struct {
	hashindex.Content
	info     fs.FileInfo
	resolved string // see withoutLinks
	isOfRow  bool   // only some rows get it
	isNamed  bool   // by the command
	isUnread bool   // it was absent when it was to be hashed

	isProduct  bool // it is an extra only because an earlier job has produced it
	isCreated  bool // the directory exists only in the job
	isOfNewRow bool // the stored sweep gives it to all rows, so isOfRow is off
}

const notSent = "Not uploaded"

var errTooMany = fmt.Errorf("there are %w; start in a smaller directory, or use --without", filelist.ErrTooMany)

func (s *Script) checkOptions(context.Context) error {
	for _, pattern := range slices.Concat(s.Without, s.Fetch) {
		if !doublestar.ValidatePattern(filepath.ToSlash(pattern)) {
			return fmt.Errorf("%q is not a valid pattern; supported: *, ?, [a-z] and **", pattern)
		}
	}
	if info, err := os.Stat(s.Origin.Results); err == nil && !info.IsDir() {
		return fmt.Errorf("%s is a file, so the results cannot be saved there; choose a directory with -d", s.Results)
	}
	return s.checkWritable()
}

// checkWritable tries to create a file where the results go. A script that only prints needs none, so a failure is
// only a warning.
func (s *Script) checkWritable() error {
	dir := s.Origin.Results
	for !s.exists(dir) && dir != filepath.Dir(dir) {
		dir = filepath.Dir(dir)
	}
	f, err := os.CreateTemp(dir, definition.ReservedDir+"-")
	if err == nil {
		f.Close()
		return os.Remove(f.Name())
	}
	if s.Account.Results == "" {
		s.Notef("Warning: the job's files cannot be saved in %s: %v. Choose another directory with -d.", dir, errors.Unwrap(err))
	}
	return nil
}

func (s *Script) isExcluded(p string) (found bool) {
	for _, pattern := range s.Without {
		if project.Matches(pattern, p) || filepath.IsAbs(pattern) && project.Matches("./"+s.relative(pattern), p) {
			found, s.used[pattern] = true, true
		}
	}
	return found
}

func (s *Script) addFolder(ctx context.Context) error {
	if !s.OnlyNamed {
		if err := s.addWorkingDir(ctx); err != nil {
			return err
		}
	}
	for _, typed := range s.With {
		found := s.glob(s.relative(config.ExpandHome(typed)))
		if len(found) == 0 {
			return fmt.Errorf("--with %s: there is no such file or directory. --with uploads files; to add a package, "+
				"list it in requirements.txt or use --packages current", typed)
		}
		if filepath.IsAbs(config.ExpandHome(typed)) {
			s.note(rewritten, typed+" as "+s.relative(config.ExpandHome(typed)))
		}
		for _, p := range found {
			if err := s.addNamed(ctx, p); err != nil {
				return err
			}
		}
	}
	return nil
}

func (s *Script) addWorkingDir(ctx context.Context) error {
	s.askGit(ctx, ".")
	return s.add(ctx, ".", false, nil)
}

// glob returns a path if it exists, and else what it matches in a shell.
func (s *Script) glob(p string) (found []string) {
	switch {
	case filepath.IsAbs(p):
		return nil
	case s.exists(p):
		return []string{p}
	case !strings.ContainsAny(p, "*?["):
		return nil
	}
	base, pattern := doublestar.SplitPattern(p)
	matched, _ := fs.Glob(os.DirFS(s.local(base)), pattern) // most arguments are no patterns
	for _, below := range matched {
		if !project.IsHidden(below) || project.IsHidden(pattern) {
			found = append(found, path.Join(base, below))
		}
	}
	return found
}

// addNamed adds a path with all its content. It need not exist: then the script may write it.
func (s *Script) addNamed(ctx context.Context, p string) error {
	if s.visited[p] {
		return nil
	} else if filepath.IsAbs(p) {
		return fmt.Errorf("%s is on another drive than the working directory; copy it to the same drive", p)
	}
	s.visited[p], s.Origin.Named = true, append(s.Origin.Named, p)
	return s.addWhole(ctx, p)
}

func (s *Script) addParents(p string) {
	for dir := range project.WithFolders(path.Dir(p)) {
		if info, err := os.Stat(s.local(dir)); err == nil && info.IsDir() && s.files[dir] == nil {
			s.files[dir] = &file{info: info}
		}
	}
}

// addWhole is addNamed without an effect on the names of the results.
func (s *Script) addWhole(ctx context.Context, p string) error {
	s.addParents(p)
	if !s.exists(p) {
		return nil
	}
	for _, suffix := range delivery.JournalSuffixes { // they can have the newest rows of a database
		if !s.isFile(p+suffix) || s.isExcluded(p+suffix) {
			continue
		}
		if err := s.add(ctx, p+suffix, false, nil); err != nil {
			return err
		}
	}
	return s.add(ctx, p, true, nil)
}

// add adds a file, or a folder with its content. Links are followed. above has the folders in which it is.
func (s *Script) add(ctx context.Context, p string, isNamed bool, above []fs.FileInfo) error {
	info, err := os.Stat(s.local(p))
	isIt := func(other fs.FileInfo) bool { return os.SameFile(info, other) }
	switch {
	case len(s.files) > 2*filelist.MaxFiles || ctx.Err() != nil:
		return cmp.Or(ctx.Err(), errTooMany)
	case errors.Is(err, fs.ErrNotExist) && !project.IsLink(s.local(p)):
		s.note(notSent+ofVanished, p)
		return nil
	case err != nil, isSpecial(info), slices.ContainsFunc(above, isIt):
		s.note(notSent+", because it is a broken or circular symbolic link, a pipe or a device", p)
		return nil
	case slices.ContainsFunc(s.Secret, isIt):
		s.note(notSent+ofSecret, p)
		return nil
	case !isNamed && slices.ContainsFunc(s.Own, isIt):
		s.note(notSent+", because consort run itself reads or writes it; if the job needs it too, add it with --with", p)
		return nil
	case !project.IsAncestor(p):
		s.files[p] = &file{info: info, isNamed: isNamed || s.files[p] != nil && s.files[p].isNamed}
	}
	if !info.IsDir() {
		return nil
	}
	if p != "." && !isNamed && (s.exists(p+"/.git") || project.IsLink(s.local(p))) {
		s.askGit(ctx, p)
	}
	return s.addContent(ctx, p, isNamed, append(above, info))
}

// isSpecial reports whether a file is a pipe, a socket or a device.
func isSpecial(info fs.FileInfo) bool { return info.Mode().Type()&^(fs.ModeIrregular|fs.ModeDir) != 0 }

func (s *Script) addContent(ctx context.Context, dir string, isNamed bool, above []fs.FileInfo) error {
	content, err := os.ReadDir(s.local(dir))
	if errors.Is(err, fs.ErrNotExist) && !isNamed {
		delete(s.files, dir)
		return nil
	}
	if err != nil {
		return fmt.Errorf("%w; leave it out with --without", err)
	}
	isEmpty, isForRows := true, s.Sweep != "" && project.IsWithin(s.relative(s.Results), dir)
	isInDataset := sync.OnceValue(func() bool { return s.isInDataset(dir) })
	for _, e := range content {
		p := path.Join(dir, e.Name())
		if project.IsAncestor(dir) {
			p = s.relative(p)
		}
		if job := delivery.UnfinishedJob(e.Name()); (ids.ValidJob(job) || ids.ValidSweep(job)) && dir == "." {
			s.Notef("Warning: only some files of %s have been downloaded. Get the others with: consort run "+
				"--attach %[1]s", job)
		}
		why := s.whyLeftOut(p, e, isNamed)
		if isBrokenLink := e.Type() == fs.ModeSymlink && !s.exists(p); (why != "" || isBrokenLink) && isInDataset() {
			s.Origin.LeftOut = append(s.Origin.LeftOut, p)
		}
		switch {
		case why == ofOwnRows || why == ofOtherRows:
			isForRows = true
			if why == ofOtherRows {
				s.skipped[p] = why
			}
		case why == "":
			if e.Type() == fs.ModeSymlink && s.exists(p) {
				s.note("Symbolic links are followed, and their targets are uploaded", p)
				s.links = append(s.links, p)
			}
			if err := s.add(ctx, p, isNamed, above); err != nil {
				return err
			}
			isEmpty, isForRows = isEmpty && s.files[p] == nil, isForRows || e.IsDir() && s.files[p] == nil
		case why == ofGit:
			s.skipped[p] = why
			s.addIgnoredDir(p)
		case why != noContent:
			s.note(notSent+why, p)
		}
	}
	if isEmpty && isForRows { // or the first results would change the script
		delete(s.files, dir)
	}
	return nil
}

// addIgnoredDir adds a path if it is a directory, without its content, because the script may write into it.
func (s *Script) addIgnoredDir(p string) {
	info, err := os.Stat(s.local(p))
	switch {
	case err != nil || !info.IsDir() || s.files[p] != nil:
	case isPackageMetadata(p):
		s.emptyMetadata[p] = &file{info: info}
	default:
		s.files[p] = &file{info: info}
	}
}

// isPackageMetadata reports whether a directory would hide the metadata of an installed package if it were empty.
func isPackageMetadata(p string) bool {
	return project.Ending(p) == ".egg-info" || project.Ending(p) == ".dist-info"
}

// toolDirs hold the state of editors and other tools. Nobody misses them in a job.
var toolDirs = []string{
	"__pycache__", ".ipynb_checkpoints", ".vscode", ".idea", ".venv", ".pixi", ".snakemake", ".pytest_cache", ".ruff_cache",
}

// checkLinks looks for the ways in which the copy of a link's target differs from the link.
func (s *Script) checkLinks(context.Context) error {
	for _, p := range s.links {
		if target := s.Origin.Shown(delivery.WithoutLinks(s.local(p))); s.files[target] != nil {
			s.note("Warning: the job gets a link and its target as separate copies, so changing one does not "+
				"change the other", p+" and "+target)
		}
	}
	return nil
}

func (s *Script) isInDataset(dir string) bool {
	for dir := range project.WithFolders(dir) {
		if delivery.IsDataset(func(name string) bool { return s.exists(dir + "/" + name) }) {
			return true
		}
	}
	return false
}

// HomeMarker is a file in each directory that "consort job home" has created.
const HomeMarker = definition.ReservedDir + "-home"

// SnapshotMarker is a file in each directory that "consort job files" has created.
const SnapshotMarker = definition.ReservedDir + "-snapshots"

// Reasons of whyLeftOut that are treated specially.
const (
	noContent   = "nothing to say"
	ofGit       = ", because git ignores it; if the job needs it, add it with --with"
	ofSecret    = ", because it contains your key or a token"
	ofBadName   = ", because its name is not UTF-8, has control characters or is too long"
	ofOwnRows   = "results of this sweep"
	ofOtherRows = ", because these are the results of another sweep; if the job needs them, add them with --with"
)

// whyLeftOut continues notSent, or returns "".
func (s *Script) whyLeftOut(p string, e fs.DirEntry, isNamed bool) string {
	name := e.Name()
	switch {
	case p == ".", p == s.Image, s.isExcluded(p), filelist.IsDesktopFile(name), strings.HasPrefix(name, definition.ReservedDir),
		slices.Contains(toolDirs, name), strings.HasPrefix(name, ".git"):
		return noContent
	case !project.IsAncestor(p) && filelist.CheckPath(p[3*project.LevelsUp(p):]) != nil:
		return ofBadName
	}
	if s.Sweep != "" && e.IsDir() {
		if of := delivery.ReadRowFolder(s.local(p)).Sweep; of == s.Sweep {
			return ofOwnRows
		} else if of != "" && !isNamed {
			return ofOtherRows
		}
	}
	switch {
	case strings.HasPrefix(name, ".") && !delivery.IsMetadata(name):
		return ", because it is hidden; if the job needs it, add it with --with"
	case e.IsDir() && s.exists(p+"/"+HomeMarker):
		return ", because a job's home directory can contain credentials; if the job needs it, add it with --with"
	case isNamed:
	case s.Origin.IsSkippedNotebook(p):
		return ", because a notebook changes whenever it is saved; if the job needs it, add it with --with"
	case e.IsDir() && s.exists(p+"/"+SnapshotMarker):
		return ", because it holds snapshots of a running job; if the job needs it, add it with --with"
	case p == script.InputsDir:
		return ", because Consort puts the results of other jobs in this directory; move your files elsewhere"
	case e.IsDir() && project.IsEnvironment(s.local(p)):
		return ", because it is a local conda or virtual environment"
	case s.local(p) == s.Origin.Results && (s.ignored[p] || s.Sweep == "" && s.files[p] == nil && s.glob(p+"/*.py") == nil):
		return ", because the results are saved there; if the job needs it, add it with --with"
	case s.ignored[p] && (e.IsDir() || s.files[delivery.DatabaseOf(p)] == nil):
		return ofGit
	case s.Sweep != "" && (project.Ending(p) == ".log" || p == "nohup.out") && path.Dir(p) == ".":
		return ", because a growing log file would count as a change to the sweep; if the job needs it, add it " +
			"with --with"
	}
	return ""
}
