package ownscript

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/bmatcuk/doublestar/v4"
	"golang.org/x/sync/errgroup"

	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/script"
)

// file is a file or a folder that is sent.
type file struct {
	info    fs.FileInfo
	sha256  string
	start   []byte // enough to recognise a program
	isOfRow bool   // only some rows get it
}

const notSent = "Not sent"

var errTooMany = fmt.Errorf("there are %w; start in a smaller folder, or use --without", filelist.ErrTooMany)

func (s *Script) checkOptions(context.Context) error {
	for _, pattern := range slices.Concat(s.Without, s.Fetch) {
		if !doublestar.ValidatePattern(filepath.ToSlash(pattern)) {
			return fmt.Errorf("%q is not a valid pattern; supported: *, ?, [a-z] and **", pattern)
		}
	}
	if info, err := os.Stat(s.Origin.Results); err == nil && !info.IsDir() {
		return fmt.Errorf("%s is a file, so it cannot get the results; choose a folder with -d", s.Results)
	}
	return nil
}

// matches reports whether a pattern matches a path or one of its folders. One without "/" matches names at any depth.
func matches(pattern, p string) bool {
	pattern = strings.TrimSuffix(filepath.ToSlash(pattern), "/")
	for p := range withFolders(p) {
		if p == pattern || doublestar.MatchUnvalidated(path.Clean(pattern), p) || doublestar.MatchUnvalidated(pattern, path.Base(p)) {
			return true
		}
	}
	return false
}

func (s *Script) isExcluded(p string) (found bool) {
	for _, pattern := range s.Without {
		if matches(pattern, p) || filepath.IsAbs(pattern) && matches("./"+s.relative(pattern), p) {
			found, s.used[pattern] = true, true
		}
	}
	return found
}

func (s *Script) addFolder(ctx context.Context) error {
	s.askGit(ctx, ".")
	if err := s.add(ctx, ".", false, nil); err != nil {
		return err
	}
	for _, typed := range s.With {
		found := s.glob(s.relative(config.ExpandHome(typed)))
		if len(found) == 0 {
			return fmt.Errorf("--with %s: there is no such file or folder on this drive", typed)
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
		if !isHidden(below) || isHidden(pattern) {
			found = append(found, path.Join(base, below))
		}
	}
	return found
}

func isHidden(p string) bool {
	return slices.ContainsFunc(strings.Split(p, "/"), func(name string) bool {
		return strings.HasPrefix(name, ".") && !isAncestor(name)
	})
}

// addNamed adds a path with all its content. It need not exist: then the script may write it.
func (s *Script) addNamed(ctx context.Context, p string) error {
	if s.visited[p] {
		return nil
	} else if filepath.IsAbs(p) {
		return fmt.Errorf("%s is on another drive; copy it to this one", p)
	}
	s.visited[p], s.Origin.Named = true, append(s.Origin.Named, p)
	for dir := range withFolders(path.Dir(p)) {
		if info, err := os.Stat(s.local(dir)); err == nil && info.IsDir() && s.files[dir] == nil {
			s.files[dir] = &file{info: info}
		}
	}
	if !s.exists(p) {
		return nil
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
	case err != nil, info.Mode().Type()&^(fs.ModeIrregular|fs.ModeDir) != 0, slices.ContainsFunc(above, isIt):
		s.note(notSent+", because it is a broken or circular link, a pipe or a device", p)
		return nil
	case !isNamed && slices.ContainsFunc(s.Own, isIt):
		s.note(notSent+", because this command uses it; add it with --with", p)
		return nil
	case !isAncestor(p):
		s.files[p] = &file{info: info}
	}
	if !info.IsDir() {
		return nil
	}
	if p != "." && !isNamed && s.exists(p+"/.git") {
		s.askGit(ctx, p)
	}
	return s.addContent(ctx, p, isNamed, append(above, info))
}

func (s *Script) addContent(ctx context.Context, dir string, isNamed bool, above []fs.FileInfo) error {
	content, err := os.ReadDir(s.local(dir))
	if err != nil {
		return fmt.Errorf("%w; leave it out with --without", err)
	}
	isEmpty, isForRows := true, s.Sweep != "" && isWithin(s.relative(s.Results), dir)
	for _, e := range content {
		p := path.Join(dir, e.Name())
		if isAncestor(dir) {
			p = s.relative(p)
		}
		switch why := s.whyLeftOut(p, e, isNamed); {
		case why == ofOwnRows || why == ofOtherRows:
			if isForRows = true; why == ofOtherRows {
				s.note(notSent+why, dir)
			}
		case why == "":
			if e.Type() == fs.ModeSymlink && s.exists(p) {
				s.note("Links are sent as what they lead to", p)
			}
			if err := s.add(ctx, p, isNamed, above); err != nil {
				return err
			}
			isEmpty, isForRows = isEmpty && s.files[p] == nil, isForRows || e.IsDir() && s.files[p] == nil
		case why != noContent:
			s.note(notSent+why, p)
		}
	}
	if isEmpty && isForRows { // or the first results would change the script
		delete(s.files, dir)
	}
	return nil
}

// Reasons of whyLeftOut that are treated specially.
const (
	noContent   = "nothing to say"
	ofOwnRows   = "results of this sweep"
	ofOtherRows = ", the results of another sweep; add them with --with"
)

// whyLeftOut continues notSent, or returns "".
func (s *Script) whyLeftOut(p string, e fs.DirEntry, isNamed bool) string {
	name := e.Name()
	switch {
	case p == ".", s.isExcluded(p), filelist.IsDesktopFile(name), strings.HasPrefix(name, definition.ReservedDir),
		name == ".git", name == "__pycache__", !isNamed && strings.HasPrefix(name, ".git"):
		return noContent
	case !isAncestor(p) && filelist.CheckPath(p[3*levelsUp(p):]) != nil:
		return ", because its name is not UTF-8, has control characters or is too long"
	}
	if s.Sweep != "" && e.IsDir() {
		if of := ReadRowFolder(s.local(p)).Sweep; of == s.Sweep {
			return ofOwnRows
		} else if of != "" && !isNamed {
			return ofOtherRows
		}
	}
	switch {
	case isNamed:
	case strings.HasPrefix(name, "."), s.ignored[p]:
		return ", because it is hidden or git ignores it; add it with --with"
	case e.IsDir() && (s.exists(p+"/pyvenv.cfg") || s.exists(p+"/conda-meta")):
		return ", because it is an environment of this machine"
	case s.Sweep == "" && s.local(p) == s.Origin.Results:
		return ", because it gets the results; add it with --with"
	}
	return ""
}

// hashFiles reads all files, and makes Folder.
func (s *Script) hashFiles(ctx context.Context) error {
	var size int64
	for _, f := range s.files {
		size += f.info.Size()
	}
	if size > 1e9 {
		s.Notef("Reading %s, to find what the server lacks.", config.Size(size).Text())
	}
	work, ctx := errgroup.WithContext(ctx)
	work.SetLimit(runtime.NumCPU())
	for p, f := range s.files {
		if !f.info.IsDir() {
			work.Go(func() error { return f.read(ctx, s.local(p)) })
		}
	}
	if err := work.Wait(); err != nil {
		return err
	}
	s.listFolder()
	_, err := s.Folder.List()
	return err
}

// read hashes as many bytes as the file had when it was found, because it may be a log that grows.
func (f *file) read(ctx context.Context, local string) error {
	const startSize, piece = 64, 64 << 20
	content, err := os.Open(local)
	if err != nil {
		return err
	}
	defer content.Close()
	sum := sha256.New()
	f.start = make([]byte, min(startSize, f.info.Size()))
	_, err = content.ReadAt(f.start, 0)
	for left := f.info.Size(); left > 0 && cmp.Or(err, ctx.Err()) == nil; left -= piece {
		_, err = io.CopyN(sum, content, min(left, piece))
	}
	if f.sha256 = hex.EncodeToString(sum.Sum(nil)); err == io.EOF {
		return errChanged(local)
	}
	return cmp.Or(err, ctx.Err())
}

func errChanged(p string) error { return fmt.Errorf("%s has changed while it was read; try again", p) }

func (s *Script) listFolder() {
	up := 0
	for _, p := range s.Origin.Named {
		up = max(up, levelsUp(p))
	}
	if names := strings.Split(filepath.ToSlash(s.Origin.Here), "/"); up > 0 {
		s.Origin.Directory = path.Join(names[len(names)-up:]...)
		s.Folder = script.Folder{{Entry: filelist.Entry{Path: s.Origin.Directory + "/"}}}
	}

	age := func(p string) int64 {
		if info := s.files[p].info; !info.IsDir() {
			return info.ModTime().UnixNano()
		}
		return 0
	}
	for _, p := range slices.SortedFunc(maps.Keys(s.files), func(a, b string) int {
		return cmp.Or(cmp.Compare(age(a), age(b)), cmp.Compare(a, b))
	}) {
		f := s.files[p]
		if s.Origin.Sent[p] = f.sha256; isCode(p, f.start) || p == s.main {
			s.Origin.addCode(p)
		}
		if !f.isOfRow {
			lacksMode := definition.IsProgram(f.start) && (runtime.GOOS == "windows" || p == s.main)
			s.Folder = append(s.Folder,
				script.File{Entry: s.entry(p), Executable: !f.info.IsDir() && f.info.Mode()&0o100 != 0 || lacksMode})
		}
	}
}

func (s *Script) entry(p string) filelist.Entry {
	if f := s.files[p]; !f.info.IsDir() {
		return filelist.Entry{Path: s.stored(p), SHA256: f.sha256, Size: f.info.Size()}
	}
	return filelist.Entry{Path: s.stored(p) + "/"}
}

// Contents returns all that the server must have, by SHA-256. The paths are those of this machine.
func (s *Script) Contents() map[string]filelist.Entry {
	all := map[string]filelist.Entry{}
	for p, f := range s.files {
		if !f.info.IsDir() && (f.info.Size() > 0 || s.Sweep != "") { // the lists of rows also hold empty files
			all[f.sha256] = filelist.Entry{Path: p, SHA256: f.sha256, Size: f.info.Size()}
		}
	}
	return all
}

// Compare returns the stored paths that differ in an earlier folder. If none does, the script takes the order of that
// folder: to save a file without a change is no edit.
func (s *Script) Compare(earlier script.Folder) (changed []string) {
	counts := map[script.File]int{}
	for _, f := range slices.Concat(earlier, s.Folder) {
		counts[f]++
	}
	for f, n := range counts {
		if n == 1 {
			changed = append(changed, f.Path)
		}
	}
	if changed == nil {
		s.Folder = earlier
	}
	return slices.Compact(slices.Sorted(slices.Values(changed)))
}
