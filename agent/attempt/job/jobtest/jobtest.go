// Package jobtest has the jobs for the tests of the packages below attempt. They have a real directory and cache, and no
// coordinators.
package jobtest

import (
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"consort/agent/attempt/job"
	"consort/agent/attempt/jobdir"
	"consort/agent/batch"
	"consort/agent/disk"
	"consort/agent/slots"
	"consort/agent/staging"
	"consort/shared/siteapi"
)

// ID is the id of these jobs.
const ID = "j01arz3ndektsv4rrffq69g5fav"

// New returns the first attempt at a job of the site "meudon", with an empty directory.
func New(t *testing.T) *job.Job {
	t.Helper()
	logger := slog.New(slog.DiscardHandler)
	cache, err := staging.OpenCache(staging.CacheConfig{Dir: t.TempDir(), MaxBytes: 1 << 30, KeepsAll: true, Logger: logger})
	if err != nil {
		t.Fatal(err)
	}

	site := &job.Services{
		Site: "meudon", WorkFolder: t.TempDir(), IsLocal: true, Cache: cache, Definitions: new(job.Definitions), Logger: logger,
		Capabilities: func(batch.Placement) siteapi.Capabilities { return siteapi.Capabilities{} },
		Downtime:     func() time.Time { return time.Time{} },
		Disk:         disk.Unlimited(),
	}
	j := &job.Job{Services: site, Notes: new(job.Notes), Logger: logger, Slot: slots.Unlimited()}
	j.Lease = siteapi.Lease{
		Job: ID, Epoch: 1, Created: time.Now(), Resources: siteapi.Resources{MemoryBytes: 64 << 20}, RunLimitSeconds: 60,
	}
	j.Dir = jobdir.Of(site.WorkFolder, j.Ref())
	j.Room = site.Disk.Add(j.Dir.Size)
	if err := j.Dir.Create(); err != nil {
		t.Fatal(err)
	}
	return j
}

// Write writes a file.
func Write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// MarkStarted writes the file with which the wrapper shows the start of the code.
func MarkStarted(t *testing.T, j *job.Job) {
	Write(t, j.Dir.MetaFile(batch.StartedFile), "consort-started 1\njob j1\nepoch 1\nid 7\nhost n1\npid 5\nboot -\ndone\n")
}

// Notes returns the notes of a job, each on a line.
func Notes(j *job.Job) string { return strings.Join(siteapi.Notes(j.Notes.All()).Texts(), "\n") }
