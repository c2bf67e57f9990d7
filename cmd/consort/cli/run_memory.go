package cli

import (
	"os"
	"path/filepath"
	"time"

	"consort/shared/atomicfile"
	"consort/shared/filelist"
)

// memory is a directory in which this machine notes what it has submitted, with one file for each subject. A lost note
// only makes a later command more careful, so errors are ignored.
type memory struct {
	dir  string
	life time.Duration
}

func (r *scriptRun) signedSweeps() memory {
	return memory{filepath.Join(r.asked.StateDir, "signed-sweeps"), 400 * 24 * time.Hour}
}

// savedTables has the names of sweeps, by the SHA-256 of the tables that this machine has downloaded.
func (a *App) savedTables() memory {
	return memory{filepath.Join(a.stateDir(), "saved-tables"), 1000 * 24 * time.Hour}
}

// undelivered has the jobs and sweeps of Python whose files are still to be delivered. The Python package reads it.
func (a *App) undelivered() memory {
	return memory{filepath.Join(a.stateDir(), "undelivered"), 400 * 24 * time.Hour}
}

// pythonTables has the tables of rows that Python has passed, so that the commands of "consort status" can name them.
func (a *App) pythonTables() memory {
	return memory{filepath.Join(a.stateDir(), "python-tables"), 400 * 24 * time.Hour}
}

func (m memory) file(subject string) string {
	return filepath.Join(m.dir, filelist.Hash([]byte(subject)))
}

func (m memory) read(subject string) string {
	text, _ := os.ReadFile(m.file(subject))
	return string(text)
}

// readDated also returns when the note was last written.
func (m memory) readDated(subject string) (string, time.Time) {
	info, err := os.Stat(m.file(subject))
	if err != nil {
		return "", time.Time{}
	}
	return m.read(subject), info.ModTime()
}

func (m memory) write(subject, text string) {
	notes, _ := os.ReadDir(m.dir)
	for _, note := range notes {
		if info, err := note.Info(); err == nil && time.Since(info.ModTime()) > m.life {
			_ = os.Remove(filepath.Join(m.dir, note.Name()))
		}
	}

	if os.MkdirAll(m.dir, 0o700) == nil {
		_ = atomicfile.Write(m.file(subject), []byte(text), 0o600)
	}
}

// versionOf is the subject of signedSweeps.
func (r *scriptRun) versionOf(digest string) string { return r.asked.Sweep + " " + digest }
