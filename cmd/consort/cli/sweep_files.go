package cli

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/sweep"
	"consort/shared/userapi"
)

// parallelUploads is how many files are sent at once. Small files mostly wait for the server's disk.
const parallelUploads = 8

// sweepFiles are the files and folders of this machine that a sweep names.
type sweepFiles struct {
	app    *App
	byPath map[string]map[string]*localFile // the members of a folder by their paths below it; a file has only ""
	spools []*os.File

	largest map[string]userapi.PlannedFile // by input: the file or folder with the largest file
}

// localFile is a file, or an empty folder.
type localFile struct {
	userapi.SweepFile
	path  string
	spool *os.File // its content, if it came from a pipe
}

func (f *localFile) read(use func(io.ReaderAt) error) error {
	if f.spool != nil {
		return use(f.spool)
	}
	file, err := os.Open(f.path)
	if err != nil {
		return err
	}
	defer file.Close()
	return use(file)
}

func (s *sweepFiles) close() {
	for _, spool := range s.spools {
		spool.Close()
	}
}

// add adds a file or folder for an input, and returns the value that names it in a request.
func (s *sweepFiles) add(input, path string) (string, error) {
	path = filepath.Clean(config.ExpandHome(path))
	key := filepath.ToSlash(path)
	if path == "-" {
		key = input
	}
	if s.byPath[key] != nil {
		s.noteSize(input, key)
		return "@" + key, nil
	}

	members := map[string]*localFile{}
	switch info, err := os.Stat(path); {
	case path != "-" && err != nil:
		return "", fmt.Errorf("input %s: %w", input, err)
	case path != "-" && info.IsDir():
		folder, name, err := s.app.readInputFolder(path)
		if err != nil {
			return "", fmt.Errorf("input %s: %w", input, err)
		}
		key = filepath.ToSlash(filepath.Join(path, "..", name)) // "." gets its name
		for _, e := range folder.entries {
			if below := strings.TrimPrefix(e.Path, name+"/"); below != "" {
				members[below] = &localFile{SweepFile: userapi.SweepFile{Size: e.Size}, path: folder.paths[e.Path]}
			}
		}
	case path != "-" && info.Mode().IsRegular():
		members[""] = &localFile{SweepFile: userapi.SweepFile{Size: info.Size()}, path: path}
	default:
		spool, size, err := s.app.openInput(path)
		if err != nil {
			return "", fmt.Errorf("input %s: %w", input, err)
		}
		s.spools, members[""] = append(s.spools, spool), &localFile{userapi.SweepFile{Size: size}, path, spool}
	}

	if s.byPath == nil {
		s.byPath = map[string]map[string]*localFile{}
	}
	s.byPath[key] = members
	s.noteSize(input, key)
	return "@" + key, nil
}

func (s *sweepFiles) noteSize(input, key string) {
	planned := userapi.PlannedFile{Input: input, Name: filepath.Base(key), Folder: s.byPath[key][""] == nil}
	for _, f := range s.byPath[key] {
		planned.Size += f.Size
		planned.LargestFile = max(planned.LargestFile, f.Size)
	}

	if s.largest == nil {
		s.largest = map[string]userapi.PlannedFile{}
	}
	if planned.LargestFile > s.largest[input].LargestFile {
		s.largest[input] = planned
	}
}

// readEach reads the values of --each. It finds files here; the server expands ranges.
func (s *sweepFiles) readEach(
	cmd *cobra.Command, c *userapi.Client, d *definition.Definition, given []string,
) (all []userapi.Each, err error) {
	for _, text := range given {
		name, values, ok := strings.Cut(text, "=")
		if !ok || name == "" || values == "" {
			return nil, usageError(cmd, "--each %s: expected NAME=VALUES", text)
		}
		each := userapi.Each{Name: name}
		if d.Input(name) == nil || strings.HasPrefix(values, "sweep:") {
			each.Text = values
		} else if ref, isSplit := strings.CutPrefix(values, definition.EachScheme); isSplit {
			ref = definition.ResultScheme + strings.TrimPrefix(ref, definition.ResultScheme)
			if ref, err = completeReference(cmd, c, knownCode(d), text, ref); err != nil {
				return nil, err
			}
			each.Text = definition.EachScheme + strings.TrimPrefix(ref, definition.ResultScheme)
		} else if each.Values, err = s.eachInput(cmd, c, d, name, values); err != nil {
			return nil, err
		}
		all = append(all, each)
	}
	return all, nil
}

// eachInput returns the values for a list of patterns and references. A comma can also be a part of a name or a URL, so
// it divides the list only before "@" or a scheme. For an input that takes identifiers, each comma divides it.
func (s *sweepFiles) eachInput(
	cmd *cobra.Command, c *userapi.Client, d *definition.Definition, input, list string,
) (values []string, err error) {
	var parts []string
	isNoValue := func(part string) bool { return looksLikeFile(part) && !d.Input(input).Takes(definition.FromID) }
	for part := range strings.SplitSeq(list, ",") {
		if len(parts) > 0 && isNoValue(part) {
			parts[len(parts)-1] += "," + part
		} else {
			parts = append(parts, part)
		}
	}

	for _, part := range parts {
		pattern, isFile := strings.CutPrefix(part, "@")
		if isNoValue(part) {
			return nil, usageError(cmd, "--each %s=%s: to upload files, write --each %[1]s=@%[3]s", input, part,
				s.app.system.alwaysQuote(part))
		}
		if !isFile {
			if part, err = completeReference(cmd, c, knownCode(d), input+"="+part, part); err != nil {
				return nil, err
			}
			values = append(values, part)
			continue
		}
		paths, err := matchingFiles(s.app.system, config.ExpandHome(pattern))
		if err != nil {
			return nil, fmt.Errorf("--each %s: %w", input, err)
		}
		for _, path := range paths {
			value, err := s.add(input, path)
			if err != nil {
				return nil, err
			}
			values = append(values, value)
		}
	}
	return values, nil
}

// matchingFiles expands a pattern as a shell does: without hidden files. Numbers in names are sorted by their value.
func matchingFiles(s system, pattern string) ([]string, error) {
	if _, err := os.Stat(pattern); err == nil {
		return []string{pattern}, nil
	}
	paths, err := filepath.Glob(filepath.Clean(pattern))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", pattern, err)
	}
	isHidden := func(path string) bool {
		return strings.HasPrefix(filepath.Base(path), ".") || s.skips(filepath.Base(path))
	}
	if !isHidden(pattern) {
		paths = slices.DeleteFunc(paths, isHidden)
	}
	if len(paths) == 0 && s == onWindows && strings.HasPrefix(pattern, "'") {
		return nil, fmt.Errorf(`no file matches %s; in cmd.exe, write "double quotes"`, pattern)
	}
	if len(paths) == 0 {
		return nil, fmt.Errorf("no file matches %s; a pattern can contain *, ? and [0-9]; write several patterns "+
			"as @A,@B", pattern)
	}
	slices.SortFunc(paths, sweep.CompareNames)
	return paths, nil
}

// readRows reads a table of rows, and adds the files that it names.
func (s *sweepFiles) readRows(choice sweep.Choice, path string) (*userapi.RowsTable, error) {
	d := choice.Code
	path = config.ExpandHome(strings.TrimPrefix(path, "@"))
	file, size, err := s.app.openInput(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	table, notes, err := sweep.ReadRows(context.Background(), io.NewSectionReader(file, 0, size), choice)
	if err != nil {
		return nil, err
	}
	s.app.warnAll(notes)

	for column, name := range table.Columns {
		for n, line := range table.Rows {
			cell := line.Cells[column]
			if d.Input(name) == nil || cell == "" || definition.ParseReference(cell).Kind != definition.FromID {
				continue
			}
			found, err := findNextTo(path, strings.TrimPrefix(cell, "@"))
			if err == nil && isIdentifier(d.Input(name), cell, found) {
				continue
			}
			if err == nil {
				line.Cells[column], err = s.add(name, found)
			}
			if err != nil {
				return nil, fmt.Errorf("%s, column %s: %w", line.Place(n), name, err)
			}
		}
	}
	return table, nil
}

// findNextTo finds a file that a table names: from the table's folder, or from the current one.
func findNextTo(table, path string) (string, error) {
	if path = config.ExpandHome(path); filepath.IsAbs(path) {
		return path, nil
	}
	near := filepath.Join(filepath.Dir(table), path)
	ofTable, errNear := os.Stat(near)
	here, errHere := os.Stat(path)
	switch {
	case errNear == nil && errHere == nil && !os.SameFile(ofTable, here):
		return "", fmt.Errorf("%s is ambiguous: it can mean the file in the working directory, or %s; write its "+
			"absolute path", path, near)
	case errNear != nil && errHere == nil:
		return path, nil
	}
	return near, nil
}

// eachFile calls do for some files, several at once.
func eachFile(
	ctx context.Context, files []*localFile, atOnce int, do func(context.Context, *localFile, io.ReaderAt) error,
) error {
	work, ctx := errgroup.WithContext(ctx)
	work.SetLimit(atOnce)
	for _, f := range files {
		work.Go(func() error {
			if err := context.Cause(ctx); err != nil {
				return err
			}
			return f.read(func(content io.ReaderAt) error { return do(ctx, f, content) })
		})
	}
	return work.Wait()
}

func (s *sweepFiles) all() (files []*localFile) {
	for _, members := range s.byPath {
		for below, f := range members {
			if !filelist.IsFolder(below) {
				files = append(files, f)
			}
		}
	}
	return files
}

// describe reads all files, and returns them with their hashes.
func (s *sweepFiles) describe(ctx context.Context) (map[string]userapi.SweepFile, error) {
	err := eachFile(ctx, s.all(), runtime.NumCPU(), func(_ context.Context, f *localFile, content io.ReaderAt) error {
		hash := sha256.New()
		_, err := io.Copy(hash, io.NewSectionReader(content, 0, f.Size))
		f.SHA256 = hex.EncodeToString(hash.Sum(nil))
		return err
	})

	described := map[string]userapi.SweepFile{}
	for key, members := range s.byPath {
		if file := members[""]; file != nil {
			described[key] = file.SweepFile
			continue
		}
		folder := userapi.SweepFile{Members: map[string]userapi.SweepFile{}}
		for below, f := range members {
			folder.Members[below], folder.Size = f.SweepFile, folder.Size+f.Size
		}
		described[key] = folder
	}
	return described, err
}

// upload sends the files that the server does not have from this user.
func (s *sweepFiles) upload(ctx context.Context, c *userapi.Client, name string) error {
	byHash := map[string]*localFile{}
	for _, f := range s.all() {
		byHash[f.SHA256] = f
	}
	var asked []userapi.SweepFile
	for f := range maps.Values(byHash) {
		asked = append(asked, f.SweepFile)
	}
	missing, err := c.MissingFiles(ctx, name, asked)
	if err != nil {
		return err
	}

	var files []*localFile
	var bytes int64
	for _, f := range missing {
		if local := byHash[f.SHA256]; local != nil {
			files, bytes = append(files, local), bytes+local.Size
		}
	}
	if len(files) == 0 {
		return nil
	}
	s.app.notify("Uploading %d of %s, %s.", len(files), countFiles(int64(len(byHash))), bytesText(bytes))
	transfer, endBar, err := s.app.uploadOptions()
	if err != nil {
		return err
	}
	defer endBar()
	var begun, sent atomic.Int64
	err = eachFile(ctx, files, parallelUploads, func(ctx context.Context, f *localFile, content io.ReaderAt) error {
		var ofFile atomic.Int64
		own := transfer
		own.Following = bytes - begun.Add(f.Size)
		own.InParallel = true
		own.Progress = func(_ string, n, _ int64) { transfer.Progress(name, sent.Add(n-ofFile.Swap(n)), bytes) }
		if err := c.SendSweepFile(ctx, name, filepath.Base(f.path), f.SweepFile, content, own); err != nil {
			return fmt.Errorf("send %s: %w", f.path, err)
		}
		own.Progress("", f.Size, f.Size)
		return nil
	})
	if _, isRefused := errors.AsType[*userapi.Problem](err); err != nil && !isRefused {
		return &advice{err, "Nothing was started. Run the same command again: files that are already uploaded are " +
			"skipped."}
	}
	return err
}
