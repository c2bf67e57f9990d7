package provenancetest

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"consort/coordinator/coordtest"
	"consort/coordinator/provenance"
	"consort/shared/siteapi"
	"consort/shared/testenv"
)

// failedChecks returns the names of the failed checks.
func failedChecks(r *provenance.Report) []string {
	var bad []string
	for _, c := range r.Checks {
		if !c.OK {
			bad = append(bad, c.What)
		}
	}
	return bad
}

// verify verifies a job as alice.
func (w *world) verify(id string) *provenance.Report {
	w.t.Helper()
	r, err := w.Verify(w.t.Context(), alice, id)
	if err != nil {
		w.t.Fatal(err)
	}
	if r.OK != (len(failedChecks(r)) == 0) {
		w.t.Error("the report contradicts itself")
	}
	return r
}

// damageFile changes one bit of a stored file. The returned function repairs it.
func (w *world) damageFile(sha string) (repair func()) {
	w.t.Helper()
	path := filepath.Join(w.dir, "content", "sha256", sha[:2], sha)
	data, err := os.ReadFile(path)
	if err != nil {
		w.t.Fatal(err)
	}
	changed := slices.Clone(data)
	changed[0] ^= 1
	if err := errors.Join(os.Chmod(path, 0o644), os.WriteFile(path, changed, 0o644)); err != nil {
		w.t.Fatal(err)
	}
	return func() { _ = os.WriteFile(path, data, 0o644) }
}

// TestVerifyContent: Verify names the result, input or log whose stored file has changed.
func TestVerifyContent(t *testing.T) {
	w := newWorld(t)
	members := []coordtest.Output{
		{Output: "files", Path: "out/one", Data: []byte("one")},
		{Output: "files", Path: "out/two", Data: []byte("two")},
	}
	job := w.run(coordtest.Alice, "a", members, "data", "file:raw")
	if r := w.verify(job); !r.OK || len(r.Checks) < 8 {
		t.Errorf("%+v", r.Checks)
	}
	_, err := w.Verify(t.Context(), bob, job)
	checkNotFound(t, "bob verifies", err)

	for sha, want := range map[string]string{
		coordtest.MainOutput("a").SHA256():                  "result answer: content",
		members[1].SHA256():                                 "result files: content",
		coordtest.Output{Data: []byte("raw")}.SHA256():      "input data: content",
		coordtest.Output{Data: []byte("log of a")}.SHA256(): "attempt 1: stdout: content",
	} {
		repair := w.damageFile(sha)
		if bad := failedChecks(w.verify(job)); !slices.Equal(bad, []string{want}) {
			t.Errorf("a flipped byte: %q, want %q", bad, want)
		}
		repair()
	}
	if r := w.verify(job); !r.OK {
		t.Errorf("after the repair: %q", failedChecks(r))
	}
}

// TestVerifyRetracted: the report has remarks about retracted results and inputs.
func TestVerifyRetracted(t *testing.T) {
	w := newWorld(t)
	member := coordtest.Output{Output: "files", Path: "out/one", Data: []byte("one")}
	first := w.run(coordtest.Alice, "first", nil)
	job := w.run(coordtest.Alice, "a", []coordtest.Output{member})
	last := w.run(coordtest.Alice, "last", nil, "data", "consort:"+job+"/files/out/one")

	if _, err := w.Retract(t.Context(), alice, answerOf(job), "bad flat field", false); err != nil {
		t.Fatal(err)
	}
	if _, err := w.Retract(t.Context(), alice, "ent:"+job+".r.files_x2F_out_x2F_one", "noise", false); err != nil {
		t.Fatal(err)
	}
	for id, want := range map[string][]string{
		job: {"result answer", "result files/out/one"}, last: {"input data"}, first: nil,
	} {
		r := w.verify(id)
		var remarks []string
		for _, c := range r.Checks {
			if c.Remark && c.OK && strings.Contains(c.Detail, " by alice: ") {
				remarks = append(remarks, c.What)
			}
		}
		if !r.OK || !slices.Equal(remarks, want) {
			t.Errorf("remarks of %s: %q, want %q", id, remarks, want)
		}
	}
}

// TestVerifyForged: Verify notices that a site signed something else than it reported.
func TestVerifyForged(t *testing.T) {
	w := newWorld(t)
	forged := w.create(coordtest.Alice)
	a := w.site.TakeLease()
	a.Report("running")
	request := a.StageOutputs(coordtest.MainOutput("forged"))
	code := 1
	request.Fragment = a.SignFragment("committed", strings.Repeat("0", 64), siteapi.Facts{ExitCode: &code})
	if status, e := w.site.Call(a.Path()+"/commit", request, nil); e != nil {
		t.Fatalf("%d %s", status, e.Message)
	}
	if bad := failedChecks(w.verify(forged)); !slices.Equal(bad, []string{"attempt 1: manifest", "attempt 1: exit code"}) {
		t.Errorf("forged: %q", bad)
	}

	failed := w.create(coordtest.Alice)
	w.site.TakeLease().Fail("user", "bad input", siteapi.Facts{})
	if r := w.verify(failed); !r.OK || len(r.Checks) == 0 {
		t.Errorf("failed: %+v", r)
	}
}

// TestVerifyOldSignatures: signatures stay valid when the site gets another key, when it is revoked, and when the job
// with the previous fragment is deleted.
func TestVerifyOldSignatures(t *testing.T) {
	w := newWorld(t)
	first := w.run(coordtest.Alice, "first", nil)
	job := w.run(coordtest.Alice, "a", nil)
	last := w.run(coordtest.Alice, "last", nil)

	detail := func(id, what string) string {
		t.Helper()
		r := w.verify(id)
		for _, c := range r.Checks {
			if c.What == what && r.OK {
				return c.Detail
			}
		}
		t.Errorf("%+v", r)
		return ""
	}

	w.AddSite("paris")
	if d := detail(job, "attempt 1: signature"); !strings.Contains(d, "former key") {
		t.Errorf("with a key that was replaced: %s", d)
	}
	if a := w.Do(coordtest.Request{Method: "DELETE", Path: "/api/v1/sites/paris", Token: coordtest.Operator}); a.Status >= 300 {
		t.Errorf("revoke: %d %s", a.Status, a.Text())
	}
	if d := detail(last, "attempt 1: signature"); d == "" {
		t.Error("a revoked site's signature is not found")
	}

	w.Do(coordtest.Request{Method: "DELETE", Path: "/rest/trial/" + first, Token: coordtest.Alice})
	testenv.WaitFor(t, "the job is erased", func() bool {
		r, err := w.Verify(t.Context(), alice, job)
		return err == nil && r.OK && strings.Contains(fmt.Sprint(r.Checks), "erased with its job")
	})
}
