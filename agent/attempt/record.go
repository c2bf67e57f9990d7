package attempt

import (
	"cmp"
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

// record is what the journal has about an attempt. Its JSON is Entry.Data, and is a released format.
type record struct {
	Stage   journal.Stage `json:"-"`
	BatchID string        `json:"-"`

	// What the steps have returned.
	workspace.Prepared
	launch.Plan
	workspace.Findings
	upload.Sealed

	Facts       siteapi.Facts `json:"facts"`
	MayRun      bool          `json:"mayRun,omitempty"`    // the batch system may have a job of the attempt
	Adopted     bool          `json:"adopted,omitempty"`   // the journal was lost, and the attempt was found again
	IsEstimated bool          `json:"estimated,omitempty"` // its slot has shrunk
	Ready       time.Time     `json:"ready,omitzero"`      // when the wait for the start began
	Recall      recallState   `json:"recall,omitempty"`
	MoveReason  string        `json:"moveReason,omitempty"` // empty: the recall is no move

	ReturnReason string `json:"returnReason,omitempty"` // empty: the coordinators have asked for the recall

	End          *batch.Record   `json:"end,omitempty"`          // nil: the job has not ended, or never ran
	EndedByAgent *job.Failure    `json:"endedByAgent,omitempty"` // why the agent cancelled the job
	UploadNode   string          `json:"uploadNode,omitempty"`   // id of the coordinator that receives the outputs
	Failure      *job.Failure    `json:"failure,omitempty"`
	NoReport     bool            `json:"noReport,omitempty"` // the coordinators do not need the end of this attempt
	Final        json.RawMessage `json:"final,omitempty"`    // the last message; it must be the same each time
}

// mayRun reports whether the code may be running, or start later.
func (r *record) mayRun() bool { return r.MayRun && r.Facts.Ended.IsZero() }

// setBatchID stores the id of the batch job.
func (r *record) setBatchID(id string) { r.BatchID, r.Facts.BatchID = id, id }

// dropFinal is the change after which the last message is made anew.
func dropFinal(r *record) { r.Final = nil }

// record returns the present record. Nobody changes it: save and amend replace it by a changed copy.
func (a *Attempt) record() *record { return a.current.Load() }

func (a *Attempt) stage() journal.Stage { return a.record().Stage }

// facts returns the facts with all notes.
func (a *Attempt) facts() siteapi.Facts {
	facts := a.record().Facts
	facts.SetNotes(a.job.Notes.All())
	return facts
}

// onDisk returns the job with what its preparation has found out.
func (a *Attempt) onDisk() *workspace.OnDisk {
	return &workspace.OnDisk{Job: a.job, Prepared: a.record().Prepared}
}

// save changes the record and moves it to a stage. The parameter write is the journal's Put, for a record that must
// survive a power cut, or PutUnsynced. After an error, the record is as it was.
func (a *Attempt) save(stage journal.Stage, write func(journal.Entry) error, change func(*record)) error {
	a.changing.Lock()
	defer a.changing.Unlock()

	r, before := *a.record(), a.stage()
	if change != nil {
		change(&r)
	}
	slot := a.job.Slot.State()
	r.Stage, r.IsEstimated = stage, r.IsEstimated || slot.IsShrunk
	r.Facts.SetNotes(a.job.Notes.All())
	a.changeQueue(func(q *queueFacts) { q.update(&r, slot) })

	entry, err := a.entryOf(&r)
	if err != nil {
		return err
	}
	if err := write(entry); err != nil {
		return err
	}

	a.mu.Lock() // so that the stage stays the same for whoever holds it
	a.current.Store(&r)
	a.mu.Unlock()
	if r.IsEstimated { // findLostAttempt learns that from the folder
		a.job.Slot.Shrink()
	}
	a.job.Slot.Advance(slotPhase(&r))
	if stage != journal.Leased {
		a.holdRoom(&r)
	}
	a.job.Notes.Limit(stage == journal.Leased)
	if stage != before {
		a.job.Logger.Debug("attempt", "stage", stage)
	}
	return nil
}

// holdRoom keeps the scratch space of a prepared job for as long as its code may run.
func (a *Attempt) holdRoom(r *record) {
	if !r.mayRun() || isReported(r.Stage) {
		a.job.Room.Release()
		return
	}
	a.job.Room.Keep(a.job.InputBytes(r.PlacedBytes), a.job.Scratch())
}

// amend adds to the record what a repeated step would find again. The next save writes it to the journal.
func (a *Attempt) amend(change func(*record)) {
	a.changing.Lock()
	defer a.changing.Unlock()
	r := *a.record()
	change(&r)
	a.current.Store(&r)
}

// ended returns the job for a step after its end. The caller passes it to keepFindings, also if the step fails, and changes
// no facts in between.
func (a *Attempt) ended() *workspace.Ended {
	r := a.record()
	return &workspace.Ended{
		OnDisk: *a.onDisk(), Findings: r.Findings, Facts: r.Facts, End: *cmp.Or(r.End, new(batch.Record)),
		EndedByAgent: r.EndedByAgent, IsAdopted: r.Adopted, SharesCopy: r.SharesCopy(),
	}
}

func (a *Attempt) keepFindings(e *workspace.Ended) {
	a.amend(func(r *record) { r.Findings, r.Facts = e.Findings, e.Facts })
}

// entryOf is the reverse of recordOf.
func (a *Attempt) entryOf(r *record) (journal.Entry, error) {
	data, err := json.Marshal(r)
	if err != nil {
		return journal.Entry{}, fmt.Errorf("encode the attempt's data: %w", err)
	}
	return journal.Entry{
		Job: a.job.Lease.Job, Epoch: a.job.Lease.Epoch, Stage: r.Stage, Lease: a.leaseText, BatchID: r.BatchID, Updated: now(), Data: data,
	}, nil
}

func recordOf(entry journal.Entry) (*record, error) {
	r := &record{Stage: entry.Stage, BatchID: entry.BatchID}
	if len(entry.Data) == 0 {
		return r, nil
	}
	return r, json.Unmarshal(entry.Data, r)
}

func now() time.Time { return time.Now().UTC() }
