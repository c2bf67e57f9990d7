package ownscript

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"runtime"
	"slices"

	"golang.org/x/sync/errgroup"

	"consort/cmd/consort/cli/project"
	"consort/shared/config"
	"consort/shared/filelist"
	"consort/shared/script"
)

// hashFiles reads the files that may have changed, and makes Folder.
func (s *Script) hashFiles(ctx context.Context) error {
	var size int64
	unknown := map[string]*file{}
	for p, f := range s.files {
		if f.info.IsDir() || f.SHA256 != "" {
			continue
		}
		if content, ok := s.Origin.Hashes.Lookup(s.local(p), f.info); ok {
			f.Content = content
			continue
		}
		unknown[p] = f
		size += f.info.Size()
	}
	if size > 1e9 {
		s.Notef("Reading %s to find out which files need uploading.", config.Size(size).Text())
	}

	work, ctx := errgroup.WithContext(ctx)
	work.SetLimit(runtime.NumCPU())
	for p, f := range unknown {
		work.Go(func() error {
			err := s.hash(ctx, f, s.local(p))
			if err != nil && s.extras[p] != nil {
				f.isUnread = true
				return ctx.Err()
			}
			return err
		})
	}
	if err := work.Wait(); err != nil {
		return err
	}
	if slices.ContainsFunc(slices.Collect(maps.Values(s.files)), func(f *file) bool { return f.isUnread }) {
		if _, err := s.LeaveOutVanished(); err != nil {
			return err
		}
	}
	return s.describe()
}

// describe derives Folder, the source and the platform from the files. It is repeated when these change.
func (s *Script) describe() error {
	s.listFolder()
	if _, err := s.Folder.List(); err != nil {
		return err
	}
	if err := s.readSource(); err != nil {
		return err
	}
	return s.checkPrograms()
}

func errChanged(p string) error {
	return fmt.Errorf("%s changed while it was being read; try again", p)
}

func (s *Script) listFolder() {
	s.Folder = nil
	clear(s.Origin.Sent)
	if s.Origin.Directory != "" {
		s.Folder = script.Folder{{Entry: filelist.Entry{Path: s.Origin.Directory + "/"}}}
	}

	for _, p := range s.oldestFirst() {
		f := s.files[p]
		if s.Origin.Sent[p] = f.SHA256; project.IsCode(p, f.IsProgram) || p == s.main {
			s.Origin.AddCode(p)
		}
		if !f.isOfRow {
			lacksMode := f.IsProgram && (runtime.GOOS == "windows" || p == s.main)
			s.Folder = append(s.Folder,
				script.File{Entry: s.entry(p), Executable: !f.info.IsDir() && f.info.Mode()&0o100 != 0 || lacksMode})
		}
	}
}

// oldestFirst returns the paths in the order of a script.Folder.
func (s *Script) oldestFirst() []string {
	type dated struct {
		path     string
		modified int64
	}
	all := make([]dated, 0, len(s.files))
	for p, f := range s.files {
		d := dated{path: p}
		if !f.info.IsDir() {
			d.modified = f.info.ModTime().UnixNano()
		}
		all = append(all, d)
	}
	slices.SortFunc(all, func(a, b dated) int { return cmp.Or(cmp.Compare(a.modified, b.modified), cmp.Compare(a.path, b.path)) })

	paths := make([]string, len(all))
	for i, d := range all {
		paths[i] = d.path
	}
	return paths
}

func (s *Script) entry(p string) filelist.Entry {
	if f := s.files[p]; !f.info.IsDir() {
		return filelist.Entry{Path: s.stored(p), SHA256: f.SHA256, Size: f.info.Size()}
	}
	return filelist.Entry{Path: s.stored(p) + "/"}
}

// Contents returns all that the server must have, by SHA-256. The paths are those of this machine.
func (s *Script) Contents() map[string]filelist.Entry {
	all := make(map[string]filelist.Entry, len(s.files))
	for p, f := range s.files {
		if !f.info.IsDir() && (f.info.Size() > 0 || s.Sweep != "") { // the lists of rows also hold empty files
			all[f.SHA256] = filelist.Entry{Path: p, SHA256: f.SHA256, Size: f.info.Size()}
		}
	}
	return all
}
