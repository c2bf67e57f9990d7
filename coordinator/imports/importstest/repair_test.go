package importstest

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"consort/coordinator/coordtest"
	"consort/shared/userapi"
)

func gone(name, fileName, formerID string) userapi.ImportedFile {
	return userapi.ImportedFile{Name: name, FileName: fileName, FormerID: formerID, Gone: true}
}

// TestRepairOfManyResults needs several parts of a manifest, before and after the repair.
func TestRepairOfManyResults(t *testing.T) {
	w := newWorld(t)
	const files = 450
	withEvery := func(remainder int) userapi.ImportedJob {
		j := job("large", "COMPLETED")
		for i := range files {
			name, id := fmt.Sprint(i, ".tab"), fmt.Sprint("e", i)
			if i%2 == remainder {
				j.Results = append(j.Results, w.file("files", name, id, fmt.Sprint(i)))
			} else {
				j.Results = append(j.Results, gone("files", name, id))
			}
		}
		return j
	}
	id := w.importJobs("added", withEvery(0))[0].ID
	w.wantText("/rest/trial/"+id+"/results/files/448.tab", "448")
	w.WantWords(w.read("/rest/trial/"+id), "225 of its 450")

	w.importJobs("replaced", withEvery(1))
	w.importJobs("kept", withEvery(1))
	for _, n := range []string{"0", "1", "448", "449"} {
		w.wantText("/rest/trial/"+id+"/results/files/"+n+".tab", n)
		w.wantText("/opus/store?ID=e"+n, n)
	}
	if members := strings.Count(w.read("/rest/trial/"+id+"/provjson"), `"prov:collection"`); members != files {
		t.Errorf("the provenance has %d members; want %d", members, files)
	}
	if report, err := w.operator.Verify(t.Context(), id); err != nil || !report.OK {
		t.Errorf("verify: %+v, %v; want no fault", report, err)
	}
}

func TestRepairLinksToJobThatCameLater(t *testing.T) {
	w := newWorld(t)
	user := func() userapi.ImportedJob {
		j := job("user", "COMPLETED")
		j.Inputs = []userapi.ImportedFile{w.file("data", "a.txt", "e1", "one")}
		j.Inputs[0].FormerMaker = "maker"
		return j
	}
	id := w.importJobs("added", user())[0].ID
	maker := job("maker", "COMPLETED")
	maker.Results = []userapi.ImportedFile{w.file("answer", "a.txt", "e1", "one")}
	makerID := w.importJobs("added replaced", maker, user())[0].ID
	if from := w.View(w.URL + "/api/v1/jobs/" + id).Inputs[0].FromJob; from != makerID {
		t.Errorf("the input comes from the job %q; want %s", from, makerID)
	}

	w.must(w.operator.DeleteJobs(t.Context(), []string{makerID}))
	w.importJobs("deleted kept", maker, user())
}

func TestGoneInputOfSharedJobStaysHidden(t *testing.T) {
	w := newWorld(t)
	maker, user := job("maker", "ARCHIVED"), job("user", "COMPLETED")
	maker.Results = []userapi.ImportedFile{gone("answer", "private.txt", "e1")}
	user.Inputs = []userapi.ImportedFile{gone("data", "private.txt", "e1")}
	outcomes := w.importJobs("added added", maker, user)
	change := userapi.ChangeSharing{AddUsers: []string{"bob"}}
	w.must(w.client(coordtest.Alice).ChangeSharing(t.Context(), outcomes[1].ID, change))

	query := "/provsap?DEPTH=ALL&RESPONSEFORMAT=PROV-N&ID=" + outcomes[1].ID
	w.WantWords(w.read(query), outcomes[0].ID)
	for _, path := range []string{query, "/rest/trial/" + outcomes[1].ID + "/provjson", "/api/v1/jobs/" + outcomes[1].ID} {
		text := w.Want(http.StatusOK, w.GetAs(coordtest.Bob, path)).Text()
		if strings.Contains(text, outcomes[0].ID) || strings.Contains(text, "private.txt") {
			t.Errorf("%s shows a job that is not shared:\n%s", path, text)
		}
	}
}

// TestLinkLeadsToTheJobWhoseFileItIs imports the jobs in the wrong order, as happens if one was left out at first.
func TestLinkLeadsToTheJobWhoseFileItIs(t *testing.T) {
	w := newWorld(t)
	user, maker := job("user", "PENDING"), job("maker", "COMPLETED")
	user.Owner = "bob"
	for _, id := range []string{"result", "upload"} {
		user.Inputs = append(user.Inputs, userapi.ImportedFile{Name: "data", FormerID: id, FormerMaker: "maker", Withheld: true})
	}
	maker.Inputs = []userapi.ImportedFile{w.file("data", "in.txt", "upload", "in")}
	maker.Results = []userapi.ImportedFile{w.file("answer", "a.txt", "result", "out")}
	w.importJobs("added added", user, maker)
	w.wantText("/opus/store?ID=upload", "in")
	w.wantText("/opus/store?ID=result", "out")
}
