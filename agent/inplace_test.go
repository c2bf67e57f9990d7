package agent

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"consort/agent/agenttest"
	"consort/agent/batch"
	"consort/agent/inplace"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/script"
	"consort/shared/siteapi"
	"consort/shared/userkey"
)

// inPlaceScript counts its starts, and ends with the status that its row names.
const inPlaceScript = `format = 2
name = "code"
version = "1"
title = "Script"
files = ["folder.list"]
parameter = [{ name = "status" }]
output = [{ name = "files", main = true, file = "**", multiplicity = "*" }]
run.command = ["sh", "-c", "printf $0 >>starts; exit $0", "{param.status}"]
script.key = %q
script.site.name = "tycho.ada"
script.site.in_place = { directory = %q, store = %q, number = "1", %s }
`

// ownWorld is a personal site whose coordinator does what a test tells it.
type ownWorld struct {
	*world
	key          *userkey.Key
	place, store string
}

func newOwnWorld(t *testing.T, site string, key *userkey.Key) *ownWorld {
	t.Setenv("HOME", t.TempDir())
	w := &ownWorld{world: newWorldOf(t, site), key: key, place: t.TempDir()}
	rules := fmt.Appendf(nil, "format = 1\n[[allow]]\nscripts = true\nkeys = [%q]\n", key.Public())
	if err := os.WriteFile(w.cfg.Policy, rules, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.MkdirAll(w.state(), 0o700); err != nil {
		t.Fatal(err)
	}

	numbers := inplace.Numbers{Path: w.state("in-place")}
	defer numbers.Close()
	w.store = numbers.Answer(site, siteapi.FileQuestion{Directory: w.place}).Store
	return w
}

// signed returns a new job for a request that the owner has signed. more continues the table in_place.
func (w *ownWorld) signed(status, more string) siteapi.Lease {
	text := fmt.Sprintf(inPlaceScript, w.key.Public(), w.place, w.store, more)
	l := w.c.Lease(map[string]string{definition.MainFile: text, definition.FolderFile: ""},
		siteapi.Parameter{Name: "status", Values: []string{status}})
	l.Definition.Name = ids.ScriptName(l.Owner, "code")
	l.Resources.MemoryBytes = 100 << 20
	l.Key = w.key.Public()
	request := script.Request(new(definition.Definition), l.Parameters, nil)
	l.Signature = w.key.Sign(userkey.OfRequest(agenttest.Cluster, l.Owner, l.Definition.Digest, request))
	return l
}

// expect offers a lease. starts has the status of each start in the directory so far.
func (w *ownWorld) expect(what string, l siteapi.Lease, message, starts string) {
	w.t.Helper()
	ref := w.c.Queue(l)
	j := w.c.Wait(ref, what, func(j agenttest.Job) bool { return j.EndReported })
	w.c.WaitForgotten(ref)
	got, _ := os.ReadFile(filepath.Join(w.place, "starts"))
	if string(got) != starts || !strings.Contains(j.Message, message) {
		w.t.Fatalf("%s: the starts are %q and the message is %q, want %q and %q", what, got, j.Message, starts, message)
	}
}

func TestCoordinatorCannotRepeatJobInPlace(t *testing.T) {
	const first, second = "round = 0", "round = 1"
	w := newOwnWorld(t, "tycho.ada", newUserKey(t))
	stop := w.start()
	failing := w.signed("1", first)
	w.expect("a row", w.signed("0", first), "", "0")
	w.expect("another row", failing, "", "01")

	w.expect("the same attempt", failing, "only once", "01")
	failing.Epoch = 2
	failing.NeverRan = true
	w.expect("another attempt", failing, "only once", "01")
	stop()
	w.lose("journal")
	stop = w.start()
	w.expect("another job, after the loss of the journal", w.signed("1", first), "only once", "01")

	w.expect("a completed row in the user's retry", w.signed("0", second), "has already completed", "01")
	w.expect("a failed row in the user's retry", w.signed("1", second), "", "011")
	w.expect("that retry again", w.signed("1", second), "only once", "011")
	w.expect("the round before", w.signed("1", first), "only once", "011")
	w.expect("a forged text of the script", w.signed("2", `receipt = { path = "/job", proof = "0" }`), "different content", "011")

	elsewhere := *w
	elsewhere.place = t.TempDir()
	moved := w.signed("2", first)
	moved.Definition = elsewhere.signed("2", first).Definition
	elsewhere.expect("another directory", moved, "not signed with any of the rule's keys", "")

	for site, message := range map[string]string{"kepler.ada": "can run only at the site", "tycho.ada": "has lost its record"} {
		other := newOwnWorld(t, site, w.key)
		other.place = w.place
		other.store = w.store
		other.start()
		other.expect("another site that calls itself "+site, other.signed("2", first), message, "011")
	}

	stop()
	w.lose("in-place")
	w.start()
	w.expect("a request for a lost store", w.signed("1", second), "has lost its record", "011")
}

func TestRestoredNumbers(t *testing.T) {
	w := newOwnWorld(t, "tycho.ada", newUserKey(t))
	if err := os.Chtimes(w.state("in-place"), time.Time{}, time.Now().Add(-time.Hour)); err != nil {
		t.Fatal(err)
	}
	w.start()
	w.expect("a request for a restored store", w.signed("0", "round = 0"), "has lost its record", "")
}

// TestClaimNeedsItsFolder: the agent stops during a submit, and all traces of the batch job are gone at its next start.
func TestClaimNeedsItsFolder(t *testing.T) {
	w := newOwnWorld(t, "tycho.ada", newUserKey(t))
	var submits atomic.Int32
	w.observeSubmits(func(ctx context.Context, _ batch.System, _ batch.Spec) batch.Result {
		submits.Add(1)
		<-ctx.Done()
		return batch.Result{Err: batch.ErrAmbiguous}
	})
	ref := w.c.Queue(w.signed("0", "round = 0"))
	stop := w.start()
	w.c.Wait(ref, "the submit", func(agenttest.Job) bool { return submits.Load() > 0 })
	stop()
	w.lose(filepath.Join("attempts", folder(ref)))

	w.start()
	j := w.c.Wait(ref, "its end", func(j agenttest.Job) bool { return j.EndReported || submits.Load() > 1 })
	if !strings.Contains(j.Message, "only once") {
		t.Errorf("after %d submits, the message is %q; want one submit and a refusal", submits.Load(), j.Message)
	}
}

func TestRecallFreesNumber(t *testing.T) {
	w := newOwnWorld(t, "tycho.ada", newUserKey(t))
	var isOpen atomic.Bool
	w.observeSubmits(func(ctx context.Context, system batch.System, spec batch.Spec) batch.Result {
		if !isOpen.Load() {
			return batch.Result{ID: "17"} // this job never starts
		}
		return system.Submit(ctx, spec)
	})
	ref := w.c.Queue(w.signed("1", "round = 0"))
	w.start()
	w.c.Wait(ref, "the submit", func(j agenttest.Job) bool { return j.Reported == "submitted" })
	isOpen.Store(true)
	w.expect("a second job while the first waits", w.signed("1", "round = 0"), "only once", "")

	w.recall(ref)
	w.waitReturned(ref)
	w.expect("a job after the recall", w.signed("1", "round = 0"), "", "1")
	w.expect("a further job", w.signed("1", "round = 0"), "only once", "1")
}
