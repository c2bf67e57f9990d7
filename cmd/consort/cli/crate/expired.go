package crate

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"strings"

	"consort/cmd/consort/cli/project"
)

// search looks on this machine for files that the server no longer has. It takes a file only by its SHA-256, and reads
// only files of a wanted size.
type search struct {
	*Export
	wanted set // by SHA-256
	sizes  map[int64]bool
}

// recoverExpired takes the expired files from the project and from git.
func (e *Export) recoverExpired(ctx context.Context) error {
	lost := e.settle()
	e.recovered = map[string]string{}
	s := &search{Export: e, wanted: set{}, sizes: map[int64]bool{}}
	for _, en := range lost {
		s.wanted[en.SHA256] = true
		s.sizes[en.Size] = true
	}

	repositories := s.onDisk(ctx, lost)
	for _, dir := range repositories {
		if err := s.inGit(ctx, dir); err != nil && ctx.Err() == nil {
			e.Warnf("Warning: cannot search the git repository %s for expired files: %v", dir, err)
		}
	}

	for _, en := range e.settle() {
		e.leftOut.Add(expired, en.Name)
	}
	return ctx.Err()
}

// take reports whether a file was wanted.
func (s *search) take(path, sha string) bool {
	if !s.wanted[sha] {
		return false
	}
	s.recovered[sha] = path
	delete(s.wanted, sha)
	return true
}

// onDisk tries the original paths first, which can lead through links. Its walk also finds renamed files, backups,
// and the stores of Git LFS. It returns the repositories that it has seen.
func (s *search) onDisk(ctx context.Context, lost []*entry) (repositories []string) {
	try := func(path string) {
		sha, _ := s.hashIf(ctx, path, func(size int64) bool { return s.sizes[size] })
		s.take(path, sha)
	}
	for _, en := range lost {
		for _, p := range en.paths {
			try(s.local(p))
		}
	}

	_ = filepath.WalkDir(s.Project, func(path string, _ fs.DirEntry, _ error) error { // what stays missing is reported
		switch {
		case len(s.wanted) == 0 || ctx.Err() != nil:
			return fs.SkipAll
		case filepath.Base(path) == ".git":
			repositories = append(repositories, filepath.Dir(path))
		default:
			try(path)
		}
		return nil
	})
	return repositories
}

// inGit searches all commits, not only the recorded one, because people often commit after the run.
func (s *search) inGit(ctx context.Context, dir string) error {
	if len(s.wanted) == 0 {
		return nil
	}
	objects, err := project.Git(ctx, dir, "cat-file", "--batch-all-objects", "--batch-check").Output()
	if err != nil {
		return err
	}

	var candidates []string
	for line := range strings.Lines(string(objects)) {
		if id, size, err := parseBlobHeader(line); err == nil && s.sizes[size] {
			candidates = append(candidates, id+"\n")
		}
	}

	git := project.Git(ctx, dir, "cat-file", "--batch")
	git.Stdin = strings.NewReader(strings.Join(candidates, ""))
	out, err := git.StdoutPipe()
	if err != nil {
		return err
	}
	if err := git.Start(); err != nil {
		return err
	}

	blobs := bufio.NewReader(out)
	for i := 0; i < len(candidates) && err == nil; i++ {
		err = s.tryBlob(blobs)
	}
	out.Close()
	return errors.Join(err, git.Wait())
}

func parseBlobHeader(line string) (id string, size int64, err error) {
	_, err = fmt.Sscanf(line, "%s blob %d", &id, &size)
	return id, size, err
}

// tryBlob reads one answer of "git cat-file --batch".
func (s *search) tryBlob(blobs *bufio.Reader) error {
	header, _ := blobs.ReadString('\n')
	_, size, err := parseBlobHeader(header)
	if err != nil {
		return err
	}

	blob, err := s.Files.Write(func(to io.Writer) error {
		if _, err := io.CopyN(to, blobs, size); err != nil {
			return err
		}
		_, err := blobs.Discard(len("\n"))
		return err
	})
	if err != nil {
		return err
	}

	if s.take(blob.Name(), blob.SHA256) {
		return blob.File.Close()
	}
	return blob.Close()
}
