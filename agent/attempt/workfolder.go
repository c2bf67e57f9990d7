package attempt

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"consort/agent/attempt/jobdir"
	"consort/agent/jobfile"
	"consort/agent/journal"
	"consort/shared/atomicfile"
	"consort/shared/lazyregexp"
	"consort/shared/siteapi"
)

// This file has what concerns the whole work folder. By its id, the coordinators know whether an attempt can have files there.

// workIDFile has the id of the work folder.
const workIDFile = "ID"

// workIDPattern matches the ids that rand.Text returns.
var workIDPattern = lazyregexp.New(`^[A-Z2-7]{26}\n$`)

// EnsureWorkFolderID returns the id of the work folder dir. It gives a new folder a new id, even if there was another
// folder at the same path, for example because a file system is not mounted. before is the id of the last start, or
// empty, and entries are the attempts in the journal.
//
// Some sites delete old files, and a code can write anything to the file with the id. So the id from before is restored
// if the folder of an attempt in the journal is there, or if there is no valid id, but any attempt.
func EnsureWorkFolderID(dir, before string, entries []journal.Entry) (string, error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return "", fmt.Errorf("open the work directory: %w", err)
	}
	defer root.Close()
	found, err := readWorkFolderID(root)
	if err != nil {
		return "", fmt.Errorf("read the id of the work directory: %w", err)
	}

	id := found
	switch {
	case before != "" && (hasAttemptOf(root, entries) || found == "" && hasAttempts(dir)):
		id = before
	case found == "":
		id = rand.Text()
	}
	if id == found {
		return id, nil
	}

	err = root.RemoveAll(workIDFile) // it may be a folder
	if err == nil {
		err = atomicfile.Write(filepath.Join(dir, workIDFile), []byte(id+"\n"), 0o600)
	}
	if err != nil {
		return "", fmt.Errorf("write the id of the work directory: %w", err)
	}
	return id, nil
}

// readWorkFolderID returns the id in the work folder. It is empty if there is no valid one.
func readWorkFolderID(root *os.Root) (string, error) {
	f, _, err := jobfile.OpenIn(root, workIDFile)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, jobfile.ErrIrregular) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, 100))
	if err != nil || !workIDPattern.Match(data) {
		return "", err
	}
	return strings.TrimSpace(string(data)), nil
}

// hasAttemptOf reports whether the work folder has the folder of any of the entries.
func hasAttemptOf(root *os.Root, entries []journal.Entry) bool {
	return slices.ContainsFunc(entries, func(e journal.Entry) bool {
		_, err := root.Lstat(jobdir.Name(siteapi.AttemptRef{Job: e.Job, Epoch: e.Epoch}))
		return err == nil
	})
}

func hasAttempts(dir string) bool {
	folders, _ := os.ReadDir(dir)
	return slices.ContainsFunc(folders, func(f fs.DirEntry) bool {
		_, ok := jobdir.ParseName(f.Name())
		return ok
	})
}

// Rescue moves the folders of all attempts that may have undelivered files out of a work folder that is about to be
// removed. It returns their number.
func Rescue(work, to string) (count int, _ error) {
	entries, err := os.ReadDir(work)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return 0, err
	}
	for _, e := range entries {
		dir := jobdir.Dir(filepath.Join(work, e.Name()))
		if _, isAttempt := jobdir.ParseName(e.Name()); !isAttempt || !dir.HasStarted() {
			continue
		}
		if err := os.MkdirAll(to, 0o700); err != nil {
			return count, err
		}
		if err := os.Rename(string(dir), filepath.Join(to, e.Name())); err != nil {
			return count, err
		}
		count++
	}
	return count, nil
}
