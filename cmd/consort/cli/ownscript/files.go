package ownscript

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/bmatcuk/doublestar/v4"

	"consort/cmd/consort/cli/selection"
	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/filelist"
)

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

func (s *Script) isExcluded(p string) bool { return s.dir().Excludes(s.Without, p) }

// name notes a path of the command. It need not exist: then the script may write it.
func (s *Script) name(p string, why selection.Reason) error {
	if filepath.IsAbs(p) {
		return fmt.Errorf("%s is on another drive than the working directory; copy it to the same drive", p)
	}
	if why == selection.OfRow {
		s.rowFiles = append(s.rowFiles, p)
	} else {
		s.names = append(s.names, selection.Name{Path: p, Reason: why})
	}
	if !s.isNamed[p] {
		s.isNamed[p] = true
		s.Origin.Named = append(s.Origin.Named, p)
	}
	return nil
}

// pass notes why a path of the command is not sent.
func (s *Script) pass(p string, why selection.Reason) {
	s.names = append(s.names, selection.Name{Path: p, Reason: why})
}

// readWith names the working directory and the paths of --with.
func (s *Script) readWith(ctx context.Context) error {
	if !s.OnlyNamed {
		if s.unfitPlace != nil {
			return s.unfitPlace
		}
		s.names = append(s.names, selection.WorkingDir)
	}
	for _, typed := range s.With {
		expanded := config.ExpandHome(typed)
		found := s.dir().Glob(s.relative(expanded))
		if len(found) == 0 {
			return fmt.Errorf("--with %s: there is no such file or directory. --with uploads files; to add a package, "+
				"list it in requirements.txt or use --packages current", typed)
		}
		if filepath.IsAbs(expanded) {
			s.detail(rewritten, typed+" as "+s.relative(expanded))
		}
		for _, p := range found {
			if err := s.name(p, selection.With); err != nil {
				return err
			}
		}
	}
	s.nameHiddenWithGit(ctx)
	return nil
}

// selectFiles is called when all paths of the command are known.
func (s *Script) selectFiles(ctx context.Context) error {
	request := selection.Request{
		Dir: s.dir(), Directory: s.Origin.Directory, Results: s.Origin.Results,
		Names: s.names, Rows: s.rowFiles, PythonPath: s.pythonPath, Without: s.Without,
		Script: s.main, Image: s.Image, Sweep: s.Sweep, Checkpoints: s.Origin.Checkpoints, Own: s.Own, Secret: s.Secret,
		OnlyNamed: s.OnlyNamed, SkipsNotebooks: s.SkipsNotebooks, IsConfirmed: s.IsConfirmed, IsRepeatable: s.IsRepeatable,
		Produced: s.Origin.Products, CommandID: s.Origin.CommandID, Main: s.Origin.Main,
		Stdout: s.Origin.Stdout, Hashes: s.Origin.Hashes, News: s.Reporter,
	}
	if s.Account.InPlace == nil {
		request.Imported = s.importedFiles()
		request.OutputDirs = s.outputDirs()
	}

	list, err := s.selectWithDecisions(ctx, request)
	if err != nil {
		return err
	}
	for cell, p := range s.rowPaths() {
		if !list.Has(p) {
			return fmt.Errorf("%s: there is no such file or directory; paths are relative to the working directory", cell)
		}
	}
	s.Origin.LeftOut = list.LeftOutOfDatasets()
	s.selected = list
	return s.use(list)
}

// drop leaves out some paths for good, also of a new version of a sweep.
func (s *Script) drop(why selection.Reason, paths []string) error {
	if paths == nil { // the folder of a stored sweep stays
		return nil
	}
	s.selected = s.selected.Drop(why, paths)
	return s.use(s.files.Drop(why, paths))
}

// LeaveOutVanished removes the files that do not exist any more, and reports whether there were any. It fails if the
// script needs one of them.
func (s *Script) LeaveOutVanished() (bool, error) {
	vanished := s.files.Paths(s.files.IsGone)
	for _, p := range vanished {
		if s.files.File(p).Reason.IsNamed() || s.source[p] != nil {
			return false, selection.ErrRemoved(p)
		}
	}
	if vanished == nil {
		return false, nil
	}
	err := s.drop(selection.Vanished, vanished)
	return err == nil, err
}

// CheckUnchanged fails if one of these files was written after it was read.
func (s *Script) CheckUnchanged(files filelist.List) error {
	for _, e := range files {
		if err := s.files.CheckUnchanged(e.Path); err != nil {
			return err
		}
	}
	return nil
}

// AdviceOnSize says how to leave out the largest directories with some files of Contents.
func (s *Script) AdviceOnSize(files filelist.List) string {
	var paths []string
	for _, e := range files {
		paths = append(paths, e.Path)
	}
	return s.files.AdviceOnSize(paths)
}
