package state

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"consort/coordinator/command"
	"consort/shared/testenv"
)

// importedModelJob is what the model knows of an imported job.
type importedModelJob struct {
	phase                     string
	unended, adopted, deleted bool
}

// drawImport returns job n of another system. Its inputs can have the former ids of the files of all jobs.
func drawImport(t *rapid.T, n int) *command.ImportedJob {
	r := createJob(n)
	r.Parameters = []*command.Parameter{{Name: "n", Values: []string{rapid.SampledFrom([]string{"1", "x"}).Draw(t, "n")}}}
	c := &command.ImportedJob{
		Request: r, FormerId: fmt.Sprint("old", n), CreatedUs: 5e6,
		Phase: rapid.SampledFrom([]string{"PENDING", "ERROR", "COMPLETED", "ABORTED", "ARCHIVED"}).Draw(t, "phase"),
	}
	c.Unended = c.Phase == "ERROR" && rapid.IntRange(0, 3).Draw(t, "ended") > 0
	for i := range rapid.IntRange(0, 2).Draw(t, "inputs") {
		id := rapid.SampledFrom([]string{"up0", "up1", "out0", "out1", "out2"}).Draw(t, "file")
		in := &command.Input{Name: fmt.Sprint("in", i), FormerId: id, Upload: fmt.Sprint("u", n, id)}
		if rapid.Bool().Draw(t, "is sent") {
			in.Sha256, in.Size = sha(id), 3
		} else {
			in.Gone = rapid.Bool().Draw(t, "is gone")
			in.Withheld = in.Gone && rapid.Bool().Draw(t, "is withheld")
		}
		if maker, isResult := strings.CutPrefix(id, "out"); isResult && rapid.Bool().Draw(t, "names its maker") {
			in.FormerMaker = "old" + maker
		}
		r.Inputs = append(r.Inputs, in)
	}
	if id := fmt.Sprint("up", n); rapid.Bool().Draw(t, "has a spare") {
		c.Spares = []*command.Input{{FormerId: id, Upload: fmt.Sprint("s", n), Sha256: sha(id), Size: 3}}
	}
	if c.Phase == "PENDING" {
		return c
	}
	c.StartedUs = rapid.SampledFrom([]int64{0, 5e6, 6e6}).Draw(t, "start")
	c.Logs = []*command.LogFile{{Name: "stdout", Sha256: sha("log"), Size: 3}, {Name: "provenance.xml", Sha256: sha("xml")}}
	if id := fmt.Sprint("out", n); rapid.Bool().Draw(t, "has a result") {
		c.Outputs = []*command.Output{{Id: "a", FileName: "a", Sha256: sha(id), Size: 3, Files: 1, FormerId: id}}
		c.LastPart = &command.ImportedPart{Files: []*command.File{
			{Output: "a", Path: "a", Sha256: sha(id), Size: 3, FormerId: id},
		}}
		c.Aliases = []*command.FormerAlias{{Id: "also " + id, SameAs: id}}
		if rapid.Bool().Draw(t, "it is gone") {
			c.Outputs[0] = &command.Output{Id: "a", FileName: "a", GoneFiles: 1, FormerId: id}
			c.LastPart = &command.ImportedPart{Gone: []*command.File{{Output: "a", Path: "a", FormerId: id}}}
		}
	}
	c.KeepsLogs = rapid.Bool().Draw(t, "keeps its logs")
	return c
}

// drawRepair returns a repair of job n with other inputs, and with its result if that was gone.
func drawRepair(t *rapid.T, n int, w *testStore) *command.ImportedJob {
	held, drawn := w.head(jobID(n)), drawImport(t, n)
	c := &command.ImportedJob{
		Request: drawn.Request, FormerId: drawn.FormerId, CreatedUs: 5e6, Phase: held.Phase, Logs: drawn.Logs,
		Spares: drawn.Spares, Repairs: held.Version,
	}
	if n <= 2 { // other jobs use its result, and no job uses the result of a later one
		isResult := func(in *command.Input) bool { return strings.HasPrefix(in.FormerId, "out") }
		c.Request.Inputs = slices.DeleteFunc(c.Request.Inputs, isResult)
	}
	if isArchived(held) && rapid.Bool().Draw(t, "comes back") {
		c.Phase = "COMPLETED"
	}
	var hashes [][]byte
	_ = w.s.View(func(v *View) error { // a job without results has no parts
		results, _ := v.Results(held.Id)
		c.Outputs = results.Recorded()
		for number := range results.GetParts() {
			part, _ := readOne(v, keyPart(held.Id, importedEpoch, number), new(ManifestPart))
			hashes = append(hashes, command.PartHash(part.Files))
		}
		return nil
	})
	c.StagedParts, c.StagedHash = int32(len(hashes)), command.ManifestHash(hashes)
	lacksResult := len(c.Outputs) == 0 || c.Outputs[0].Files == 0
	if lacksResult && len(drawn.LastPart.GetFiles()) > 0 {
		c.Outputs, c.LastPart, c.Aliases = drawn.Outputs, drawn.LastPart, drawn.Aliases
	}
	if isArchived(held) && c.LastPart == nil && !lacksResult { // the files of its results are deleted
		c.Phase = held.Phase
	}
	return c
}

// TestModelOfImports imports jobs again and again, while their owner changes, runs, archives and deletes them.
func TestModelOfImports(t *testing.T) {
	testenv.Slow(t)
	setChecks(t, 5)
	rapid.Check(t, func(rt *rapid.T) {
		w := newTestStore(t).setUp()
		defer w.s.Close()
		furnished := int(w.index)
		var entries []Entry
		apply := func(body proto.Message) *command.Result {
			entries = append(entries, w.entry(command.New("", body)))
			results, err := w.s.ApplyBatch(entries[len(entries)-1:])
			if err != nil {
				rt.Fatal(err)
			}
			return results[0].(*command.Result)
		}
		apply(&command.FeatureLevel{Level: command.LevelNextRelease})
		apply(&command.SaveUser{Name: "alice", Create: true})

		const jobs = 8
		model := map[string]*importedModelJob{}
		for range rapid.IntRange(30, 120).Draw(rt, "commands") {
			n := rapid.IntRange(0, jobs-1).Draw(rt, "job")
			id, m := jobID(n), model[jobID(n)]
			switch action := rapid.IntRange(0, 11).Draw(rt, "action"); {
			case m == nil || action > 4:
				c := drawImport(rt, n)
				got := apply(&command.ImportJobs{Source: "old", Jobs: []*command.ImportedJob{c}}).Imported[0].Kind
				want := []command.ImportOutcome_Kind{command.ImportOutcome_KEPT}
				switch {
				case m == nil:
					want[0], model[id] = command.ImportOutcome_ADDED, &importedModelJob{phase: c.Phase, unended: c.Unended}
				case m.deleted:
					want[0] = command.ImportOutcome_DELETED
				case (m.unended || m.phase == "PENDING") && !m.adopted && m.phase != "ARCHIVED":
					want, m.phase, m.unended = append(want, command.ImportOutcome_REPLACED), c.Phase, c.Unended
				}
				if !slices.Contains(want, got) {
					rt.Fatalf("import of %v: %v, want one of %v", c, got, want)
				}
			case action == 0:
				apply(&command.DeleteJobs{Ids: []string{id}})
				m.deleted = true
			case action == 1 && m.phase == "PENDING":
				if apply(&command.RunJob{Id: id}).Code != command.Result_INVALID { // otherwise an input is gone
					m.phase, m.adopted = "QUEUED", true
				}
			case action == 2 && m.phase == "PENDING":
				apply(&command.UpdateJob{Id: id, Unset: []string{"in0"}})
				m.adopted = true
			case action == 3:
				apply(&command.UpdateJob{Id: id, DestructionUs: proto.Int64(1)})
				apply(&command.ArchiveJobs{Ids: []string{id}, DueUs: 1})
				m.phase = "ARCHIVED"
			case action == 4 && !m.deleted && w.head(id).IsRepairable():
				c := drawRepair(rt, n, w)
				if got := apply(&command.ImportJobs{Source: "old", Jobs: []*command.ImportedJob{c}}).Imported[0]; got.Job != id {
					rt.Fatalf("repair with %v: %v, want that it is accepted", c, got)
				}
				m.phase = c.Phase
			default:
				entries = append(entries, purgeAllQueued(rt, w)...)
			}
			if m := model[id]; !m.deleted && w.head(id).Phase != m.phase {
				rt.Fatalf("job %d is %s, want %s", n, w.head(id).Phase, m.phase)
			}
		}

		listed := 0
		for _, m := range model {
			if !m.deleted && m.phase != "ARCHIVED" {
				listed++
			}
		}
		if found, _ := w.pages(ListQuery{Owner: "alice", Limit: 1}); len(found) != listed {
			rt.Fatalf("the pages of the list have %q, want %d jobs, although all are of one second", found, listed)
		}
		entries = append(entries, purgeAllQueued(rt, w)...)
		checkStore(rt, w.s)
		checkProvenanceIndexes(rt, w.s)

		for id := range jobs {
			apply(&command.DeleteJobs{Ids: []string{jobID(id)}})
		}
		entries = append(entries, purgeAllQueued(rt, w)...)
		const ofDefinition = 1
		if left := w.countKeys(tagFormerFile, tagReference, tagUse, tagOccurrence, tagSearch); left != ofDefinition {
			rt.Fatalf("%d keys of files and indexes stay after all jobs were deleted, want %d", left, ofDefinition)
		}
		replay(t, rt, w, furnished, entries)
	})
}

func TestImportsNeedTheirLevel(t *testing.T) {
	w := newTestStore(t).setUp()
	w.ok(&command.FeatureLevel{Level: command.LevelFirstRelease})
	token := addToken(1, "alice")
	token.Imported = true
	for _, body := range []proto.Message{
		&command.ImportJobs{Source: "old"}, &command.StageImport{}, &command.ImportUser{}, token,
	} {
		w.expect(command.Result_REFUSED, body)
	}
}

// TestStagedImportIsInvisible: the files of a long manifest can be found only when the job has all its parts.
func TestStagedImportIsInvisible(t *testing.T) {
	w := newTestStore(t).setUp()
	w.ok(&command.FeatureLevel{Level: command.LevelSecondRelease})
	part := func(name string) *command.ImportedPart {
		return &command.ImportedPart{
			Files: []*command.File{{Output: "a", Path: name, Sha256: sha(name), FormerId: name}}, Collections: []string{"a"},
		}
	}
	wantVisible := func(want bool) {
		t.Helper()
		w.view(func(v *View) error {
			if _, _, err := v.FormerFile("one"); errors.Is(err, ErrNotFound) == want {
				t.Errorf("the staged file: %v; want visible: %t", err, want)
			}
			return nil
		})
	}
	c := &command.ImportedJob{
		Request: createJob(1), FormerId: "old", Phase: "COMPLETED", CreatedUs: 5e6, LastPart: part("two"),
		Outputs: []*command.Output{{Id: "a", Collection: true, Files: 2}}, StagedParts: 1,
		StagedHash: command.ManifestHash([][]byte{command.PartHash(part("one").Files)}),
	}
	c.Request.Owner = ""
	body := &command.ImportJobs{Source: "old", Jobs: []*command.ImportedJob{c}}

	diff(t, command.ImportOutcome_REFUSED, w.ok(body).Imported[0].Kind)
	w.ok(&command.StageImport{Job: jobID(1), Part: part("one")})
	wantVisible(false)
	diff(t, command.ImportOutcome_ADDED, w.ok(body).Imported[0].Kind)
	w.ok(&command.StageImport{Job: jobID(1), Part: part("late")})
	wantVisible(true)
}
