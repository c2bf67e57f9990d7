package agent

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path"
	"reflect"
	"sync/atomic"
	"testing"

	"consort/agent/agenttest"
	"consort/shared/definition"
	"consort/shared/script"
	"consort/shared/siteapi"
	"consort/shared/userkey"
)

// completeScript starts the agent, and runs a script that has no other file.
func completeScript(t *testing.T, w *world) agenttest.Job {
	key := newUserKey(t)
	rules := fmt.Appendf(nil, "%s[[allow]]\nscripts = true\nkeys = [%q]\n", agenttest.AllowCode, key.Public())
	d, err := definition.Parse("", fmt.Appendf(nil, signedScript, key.Public(), ""))
	if err := errors.Join(err, os.WriteFile(w.cfg.Policy, rules, 0o600)); err != nil {
		t.Fatal(err)
	}
	w.start()

	l := w.scriptLease(key, "--fast", "")
	request := script.Request(d, l.Parameters, l.Inputs)
	l.Signature = key.Sign(userkey.OfRequest(agenttest.Cluster, l.Owner, l.Definition.Digest, request))
	return w.c.WaitPhase(w.c.Queue(l), "COMPLETED")
}

func TestOnlyReadsAreSigned(t *testing.T) {
	j := completeScript(t, newWorld(t))
	want := &siteapi.AttemptFiles{Reads: script.Reads{script.Read}.Encode(), Unobserved: j.Facts.Files.Unobserved}
	if got := j.Fragment.Facts.Files; !reflect.DeepEqual(got, want) {
		t.Errorf("the site has signed %+v, want %+v", got, want)
	}
}

func TestIgnoreReads(t *testing.T) {
	w := newWorld(t)
	w.cfg.IgnoreReads = true
	if got := completeScript(t, w).Facts.Files; got.Reads != nil || got.Unobserved == "" {
		t.Errorf("got %+v, want a reason and no reads", got)
	}
}

func TestLargeCommitDropsReads(t *testing.T) {
	w := newWorld(t)
	var commits atomic.Int64
	w.c.SetFault(func(r *http.Request) agenttest.Fault {
		if path.Base(r.URL.Path) == "commit" && commits.Add(1) == 1 {
			return agenttest.TooLarge
		}
		return agenttest.None
	})
	if j := completeScript(t, w); j.Facts.Files.Reads != nil || j.Fragment.Facts.Files != nil {
		t.Errorf("got %+v, want a commit without reads", j.Facts.Files)
	}
}
