package opus_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"consort/coordinator/coordtest"
	"consort/shared/definition"
	"consort/shared/opus"
)

// withList publishes the code Lists of OPUS 1.0.1, whose input table takes several files.
func withList(t *testing.T) *world {
	options := opus.Options{OldName: "Lists", InputPrefix: definition.PrefixID}
	return newWorld(t, withCode(t, options, `name="multiplicity" value="1"`, `name="multiplicity" value="*"`))
}

func TestNewFilesHaveIDs(t *testing.T) {
	w := withList(t)
	alice, list := w.alice(), w.base+"/uws/Lists"
	first := alice.postParts(list, "table@b.txt", "B", "table@a.txt", "A", "table", "a default")
	uploads := find(alice.read(first).Parameters, "table").Value
	if ids := strings.Fields(uploads); len(ids) != 2 {
		t.Fatalf("the value of table is %q; want two ids", uploads)
	}
	alice.wantText(w.base+"/store?ID="+strings.Fields(uploads)[1], "A")
	w.bob().get(http.StatusForbidden, w.base+"/store?ID="+strings.Fields(uploads)[1])
	alice.post(first+"/phase", "PHASE", "RUN")
	w.complete(coordtest.JobID(first))

	_, part, _ := strings.Cut(find(alice.read(first).Results, "part_01").Href, "ID=")
	second := alice.post(list, "table", part+","+uploads)
	for i, id := range strings.Fields(find(alice.read(second).Parameters, "table").Value) {
		alice.wantText(w.base+"/store?ID="+id, []string{"second\n", "B", "A"}[i])
	}
	sentAgain := alice.postParts(list, "table@c.txt", "C", "table@"+part+"_part_01", "second\n", "table@"+part+"_part_01", "other")
	var makers []string
	for _, in := range w.View(w.URL + "/api/v1/jobs/" + coordtest.JobID(sentAgain)).Inputs {
		makers = append(makers, in.FromJob)
	}
	if want := []string{"", coordtest.JobID(first), ""}; !slices.Equal(makers, want) {
		t.Errorf("the uploads come from the jobs %q; want %q, because only the second is that job's file", makers, want)
	}
	alice.post(w.list, "table", part) // a code from an earlier OPUS takes it too
	for _, id := range []string{part, uploads} {
		w.bob().send(http.StatusBadRequest, coordtest.Form(list, "table", id))
	}
}
