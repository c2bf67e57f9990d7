package project

import (
	"archive/tar"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"consort/agent/attempt/job"
	"consort/agent/attempt/workspace"
	"consort/agent/jobfile"
	"consort/agent/staging"
	"consort/shared/definition"
	"consort/shared/lazyregexp"
	"consort/shared/siteapi"
)

// This file collects what a script has saved in its temporary home directory; see siteapi.HomeArchive.

// withHomeArchive adds the archive to the outputs, if the script has saved anything. A problem does not fail the job.
func withHomeArchive(ctx context.Context, e *workspace.Ended, outputs []job.Output) []job.Output {
	home, err := e.Dir.OpenFolder(e.Dir.Home())
	if err != nil { // the script has removed it
		return outputs
	}
	defer home.Close()

	paths, bytes, err := savedFiles(home)
	if err == nil && len(paths) == 0 {
		return outputs
	}

	archive := job.Output{ManifestFile: siteapi.ManifestFile{Path: siteapi.HomePath, Size: bytes}}
	if err == nil {
		archive.Size, err = packHome(ctx, e, home, paths, append(outputs, archive))
	}
	if err == nil {
		err = e.CheckOutputLimits(append(outputs, archive))
	}
	if err != nil {
		noteLostHome(ctx, e, err)
		if len(paths) > 0 && !strings.HasPrefix(paths[0], ".") { // the hidden ones come last
			e.Lacks("the files that the script has saved in its temporary home directory cannot be stored")
		}
		return outputs
	}

	archive.Home = &siteapi.HomeArchive{Files: int64(len(paths)), Paths: paths[:min(len(paths), siteapi.MaxHomePaths)]}
	return append(outputs, archive)
}

func noteLostHome(ctx context.Context, e *workspace.Ended, err error) {
	if ctx.Err() != nil {
		return
	}
	if withPath, found := errors.AsType[*fs.PathError](err); found { // all readers of the job see the note
		err = withPath.Err
	}
	e.LeftBehind = true
	e.Notes.Add("the files that the script has saved in its temporary home directory are not stored: %v", err)
}

// savedFiles returns the regular files of a home directory without caches, hidden ones last.
func savedFiles(home *os.Root) (paths []string, bytes int64, _ error) {
	var hidden []string
	err := fs.WalkDir(jobfile.FS(home), ".", func(p string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if e.IsDir() && isCache(home, p) {
			return fs.SkipDir
		}
		info, err := e.Info()
		if err != nil {
			return err
		}
		if e.Type() != fs.ModeSymlink && isLocked(info) {
			_ = home.Chmod(p, readable(info)) // otherwise reading it fails
		}

		switch {
		case !e.Type().IsRegular():
			return nil
		case len(paths)+len(hidden) == definition.MaxOutputFiles:
			return definition.ErrTooManyOutputs
		case strings.HasPrefix(p, "."):
			hidden = append(hidden, p)
		default:
			paths = append(paths, p)
		}
		bytes += info.Size()
		return nil
	})
	return slices.Concat(paths, hidden), bytes, err
}

// caches matches the hidden directories in which programs keep what they can download or compile again.
var caches = lazyregexp.New(`(?i)^\.(.*[/._-])?caches?$|(^|/)__pycache__$|` +
	`^\.(nv|npm|theano|pytensor|local/lib|(conda|mamba)/pkgs|casa/data|julia/(artifacts|compiled|packages|registries))$`)

func isCache(home *os.Root, dir string) bool {
	_, err := home.Lstat(path.Join(dir, "CACHEDIR.TAG"))
	return err == nil && dir != "." || caches.MatchString(dir)
}

// packHome writes the archive, and returns its size. expected are all outputs with an estimate for the archive.
func packHome(ctx context.Context, e *workspace.Ended, home *os.Root, paths []string, expected []job.Output) (int64, error) {
	if err := e.CheckOutputLimits(expected); err != nil {
		return 0, err
	}

	name := filepath.Join(e.Work(), siteapi.HomePath)
	if err := e.Dir.Remove(name); err != nil {
		return 0, err
	}
	f, err := jobfile.Create(string(e.Dir), name, 0o600)
	if err != nil {
		return 0, err
	}
	defer f.Close()

	archive := tar.NewWriter(f)
	for _, p := range paths {
		if err := context.Cause(ctx); err != nil {
			return 0, err
		}
		if err := addToArchive(archive, home, p); err != nil {
			return 0, err
		}
	}
	if err := archive.Close(); err != nil {
		return 0, err
	}
	if err := f.Sync(); err != nil {
		return 0, err
	}
	return f.Seek(0, io.SeekCurrent)
}

func addToArchive(archive *tar.Writer, home *os.Root, p string) error {
	f, info, err := jobfile.OpenIn(home, p)
	if err != nil {
		return jobfile.ErrIrregular
	}
	defer f.Close()

	header := &tar.Header{Name: p, Size: info.Size(), Mode: 0o600, ModTime: info.ModTime(), Format: tar.FormatPAX}
	if err := archive.WriteHeader(header); err != nil {
		return err
	}
	_, err = io.CopyN(archive, f, info.Size())
	return err
}

// restoreHome is the reverse of packHome.
func restoreHome(ctx context.Context, j *job.Job, archive siteapi.File) error {
	if archive.SHA256 == "" {
		return nil
	}
	if err := j.Fetch(ctx, archive.SHA256, archive.Size); err != nil {
		return fmt.Errorf("fetch the home directory of the previous part: %w", err)
	}
	home, err := j.Dir.OpenFolder(j.Dir.Home())
	if err != nil {
		return job.PreparationFailure(err)
	}
	defer home.Close()

	err = j.Cache.Use(archive.SHA256, func(f *os.File) error {
		if err := staging.CopyVerified(ctx, io.Discard, f, archive.SHA256); err != nil {
			return err
		}
		return unpackHome(home, tar.NewReader(io.NewSectionReader(f, 0, archive.Size)))
	})
	return cmp.Or(context.Cause(ctx), job.PreparationFailure(err))
}

func unpackHome(home *os.Root, archive *tar.Reader) error {
	for {
		header, err := archive.Next()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}

		if err := home.MkdirAll(path.Dir(header.Name), 0o700); err != nil {
			return err
		}
		f, err := home.OpenFile(header.Name, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o700) // the archive does not mark programs
		if err != nil {
			return err
		}
		_, err = io.Copy(f, archive)
		if err := errors.Join(err, f.Close(), home.Chtimes(header.Name, time.Now(), header.ModTime)); err != nil {
			return err
		}
	}
}
