package state

import (
	"fmt"
	"testing"

	"consort/coordinator/command"
	"consort/shared/prov"
)

// reuseJob creates a job that reuses the results of another.
func reuseJob(n, from int, inputs ...*command.Input) *command.CreateJob {
	c := createJob(n)
	c.Inputs, c.ReuseOf = inputs, jobID(from)
	return c
}

func TestReuse(t *testing.T) {
	w := newTestStore(t).setUp()
	w.complete(1, nil, uploadInput("in", "up"))
	w.ok(reuseJob(2, 1, uploadInput("in", "up")))
	w.ok(reuseJob(2, 1, uploadInput("in", "up"))) // repeated
	j := w.phase(jobID(2), "COMPLETED")
	if j.ReusedFrom != jobID(1) || j.Epoch != 0 || j.CreatedUs != j.EndedUs || j.StartedUs != j.EndedUs ||
		j.DestructionUs == 0 {
		t.Errorf("head: %v", j)
	}
	w.ok(reuseJob(3, 2, uploadInput("in", "up"))) // of one that is itself reused
	w.view(func(v *View) error {
		found, _, err := v.JobsByRequest(w.head(jobID(1)).Request, nil, 10)
		diff(t, []FoundJob{{Job: jobID(1), CreatedUs: w.head(jobID(1)).CreatedUs}}, found)
		return err
	})
	diff(t, []string{jobID(3) + " in", jobID(2) + " in", jobID(1) + " in"}, w.uses(prov.UploadID("up").Local))
	diff(t, []string{jobID(3), jobID(2), jobID(1)}, w.discover(ByParameter, "probe", "n", "7"))

	w.ok(&command.DeleteJobs{Ids: []string{jobID(1)}})
	w.purgeAll(64)
	diff(t, []string{prov.ResultID(jobID(2), "answer").Local, prov.ResultID(jobID(3), "answer").Local},
		w.occurrences("answer1"))
	w.view(func(v *View) error {
		results, err := v.Results(jobID(2))
		if err != nil || len(results.Outputs) != 2 || results.Outputs[0].Sha256 != sha("answer1") {
			t.Errorf("results: %v, %v", results, err)
		}
		files := 0
		for part, err := range v.ManifestParts(jobID(2), w.head(jobID(2)).ResultsEpoch, 0) {
			if err != nil {
				return err
			}
			files += len(part.Files)
		}
		content, err := v.Content(sha("answer1"))
		if err != nil || content.Refs != 2 || files != 2 {
			t.Errorf("content: %v, %v; %d files", content, err, files)
		}
		return nil
	})
	checkProvenanceIndexes(t, w.s)
	for n := 2; n <= 3; n++ {
		w.ok(&command.DeleteJobs{Ids: []string{jobID(n)}})
	}
	w.purgeAll(64)
	for n := 2; n <= 3; n++ {
		if found := w.recordsWith(jobID(n)); len(found) != 1 {
			t.Errorf("left of job %d: %v", n, found)
		}
	}
}

func TestReuseRefused(t *testing.T) {
	w := newTestStore(t).setUp()
	w.complete(1, nil, uploadInput("in", "up"))
	w.ok(createJob(2))
	w.complete(3, nil)
	w.archive(3)
	w.complete(4, fetched("far", "cube"), urlInput("far"))
	w.complete(5, nil)
	w.ok(&command.DeleteJobs{Ids: []string{jobID(5)}})
	w.ok(&command.PublishDefinition{Name: "probe", Version: "2.0", Digest: "sha256:4567"})
	edited := func(edit func(*command.CreateJob)) *command.CreateJob {
		c := reuseJob(9, 1, uploadInput("in", "up"))
		edit(c)
		return c
	}
	tests := []struct {
		name string
		code command.Result_Code
		c    *command.CreateJob
	}{
		{"itself", command.Result_INVALID, reuseJob(9, 9)},
		{"no job", command.Result_NOT_FOUND, reuseJob(9, 8)},
		{"not ended", command.Result_ILLEGAL_PHASE, reuseJob(9, 2)},
		{"archived", command.Result_NOT_FOUND, reuseJob(9, 3)},
		{"deleted", command.Result_NOT_FOUND, reuseJob(9, 5)},
		{"other input", command.Result_REFUSED, reuseJob(9, 1, uploadInput("in", "other"))},
		{"other role", command.Result_REFUSED, reuseJob(9, 1, uploadInput("mask", "up"))},
		{"unknown content", command.Result_REFUSED, reuseJob(9, 4, urlInput("far"))},
		{"parameter", command.Result_REFUSED, edited(func(c *command.CreateJob) {
			c.Parameters = []*command.Parameter{{Name: "n", Values: []string{"8"}}}
		})},
		{"secret", command.Result_REFUSED, edited(func(c *command.CreateJob) {
			c.Parameters = []*command.Parameter{{Name: "key", Secret: true, Sha256: sha("key"), Size: 1}}
		})},
		{"version", command.Result_REFUSED, edited(func(c *command.CreateJob) {
			c.Version, c.Digest = "2.0", "sha256:4567"
		})},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) { w.expect(test.code, test.c) })
	}
	w.ok(edited(func(c *command.CreateJob) {
		c.Parameters = []*command.Parameter{{Name: "n", Values: []string{"7"}}}
	})) // the default
}

// TestReuseLarge reuses the largest allowed manifest, and not a larger one.
func TestReuseLarge(t *testing.T) {
	w := newTestStore(t).setUp()
	for n, files := range []int{maxReuseFiles, maxReuseFiles + 1} {
		w.ok(createJob(n))
		epoch, parts, hashes := w.lease(n), int32(0), [][]byte(nil)
		for from := 0; from < files; from += command.MaxManifestPart {
			m := &command.StageManifest{Job: jobID(n), Epoch: epoch, Site: "obs", Part: parts}
			for i := from; i < min(files, from+command.MaxManifestPart); i++ {
				path := fmt.Sprintf("tiles/%0100d", i)
				m.Files = append(m.Files, &command.File{Output: "tiles", Path: path, Sha256: sha(path), Size: 1,
					ContentType: "image/fits"})
			}
			w.ok(m)
			hashes, parts = append(hashes, command.PartHash(m.Files)), parts+1
		}
		w.ok(&command.Commit{Job: jobID(n), Epoch: epoch, Site: "obs",
			Manifest: &command.Manifest{Parts: parts, Hash: command.ManifestHash(hashes),
				Outputs: []*command.Output{{Id: "tiles", Collection: true, Files: int64(files)}}}})
	}
	w.ok(reuseJob(10, 0))
	w.expect(command.Result_TOO_LARGE, reuseJob(11, 1))
	checkProvenanceIndexes(t, w.s)
}
