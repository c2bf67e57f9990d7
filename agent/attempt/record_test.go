package attempt

import (
	"reflect"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"

	"consort/agent/journal"
)

// TestReleasedKeysOfRecord: the record consists of the values of several packages. An equal key in two of them would be
// dropped in silence, and a changed key would lose what a released agent has stored.
func TestReleasedKeysOfRecord(t *testing.T) {
	const released = "access adopted argv askedVersions cacheDir caches cutNetwork dataFolders end endedByAgent endings estimated facts " +
		"failure fence final hasLeftJobs hidden hiddenDir image inputListSize inputTime isBound isolate jobHasUmask leftBehind linked " +
		"manifest manifestSize maxOutput mayRun moveReason nest noArray noReport onlyNode original " +
		"ownBatchJob packages packagesBase part placedBytes placement reads ready " +
		"recall removed restored returnReason rule sandbox scratch seedLine slurm start stayRoom umask unobserved uploadNode"

	var keys []string
	for _, field := range reflect.VisibleFields(reflect.TypeFor[record]()) {
		if key, _, _ := strings.Cut(field.Tag.Get("json"), ","); !field.Anonymous && key != "-" {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	if diff := cmp.Diff(strings.Fields(released), keys); diff != "" {
		t.Errorf("keys of the record (-listed +found); add new ones to the list, and change none:\n%s", diff)
	}
}

// TestNoChangeIsLostDuringSave: the uploader saves its node while other goroutines of the step add notes and facts.
func TestNoChangeIsLostDuringSave(t *testing.T) {
	a := newAttempt(t)
	var others sync.WaitGroup
	write := func(journal.Entry) error {
		a.job.Notes.Add("a note")
		others.Go(func() { a.amend(func(r *record) { r.LeftBehind = true }) })
		runtime.Gosched()
		return nil
	}
	err := a.save(journal.Uploading, write, func(r *record) { r.UploadNode = "n1" })
	others.Wait()
	if r := a.record(); err != nil || r.UploadNode != "n1" || !r.LeftBehind || len(a.facts().Notes) != 1 {
		t.Errorf("got %+v with the notes %q (%v), want all three changes", r, a.facts().Notes, err)
	}

	full := func(journal.Entry) error { return syscall.ENOSPC }
	if err := a.save(journal.Sealed, full, func(r *record) { r.UploadNode = "n2" }); err == nil || a.record().UploadNode != "n1" {
		t.Errorf("after a failed save: got %+v (%v), want the record as it was", a.record(), err)
	}
}
