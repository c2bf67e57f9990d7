package batch

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"consort/agent/jobfile"
)

// newsFolder is in the work folder. A wrapper that has started, has ended, waits for room or sees the code's first
// report of progress creates an empty file JOB.EPOCH.EVENT there. So one request to the file server shows which of any
// number of jobs have news. Such a file is only a hint: the folder of each running job is also looked at from time to
// time.
const newsFolder = "news"

// maxNews is how many of these files are read at once. A code can create any number.
const maxNews = 1000

// timeStep is how long a folder may keep its time although it changes. Some file systems have only whole seconds.
const timeStep = time.Second + lookGap

// newsOf returns the path of newsFolder for the wrapper in the folder dir.
func newsOf(dir string) string { return filepath.Join(dir, "../..", newsFolder) }

// newsReader reads a newsFolder.
type newsReader struct {
	folder   string
	modified time.Time // of the folder, by the clock of its file system
	changed  time.Time // when that time was last seen to change
}

// take returns the Spec.key of the jobs that have news, and removes their files.
func (r *newsReader) take() map[string]bool {
	info, err := jobfile.Refresh(r.folder)
	if errors.Is(err, fs.ErrNotExist) {
		_ = os.Mkdir(r.folder, 0o700) // the next call tries again
	}
	if err != nil {
		return nil
	}
	if !info.ModTime().Equal(r.modified) {
		r.modified, r.changed = info.ModTime(), time.Now()
	}
	if time.Since(r.changed) > timeStep {
		return nil
	}
	return takeNames(r.folder)
}

func takeNames(folder string) map[string]bool {
	names, _ := jobfile.ListCached(folder, folder, maxNews) // mostly there are none
	keys := map[string]bool{}
	for _, name := range names {
		keys[strings.TrimSuffix(name, filepath.Ext(name))] = true
		_ = jobfile.Remove(folder, filepath.Join(folder, name)) // otherwise the job is looked at again
	}
	return keys
}
