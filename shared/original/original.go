// Package original tells the site of "consort dev" where the project of a script is, so that its sandbox can hide it.
//
// The client leaves a note in the user's own directory, and the agent of the same user reads it there. So no local path
// reaches a server, and none is part of a script's digest.
package original

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"consort/shared/atomicfile"
)

// Site is the name of the site of "consort dev".
const Site = "local"

// Project is the directory of which a job has a copy. Its paths are absolute.
type Project struct {
	Dir   string   `json:"dir"`             // without links
	Shown []string `json:"shown,omitempty"` // what the job can still use of it
}

// Notes is a directory with a file for each version of a script. The zero value has no notes.
type Notes string

// NotesIn returns the notes among the client's records.
func NotesIn(stateDir string) Notes { return Notes(filepath.Join(stateDir, "originals")) }

// keepFor is longer than a job waits.
const keepFor = 30 * 24 * time.Hour

// Write stores the project of the script with a digest, and removes old notes.
func (n Notes) Write(digest string, p Project) error {
	text, err := json.Marshal(p)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(string(n), 0o700); err != nil {
		return err
	}

	entries, _ := os.ReadDir(string(n)) // the next command tries again
	for _, e := range entries {
		if info, err := e.Info(); err == nil && time.Since(info.ModTime()) > keepFor {
			_ = os.Remove(filepath.Join(string(n), e.Name()))
		}
	}
	return atomicfile.Write(filepath.Join(string(n), digest), text, 0o600)
}

// Read returns the project of the script with a digest, or the zero value if it has no note.
func (n Notes) Read(digest string) (p Project, _ error) {
	if n == "" {
		return p, nil
	}
	text, err := os.ReadFile(filepath.Join(string(n), digest))
	if errors.Is(err, fs.ErrNotExist) {
		return p, nil
	}
	if err != nil {
		return p, err
	}
	err = json.Unmarshal(text, &p)
	return p, err
}
