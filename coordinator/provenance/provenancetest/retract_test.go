package provenancetest

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"consort/coordinator/auth"
	"consort/coordinator/coordtest"
)

func TestRetractRefuses(t *testing.T) {
	w := newWorld(t)
	a := w.run(coordtest.Alice, "a", nil)
	c := w.run(coordtest.Alice, "c", nil)
	w.run(bobAsOperator, "d", nil, "data", "consort:"+c+"/answer")
	ctx := t.Context()

	for _, reason := range []string{"", strings.Repeat("x", 2000)} {
		_, err := w.Retract(ctx, alice, answerOf(a), reason, false)
		checkInvalid(t, "reason", err)
	}
	_, err := w.Retract(ctx, alice, "job:"+a, "bad flat field", false)
	checkInvalid(t, "entity", err)
	_, err = w.Retract(ctx, bob, answerOf(a), "bad flat field", false)
	checkNotFound(t, "bob retracts", err)
	_, err = w.Retract(ctx, alice, answerOf(a), "", true)
	checkNotFound(t, "what is not retracted", err)
	if _, err := w.Retract(ctx, bob, answerOf(c), "bad flat field", false); !errors.Is(err, auth.ErrForbidden) {
		t.Errorf("bob retracts what he used: %v", err)
	}
}

// TestRetractUploadOfOthers: who uses the upload of another user in an own job cannot retract it.
func TestRetractUploadOfOthers(t *testing.T) {
	w := newWorld(t)
	source := w.run(coordtest.Alice, "a", nil, "data", "file:raw")
	copied := w.run(bobAsOperator, "b", nil, "data", "consort:"+source+"/data")
	inputs, err := w.Inputs(t.Context(), bob, copied)
	if err != nil || len(inputs) != 1 {
		t.Fatalf("%v %v", inputs, err)
	}
	upload := inputs[0].ID
	if _, err := w.Retract(t.Context(), bob, upload, "noise", false); !errors.Is(err, auth.ErrForbidden) {
		t.Errorf("bob retracts the upload of alice: %v", err)
	}
	if _, err := w.Retract(t.Context(), alice, upload, "noise", false); err != nil {
		t.Error(err)
	}
	if _, err := w.Retract(t.Context(), bob, upload, "", true); !errors.Is(err, auth.ErrForbidden) {
		t.Errorf("bob withdraws the retraction of alice: %v", err)
	}
}

func TestRetract(t *testing.T) {
	w := newWorld(t)
	up, a, _, _ := w.runChain()
	ctx := t.Context()
	for n, reason := range []string{"bad flat field", "another"} { // the second time changes nothing
		message, err := w.Retract(ctx, alice, answerOf(a), reason, false)
		if err != nil || (message != "") != (n == 1) || n == 1 && !strings.HasSuffix(message, " by alice: bad flat field") {
			t.Fatalf("message %q, %v", message, err)
		}
	}
	if _, err := w.Retract(ctx, alice, up, "wrong file", false); err != nil {
		t.Fatal(err)
	}

	list, err := w.Retractions(ctx, alice, "", 0)
	if err != nil || len(list.Items) != 2 {
		t.Errorf("retractions: %+v %v", list, err)
	}
	if list, err = w.Retractions(ctx, bob, "", 0); err != nil || len(list.Items) != 0 {
		t.Errorf("bob's retractions: %+v %v", list, err)
	}

	if _, err := w.Retract(ctx, alice, answerOf(a), "", true); err != nil {
		t.Fatal(err)
	}
	if impact, err := w.Impact(ctx, alice, answerOf(a), "", 0); err != nil || impact.Retracted != nil {
		t.Errorf("after it was withdrawn: %+v %v", impact.Retracted, err)
	}
}

func TestImpact(t *testing.T) {
	w := newWorld(t)
	_, a, b, c := w.runChain()
	d := w.run(bobAsOperator, "d", nil, "data", "consort:"+c+"/answer")
	ctx := t.Context()
	if _, err := w.Retract(ctx, alice, answerOf(a), "bad flat field", false); err != nil {
		t.Fatal(err)
	}

	impact, err := w.Impact(ctx, alice, answerOf(a), "", 0)
	if err != nil {
		t.Fatal(err)
	}
	if impact.Retracted == nil || impact.Retracted.Reason != "bad flat field" || impact.Retracted.By != "alice" {
		t.Errorf("retracted: %+v", impact.Retracted)
	}
	if impact.JobCount != 2 || impact.ResultCount != 2 || len(impact.Jobs) != 2 { // bob's job is not counted
		t.Errorf("impact: %+v", impact)
	}
	for i, want := range []string{b, c} {
		if j := impact.Jobs[i]; j.ID != want || j.Steps != i+1 || j.Owner != "" ||
			!slices.Equal(j.Results, []string{answerOf(want)}) {
			t.Errorf("affected: %+v", j)
		}
	}
	if len(impact.Same) != 0 || impact.SameMore {
		t.Errorf("equal files: %+v", impact.Same)
	}

	full, err := w.Impact(ctx, operator, answerOf(a), "", 0)
	if err != nil || len(full.Jobs) != 3 || full.JobCount != 3 || full.Jobs[2].ID != d ||
		full.Jobs[2].Owner != "bob" {
		t.Errorf("the operator's: %+v %v", full, err)
	}

	one, err := w.Impact(ctx, operator, answerOf(a), "", 1)
	if err != nil || len(one.Jobs) != 1 || !one.Truncated {
		t.Fatalf("a page: %+v %v", one, err)
	}
	two, err := w.Impact(ctx, operator, answerOf(a), one.Next, 1)
	if err != nil || len(two.Jobs) != 1 || two.Jobs[0].ID != c {
		t.Errorf("the next page: %+v %v", two, err)
	}
}

// TestImpactListsCopies: the impact of a file lists other files with the same content, which are not retracted with it.
func TestImpactListsCopies(t *testing.T) {
	w := newWorld(t)
	first := w.run(coordtest.Alice, "same", nil)
	copied := w.run(coordtest.Alice, "same", nil)
	w.run(bobAsOperator, "same", nil)
	user := w.run(coordtest.Alice, "user", nil, "data", "file:"+string(coordtest.MainOutput("same").Data))
	for p, want := range map[*auth.Principal]int{&alice: 2, &operator: 3} {
		impact, err := w.Impact(t.Context(), *p, answerOf(first), "", 0)
		if err != nil {
			t.Fatal(err)
		}
		var ids []string
		upload := false
		for _, n := range impact.Same {
			ids = append(ids, n.ID)
			upload = upload || n.File.Upload != ""
		}
		if len(ids) != want || impact.SameMore || !upload || !slices.Contains(ids, answerOf(copied)) ||
			len(impact.Jobs) != 0 {
			t.Errorf("%s gets the copies %q and the jobs %+v", p.Name, ids, impact.Jobs)
		}
		for _, id := range ids {
			if next, err := w.Impact(t.Context(), *p, id, "", 0); err != nil ||
				strings.HasPrefix(id, "ent:up.") != (len(next.Jobs) == 1 && next.Jobs[0].ID == user) {
				t.Errorf("of %s came %+v, %v", id, next, err)
			}
		}
	}
}
