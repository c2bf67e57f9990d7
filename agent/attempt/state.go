package attempt

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"consort/agent/attempt/job"
	"consort/agent/attempt/launch"
	"consort/agent/attempt/upload"
	"consort/agent/attempt/workspace"
	"consort/agent/batch"
	"consort/agent/journal"
	"consort/shared/siteapi"
)

// entryData is what this package stores in Entry.Data of the journal.
type entryData struct {
	workspace.Prepared
	launch.Plan
	workspace.Findings
	upload.Sealed

	Facts        siteapi.Facts   `json:"facts"`
	MayRun       bool            `json:"mayRun,omitempty"`       // the batch system may have a job of the attempt
	Adopted      bool            `json:"adopted,omitempty"`      // the journal was lost, and the attempt was found again
	EndedByAgent *job.Failure    `json:"endedByAgent,omitempty"` // why the agent cancelled the job
	UploadNode   string          `json:"uploadNode,omitempty"`   // id of the coordinator that receives the outputs
	End          *batch.Record   `json:"end,omitempty"`          // nil: the job has not ended, or never ran
	Failure      *job.Failure    `json:"failure,omitempty"`
	NoReport     bool            `json:"noReport,omitempty"` // the coordinators do not need the end of this attempt
	Final        json.RawMessage `json:"final,omitempty"`    // the last message; it must be the same each time

	Recall     recallState `json:"recall,omitempty"`
	MoveReason string      `json:"moveReason,omitempty"` // empty: the recall is no move
	Ready      time.Time   `json:"ready,omitzero"`       // when the wait for the start began

	// IsEstimated means that Slurm alone knows what the job needs, so that the job takes only one slot and one core.
	IsEstimated bool `json:"estimated,omitempty"`
}

func (a *Attempt) stage() journal.Stage {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.entry.Stage
}

func (a *Attempt) end() *batch.Record {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.data.End
}

func (a *Attempt) isAdopted() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.data.Adopted
}

func (a *Attempt) facts() siteapi.Facts {
	a.mu.Lock()
	defer a.mu.Unlock()
	facts := a.data.Facts
	facts.SetNotes(a.Notes.All())
	return facts
}

// save changes the attempt's data and moves it to a stage. The parameter write is the journal's Put, for data that
// must survive a power cut, or PutUnsynced.
func (a *Attempt) save(stage journal.Stage, write func(journal.Entry) error, change func(*entryData)) error {
	a.mu.Lock()
	rec, before := a.data, a.entry.Stage
	if change != nil {
		change(&rec)
	}
	slot := a.Slot.State()
	rec.IsEstimated = rec.IsEstimated || slot.IsShrunk
	a.queue.ready = a.queue.readySince(slot)
	a.queue.update(&rec)
	rec.Facts.SetNotes(a.Notes.All())

	data, err := json.Marshal(rec)
	entry := a.entry
	a.mu.Unlock()

	if err != nil {
		return fmt.Errorf("encode the attempt's data: %w", err)
	}

	entry.Stage, entry.Data, entry.Updated = stage, data, time.Now().UTC()
	if err := write(entry); err != nil {
		return err
	}
	a.mu.Lock()
	a.entry, a.data = entry, rec
	a.mu.Unlock()
	if rec.IsEstimated { // findLostAttempt learns that from the folder
		a.Slot.Shrink()
	}
	a.Slot.Advance(slotPhase(stage, &rec))

	a.Notes.Limit(stage == journal.Leased)
	if stage != before {
		a.Logger.Debug("attempt", "stage", stage)
	}
	return nil
}

// setBatchID stores the id of the batch job. The next save writes it to the journal.
func (a *Attempt) setBatchID(id string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.entry.BatchID = id
	a.data.Facts.BatchID = id
}

func now() time.Time { return time.Now().UTC() }

// firstTime returns the first of the times that is set.
func firstTime(times ...time.Time) time.Time {
	for _, t := range times {
		if !t.IsZero() {
			return t
		}
	}
	return time.Time{}
}

// onDisk returns the job with what its preparation has found out.
func (a *Attempt) onDisk() *workspace.OnDisk {
	a.mu.Lock()
	defer a.mu.Unlock()
	return &workspace.OnDisk{Job: a.Job, Prepared: a.data.Prepared}
}

// ended returns the job after its end. The caller passes it to keepFindings afterwards.
func (a *Attempt) ended() *workspace.Ended {
	e := &workspace.Ended{OnDisk: *a.onDisk(), Facts: a.facts(), SharesCopy: a.plan().SharesCopy()}
	a.mu.Lock()
	defer a.mu.Unlock()
	e.Findings, e.EndedByAgent, e.IsAdopted = a.data.Findings, a.data.EndedByAgent, a.data.Adopted
	if a.data.End != nil {
		e.End = *a.data.End
	}
	return e
}

// keepFindings stores what was added to e. The next save writes it to the journal.
func (a *Attempt) keepFindings(e *workspace.Ended) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.data.Findings, a.data.Facts.SiteFiles = e.Findings, e.Facts.SiteFiles
	a.data.Facts.Processor, a.data.Facts.HashSeed = e.Facts.Processor, e.Facts.HashSeed
}

func (a *Attempt) observeReads(ctx context.Context) {
	e := a.ended()
	a.steps.Workspace().Observe(ctx, e)
	a.keepFindings(e)
}

func (a *Attempt) plan() *launch.Plan {
	a.mu.Lock()
	defer a.mu.Unlock()
	return new(a.data.Plan)
}
