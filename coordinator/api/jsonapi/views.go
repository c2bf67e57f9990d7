package jsonapi

import (
	"strconv"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/request"
	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/definitions"
	"consort/coordinator/jobs"
	"consort/coordinator/state"
	"consort/shared/siteapi"
	"consort/shared/userapi"
	"consort/shared/uws"
)

func jobURL(c *fiber.Ctx, j *state.Job) string { return jobURLAt(request.Base(c), j) }

func jobURLAt(base string, j *state.Job) string {
	return base + request.EscapePath("rest", j.Definition, j.Id)
}

func (h *Handlers) summaryView(p auth.Principal, base string, j *state.Job) userapi.Summary {
	return userapi.Summary{
		ID: j.Id, URL: jobURLAt(base, j), Definition: j.Definition, Owner: j.Owner, Label: j.Label, Phase: j.Phase,
		Site: j.Site, Created: state.Time(j.CreatedUs), Started: state.Time(j.StartedUs),
		Ended:  state.Time(j.EndedUs),
		Reason: h.Scheduler.Explain(j), FormerID: j.Former.GetId(), Progress: userapi.Progress(h.Jobs.Progress(p, j)),
		Script:  h.Definitions.ScriptName(j.Definition, j.DefinitionVersion),
		Command: h.Definitions.Command(p, j.Definition, j.DefinitionVersion),
	}
}

func jobView(c *fiber.Ctx, j *jobs.Job, attempts []*state.Attempt) userapi.Job {
	view := j.Asked()
	view.URL, view.Version, view.Reason, view.First = jobURL(c, j.Job), j.Version, j.Reason, j.First
	view.Created, view.Queued = state.Time(j.CreatedUs), state.Time(j.QueuedUs)
	view.Started, view.Ended = state.Time(j.StartedUs), state.Time(j.EndedUs)
	view.ReusedFrom, view.Incomplete = j.ReusedFrom, j.Incomplete
	view.Sweep, view.Row, view.Replaces, view.ReplacedBy = j.Sweep, j.Row, j.Replaces, j.ReplacedBy
	view.FormerID, view.FormerBatchID = j.Former.GetId(), j.Former.GetBatchId()
	view.Results, view.Attempts = []userapi.Result{}, []userapi.Attempt{}
	view.Values, view.Checkpoint = j.Returned(), checkpointView(j.Checkpoint)
	view.RaisedMemoryBytes = j.RaisedMemory.GetBytes()
	view.ResultsFrom = j.ResultsPart.GetEpoch()
	if d := j.Definition; d != nil && d.IsScriptInParts() {
		view.MaxParts = d.Checkpoint.Parts
	}
	addInputURLs(&view)
	if j.Failure != nil {
		view.Error = &userapi.Error{Class: j.Failure.Class, Code: j.Failure.Code, Message: j.Failure.Message}
	}
	if j.OverRunLimit {
		view.ReasonCode = siteapi.FailureRunLimit
	}
	if j.Results != nil {
		for _, o := range j.Results.Outputs {
			view.Results = append(view.Results, resultView(c, j, o))
		}
	}
	stages := state.Stages(j.Job, attempts)
	for i, a := range attempts {
		view.Attempts = append(view.Attempts, attemptView(a, stages[i]))
		view.Attempts[i].MemoryBytes = j.Spec.ResourcesWith(a.RaisedMemory).GetMemoryBytes()

		notes := j.NotesOf(a)
		view.Attempts[i].Notes = notes.Texts()
		view.Attempts[i].NoteCodes = notes.Codes()
		view.Attempts[i].Move = jobs.MoveOf(attempts, i)
	}
	return view
}

func addInputURLs(view *userapi.Job) {
	seen := map[string]int{}
	for i, in := range view.Inputs {
		parameter := in.Name
		if seen[in.Name]++; seen[in.Name] > 1 {
			parameter += "." + strconv.Itoa(seen[in.Name]) // as in UWS
		}
		view.Inputs[i].URL = view.URL + request.EscapePath("parameters", parameter)
	}
}

func resultView(c *fiber.Ctx, j *jobs.Job, o *command.Output) userapi.Result {
	return userapi.Result{
		ID: o.Id, URL: jobURL(c, j.Job) + request.EscapePath("results", o.Id), FileName: o.FileName,
		ContentType: o.ContentType,
		Size:        o.Size, SHA256: o.Sha256, Collection: o.Collection, Folder: o.Folder, Files: o.Files,
		Stay: stayView(j, o.Stay), Modified: modifiedTime(o.ModifiedNs),
	}
}

// stayView is nil for a result that the coordinators have, or that was destroyed with its job.
func stayView(j *jobs.Job, s *command.Stay) *userapi.Stay {
	if !s.IsUnsent() || uws.Phase(j.Phase) == uws.Archived {
		return nil
	}
	view := &userapi.Stay{Site: s.Site, Until: time.UnixMicro(s.UntilUs).UTC(), State: userapi.StayKept, Text: s.Text()}
	switch {
	case s.Lost:
		view.State = userapi.StayLost
	case s.Removed:
		view.State = userapi.StayExpired
	case s.Wanted:
		view.State = userapi.CodeOnItsWay
	}
	return view
}

func attemptView(a *state.Attempt, stages []state.Stage) userapi.Attempt {
	f := a.GetFacts()
	view := userapi.Attempt{
		Epoch: a.Epoch, Site: a.Site, State: a.State, BatchSystem: f.GetBatchSystem(), BatchID: f.GetBatchId(),
		Node: f.GetNode(), Signal: f.GetSignal(),
		Leased: state.Time(a.LeasedUs), Staged: state.Time(f.GetStagedUs()), Submitted: state.Time(f.GetSubmittedUs()),
		Running: state.Time(a.RunningUs), Closed: state.Time(a.ClosedUs),
		CPUSeconds: f.GetUsage().GetCpuSeconds(), WallSeconds: f.GetUsage().GetWallSeconds(),
		MaxRSSBytes: f.GetUsage().GetMaxRssBytes(), NodeMemoryBytes: f.GetUsage().GetNodeMemoryBytes(),

		Part: int(a.Part), Continues: a.Continues, EarlierSeconds: float64(a.EarlierPartsMs) / 1000,
		Checkpoint: checkpointView(a.Checkpoint), CollectsAll: f.GetFiles() != nil,
	}
	for _, s := range f.GetSiteFiles() {
		view.SiteFiles = append(view.SiteFiles, siteapi.SiteFile{
			Path: s.Path, Files: s.Files, Size: s.Size, Modified: state.Time(s.ModifiedUs), Stamp: s.Stamp, After: s.After,
		})
	}
	if a.State == state.AttemptStopped {
		view.Stopped = a.Message
	}
	for _, s := range stages {
		view.Stages = append(view.Stages, userapi.Stage{Name: s.Name, From: state.Time(s.FromUs), To: state.Time(s.ToUs)})
	}
	for _, l := range f.GetLogs() {
		if l.Name != siteapi.LogProvenance {
			view.Logs = append(view.Logs, userapi.StoredLog{Name: l.Name, Size: l.Size, FullSize: max(l.Size, l.FullSize)})
		}
	}
	if f != nil && f.ExitCode != nil {
		code := int(*f.ExitCode)
		view.ExitCode = &code
	}
	if a.Class != "" {
		view.Error = &userapi.Error{Class: a.Class, Code: a.Code, Message: a.Message}
	}
	return view
}

func checkpointView(c *command.Checkpoint) *userapi.Checkpoint {
	if c == nil {
		return nil
	}
	return &userapi.Checkpoint{Epoch: c.Epoch, SHA256: c.Sha256, Size: c.Size, Files: c.Files}
}

func definitionView(c *fiber.Ctx, d *definitions.Published) userapi.DefinitionSummary {
	r := d.Record
	return userapi.DefinitionSummary{
		Name: r.Name, Version: r.Version, Digest: r.Digest, Title: r.Title, Aliases: d.Aliases,
		Published: state.Time(r.PublishedUs), URL: request.Base(c) + request.EscapePath("rest", r.Name),
		Closed: d.Closed, Status: r.StatusWord(), Notice: r.Notice(), WaitsFor: r.WaitsFor,
	}
}
