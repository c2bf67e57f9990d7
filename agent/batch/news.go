package batch

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"consort/agent/jobfile"
)

// newsFolder is in the work folder. A wrapper that has started, has ended or waits for room creates an empty file
// JOB.EPOCH.EVENT there. So one request to the file server shows which of any number of jobs have news. Such a file
// is only a hint: the folder of each running job is also looked at from time to time.
const newsFolder = "news"

// maxNews is how many of these files are read at once. A code can create any number.
const maxNews = 1000

// newsOf returns the path of newsFolder for the wrapper in the folder dir.
func newsOf(dir string) string { return filepath.Join(dir, "../..", newsFolder) }

// takeNews returns the Spec.key of the jobs that have news, and removes their files.
func takeNews(work string) map[string]bool {
	folder := filepath.Join(work, newsFolder)
	if _, err := jobfile.Refresh(folder); errors.Is(err, fs.ErrNotExist) {
		_ = os.Mkdir(folder, 0o700) // the next call tries again
	}
	root, err := jobfile.OpenFolder(folder, folder)
	if err != nil {
		return nil
	}
	defer root.Close()
	f, err := root.Open(".")
	if err != nil {
		return nil
	}
	defer f.Close()

	names, _ := f.Readdirnames(maxNews) // mostly there are none
	keys := map[string]bool{}
	for _, name := range names {
		keys[strings.TrimSuffix(name, filepath.Ext(name))] = true
		_ = root.RemoveAll(name) // otherwise the job is looked at again
	}
	return keys
}
