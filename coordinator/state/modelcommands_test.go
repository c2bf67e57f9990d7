package state

import (
	"consort/coordinator/command"
	"fmt"

	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"
)

// drawCommand draws a command for one of six jobs, mostly with the right epoch. Commands that end a job are rare, so
// that jobs have long histories.
func drawCommand(t *rapid.T, m *model) proto.Message {
	n := rapid.IntRange(1, modelJobs).Draw(t, "job")
	id := jobID(n)
	epoch := uint64(1)
	if j := m.jobs[id]; j != nil {
		epoch = max(1, j.epoch)
	}
	kind := rapid.SampledFrom([]string{"create", "create", "create", "create", "run", "run", "abort", "delete",
		"archive", "purge", "seen", "share", "link", "unlink", "grant", "grant", "grant", "grant", "report", "report", "report", "report", "stage", "stage", "stage", "stage",
		"commit", "commit", "fail", "fail", "fail", "close", "return", "open", "open", "first", "priority",
		"resolve", "resolve", "resolve"}).Draw(t, "kind")
	if rapid.IntRange(0, 5).Draw(t, "odd") == 0 {
		epoch = rapid.Uint64Range(0, 4).Draw(t, "epoch")
	} else if kind == "grant" && m.jobs[id] != nil {
		epoch = m.jobs[id].epoch + 1
	}
	site := rapid.SampledFrom([]string{"obs", "obs", "obs", "obs", "other"}).Draw(t, "site")
	switch kind {
	case "create":
		c := createJob(n)
		c.Run = rapid.Bool().Draw(t, "run")
		c.Notify = rapid.SampledFrom([]string{"", NotifyMail, NotifyWebhook}).Draw(t, "notify")
		c.Retry = &command.Retry{Max: 1, On: []string{"transfer", "preempted"}}
		drawRequest(t, c)
		if m.chains && rapid.Bool().Draw(t, "waits") {
			c.Inputs = append(c.Inputs, awaitedInput(rapid.IntRange(1, modelJobs).Draw(t, "source")))
		}
		return c
	case "resolve":
		if !m.chains {
			return &command.RunJob{Id: id}
		}
		return drawResolve(t, m, id)
	case "run":
		return &command.RunJob{Id: id}
	case "abort":
		if rapid.Bool().Draw(t, "by the limit") {
			return &command.AbortJob{Id: id, Epoch: epoch}
		}
		return &command.AbortJob{Id: id}
	case "delete":
		return &command.DeleteJobs{Ids: drawMoreJobs(t, id)}
	case "archive":
		return &command.ArchiveJobs{Ids: drawMoreJobs(t, id), DueUs: maxTimeUs}
	case "seen":
		return &command.MarkSeen{Id: id}
	case "share":
		if rapid.Bool().Draw(t, "user") {
			return &command.ShareJob{Id: id, AddUsers: []string{"u"}, RemoveGroups: []string{"g"}}
		}
		return &command.ShareJob{Id: id, AddGroups: []string{"g"}, RemoveUsers: []string{"u"}}
	case "link":
		return &command.AddLink{Job: id, Id: "link000000", Sha256: make([]byte, 32), ExpiresUs: 1e13}
	case "unlink":
		return &command.RevokeLink{Job: id, Id: "link000000"}
	case "purge":
		return &command.Purge{Ids: drawMoreJobs(t, id)}
	case "grant":
		c := &command.GrantLeases{Site: "obs", WorkFolderId: "folder", Leases: []*command.Lease{{Job: id, Epoch: epoch}}}
		for i := range rapid.IntRange(0, 2).Draw(t, "more") {
			c.Leases = append(c.Leases, &command.Lease{Job: jobID(i + 1), Epoch: epoch})
		}
		return c
	case "open":
		c := &command.SetClosed{Name: "probe", Closed: rapid.IntRange(0, 3).Draw(t, "closed") == 0, Message: "maintenance"}
		if rapid.Bool().Draw(t, "site") {
			c.Kind, c.Name = command.SetAccess_SITE, "obs"
		}
		return c
	case "first":
		return &command.PutFirst{Id: id, First: rapid.Bool().Draw(t, "first")}
	case "priority":
		return &command.UpdateJob{Id: id, Priority: proto.Int32(rapid.Int32Range(-1, 1).Draw(t, "priority"))}
	case "report":
		state := rapid.SampledFrom([]string{"staging", "submitted", "running", "suspended", "uploading", "leased",
			""}).Draw(t, "state")
		return &command.ReportAttempt{Job: id, Epoch: epoch, Site: site, State: state,
			Facts: &command.Facts{BatchId: "b" + state}}
	case "stage":
		return &command.StageManifest{Job: id, Epoch: epoch, Site: site, Files: manifest(n)}
	case "commit":
		return &command.Commit{Job: id, Epoch: epoch, Site: site, Manifest: staged(n), Facts: drawFacts(t),
			Fragment: &command.Fragment{Number: uint64(n)}}
	case "fail":
		if m.longJobs && rapid.Bool().Draw(t, "stopped") {
			stop := &command.Stop{Manifest: drawManifest(t, n)}
			if stop.Manifest != nil {
				stop.Checkpoint = &command.Checkpoint{Epoch: epoch, Sha256: sha("checkpoint"), Size: 2, Files: 2}
			}
			return &command.FailAttempt{Job: id, Epoch: epoch, Site: site, Facts: drawFacts(t), Stop: stop}
		}
		class := rapid.SampledFrom([]string{"user", "transfer", "preempted", "quota", "run-limit", "lost", "lost"}).Draw(t,
			"class")
		var raised *command.RaisedMemory
		if m.longJobs && class == "user" && rapid.Bool().Draw(t, "killed for memory") {
			raised = &command.RaisedMemory{Bytes: 1 << 30}
		}
		return &command.FailAttempt{Job: id, Epoch: epoch, Site: site, Class: class, Facts: drawFacts(t),
			RaisedMemory: raised,
			Incomplete:   drawManifest(t, n), MayResume: class == "lost" && rapid.Bool().Draw(t, "silent")}
	case "return":
		return &command.ReturnLease{Job: id, Epoch: epoch, Site: site, Reason: "nothing ran",
			Hold: rapid.Bool().Draw(t, "hold")}
	default:
		return &command.CloseAttempt{Job: id, Epoch: epoch, Site: site, Facts: drawFacts(t), Incomplete: drawManifest(t, n)}
	}
}

// staged is the manifest of the files that "stage" stages.
func staged(n int) *command.Manifest {
	return &command.Manifest{Parts: 1, Hash: command.ManifestHash([][]byte{command.PartHash(manifest(n))}),
		Outputs: outputs(n)}
}

// drawManifest draws whether an attempt has outputs.
func drawManifest(t *rapid.T, n int) *command.Manifest {
	if rapid.Bool().Draw(t, "left outputs") {
		return staged(n)
	}
	return nil
}

const modelJobs = 6

// drawRequest draws inputs of all kinds, parameters, and sometimes a job to be reused.
func drawRequest(t *rapid.T, c *command.CreateJob) {
	from := rapid.IntRange(1, modelJobs).Draw(t, "from")
	taken := manifest(from)[0]
	result := taken.Output
	if outputs(from)[0].Collection {
		result += "/" + taken.Path
	}
	upload := rapid.SampledFrom([]string{"u1", "u2"}).Draw(t, "upload")
	kinds := []*command.Input{
		{Name: "in", Sha256: sha(upload), Size: 1, Upload: upload},
		{Name: "mask", Sha256: sha(upload), Size: 1, Upload: upload},
		{Name: "far", Source: command.Input_URL, Url: "https://u:p@archive.example/a"},
		{Name: "old", Source: command.Input_JOB, FromJob: jobID(from), FromResult: result, Sha256: taken.Sha256, Size: 1},
	}
	c.Inputs = rapid.SliceOfNDistinct(rapid.SampledFrom(kinds), 0, 2,
		func(in *command.Input) string { return in.Name }).Draw(t, "inputs")
	if rapid.Bool().Draw(t, "given") {
		c.Parameters = []*command.Parameter{{Name: "n", Values: []string{"1", "2"}},
			{Name: "key", Secret: true, Sha256: sha("key"), Size: 1}}
		return
	}
	if rapid.IntRange(0, 3).Draw(t, "reuse") == 0 {
		c.ReuseOf = jobID(rapid.IntRange(1, modelJobs).Draw(t, "reused"))
	}
}

// drawFacts draws the facts that an attempt reports at its end.
func drawFacts(t *rapid.T) *command.Facts {
	content := rapid.SampledFrom([]string{"", "x", "y"}).Draw(t, "content")
	f := &command.Facts{Image: "sha256:i" + content, Software: []*command.Software{{Name: "fold", Version: content}},
		Logs: []*command.LogFile{{Name: "stdout", Sha256: sha("log" + content), Size: int64(len(content))}}}
	if content != "" {
		f.Transfers = []*command.Transfer{{Name: "far", Sha256: sha(content)}, {Out: true, Name: "far", Sha256: sha("out")}}
	}
	return f
}

// manifest returns the files of a job. Jobs with even numbers produce a collection, the others two results.
func manifest(n int) []*command.File {
	second := "second"
	if n%2 == 0 {
		second = "answer"
	}
	return []*command.File{{Output: "answer", Path: "a", Sha256: sha(fmt.Sprint("a", n)), Size: 1},
		{Output: second, Path: "b", Sha256: sha("shared"), Size: 1}}
}

func outputs(n int) []*command.Output {
	files := manifest(n)
	if n%2 == 0 {
		return []*command.Output{{Id: "answer", Collection: true, Sha256: sha(fmt.Sprint("list", n)), Size: 2, Files: 2}}
	}
	return []*command.Output{{Id: "answer", Sha256: files[0].Sha256, Size: 1},
		{Id: "second", Sha256: files[1].Sha256, Size: 1}}
}

// drawMoreJobs returns a job, and sometimes a second one, which may be the same.
func drawMoreJobs(t *rapid.T, id string) []string {
	return append(rapid.SliceOfN(rapid.Map(rapid.IntRange(1, modelJobs), jobID), 0, 1).Draw(t, "more"), id)
}
