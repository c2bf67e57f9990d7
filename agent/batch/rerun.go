package batch

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// This file lets Slurm requeue a job script in place after the end of its attempt; see DESIGN.md.

const (
	// endedFolder is in the work folder. It has a list of ended batch jobs for each day, and the files of their reruns.
	endedFolder = "ended"
	// rerunTime is how long such a job can wait for its next start.
	rerunTime = 30 * 24 * time.Hour
	// maxRerunBytes keeps the wrapper below maxWrapper, however much must be quoted.
	maxRerunBytes = 256 << 10
)

// RerunFile is a file in the attempt's folder that a job script needs.
type RerunFile struct{ Path, Text string }

func endedOf(dir string) string { return filepath.Join(dir, "../..", endedFolder) }

// AllowRerun notes which batch job has run the job script in an attempt's folder, if any has.
func AllowRerun(dir string) error {
	started, _ := ReadStarted(dir)
	if !started.hasID() {
		return nil
	}

	folder := endedOf(dir)
	if err := os.MkdirAll(folder, 0o700); err != nil {
		return err
	}
	removeOldReruns(folder)

	list := filepath.Join(folder, time.Now().Format(time.DateOnly)+".list")
	f, err := os.OpenFile(list, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(f, started.Job, started.Epoch, started.ID)
	return errors.Join(err, f.Close())
}

func removeOldReruns(folder string) {
	entries, _ := os.ReadDir(folder) // the next end tries again
	for _, entry := range entries {
		if info, err := entry.Info(); err == nil && time.Since(info.ModTime()) > rerunTime {
			_ = os.RemoveAll(filepath.Join(folder, entry.Name()))
		}
	}
}

// rerunValues returns the assignments for the wrapper's function rerun. Without files, there is no rerun.
func (p Program) rerunValues(dir string, variables []string) []string {
	var paths, texts []string
	for _, f := range p.JobScript.RerunFiles {
		paths = append(paths, f.Path)
		texts = append(texts, f.Text)
	}
	all := strings.Join(slices.Concat(texts, p.Args, variables), "")
	if paths == nil || len(all) > maxRerunBytes || hasNUL(all) {
		return []string{"rerun_dir="}
	}

	from := filepath.Dir(dir)
	to := filepath.Join(endedOf(dir), filepath.Base(from))
	moved := func(words []string) (changed []string) {
		for _, word := range words {
			changed = append(changed, strings.ReplaceAll(word, from+"/", to+"/"))
		}
		return changed
	}
	return []string{
		"rerun_dir=" + quote(to), bashArray("consort_rerun_paths", moved(paths)), bashArray("consort_rerun_texts", texts),
		bashArray("consort_rerun_variables", moved(variables)), bashArray("consort_rerun_command", moved(p.Args)),
	}
}

// mayRerun reports whether the job's owner can have requeued it after its end. The caller holds mu.
func (j *Job) mayRerun() bool {
	e := &j.evidence
	return e.isScript && e.started.hasID() && !e.cancelled
}
