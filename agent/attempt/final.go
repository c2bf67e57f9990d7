package attempt

import (
	"context"
	"encoding/json"
	"fmt"

	"consort/agent/attempt/upload"
	"consort/agent/attempt/workspace"
	"consort/agent/batch"
	"consort/agent/journal"
	"consort/shared/ids"
	"consort/shared/siteapi"
)

// This file has what the last message of every attempt needs: a commit, a failure or a close.

// saveFinal writes the last message to the journal before it is sent, so that it is the same after a restart.
func (a *Attempt) saveFinal(stage journal.Stage, message any) error {
	data, err := json.Marshal(message)
	if err != nil {
		return fmt.Errorf("encode the last message: %w", err)
	}
	return a.save(stage, a.rt.Journal.Put, func(r *record) { r.Final = data })
}

// loadFinal decodes the last message. If there is none yet, it first saves the one that build returns.
func (a *Attempt) loadFinal(into any, build func() (any, error)) error {
	if len(a.record().Final) == 0 {
		message, err := build()
		if err != nil {
			return err
		}
		if err := a.saveFinal(a.stage(), message); err != nil {
			return err
		}
	}
	if err := json.Unmarshal(a.record().Final, into); err != nil {
		return fmt.Errorf("decode the last message: %w", err)
	}
	return nil
}

// finalFacts completes the facts for the last message, which has a manifest.
func (a *Attempt) finalFacts(ctx context.Context, sent upload.Manifest, logs []siteapi.Log) (siteapi.Facts, error) {
	secrets, err := a.uploader.SearchSecrets(ctx, a.onDisk().Work(), sent, logs)
	if err != nil {
		return siteapi.Facts{}, err
	}

	usage := finalUsage(ctx, a.followedJob(), a.record().Facts.Usage)
	files := a.record().finalFiles(a.onDisk(), sent)
	a.amend(func(r *record) { r.Facts.Usage, r.Facts.Files = usage, files })

	facts := a.facts()
	facts.Logs = logs
	facts.Secrets = secrets
	return facts, nil
}

// finalUsage adds what the accounting of the batch system has measured. It arrives some time after the end of the job.
func finalUsage(ctx context.Context, followed *batch.Job, usage *siteapi.Usage) *siteapi.Usage {
	if followed == nil || usage == nil {
		return usage // after a restart of the agent, the job is not followed any more
	}

	measured, complete := followed.Record(ctx), *usage
	complete.MaxRSSBytes = max(usage.MaxRSSBytes, measured.MaxRSSBytes)
	complete.CPUSeconds = max(usage.CPUSeconds, measured.CPUSeconds)
	if measured.Ran > 0 {
		complete.WallSeconds = measured.Ran.Seconds()
	}
	return &complete
}

// finalFiles says what has become of the job's files, and whether its directory has the only copy of one.
func (r *record) finalFiles(on *workspace.OnDisk, sent upload.Manifest) *siteapi.AttemptFiles {
	isPersonal := ids.IsPersonal(on.Site)
	if r.Facts.Files == nil && sent.Home == nil && !isPersonal {
		return nil
	}

	files := &siteapi.AttemptFiles{
		AllSent: sent.IsWhole && !r.LeftBehind, Home: sent.Home, Removed: r.Removed,
		Reads: r.Reads, Unobserved: r.Unobserved, OnlyNode: r.OnlyNode,
	}
	hasNothingToLose := files.AllSent && (sent.Parts == 0 || sent.IsCheckpoint)
	if isPersonal && !hasNothingToLose && on.Dir.HasStarted() {
		files.KeptIn = on.Work()
	}
	return files
}

// finishAnswered moves to the last stage, or to Cancelling if the user ended the job first.
func (a *Attempt) finishAnswered(answer siteapi.Answer, stage journal.Stage) error {
	if answer.Cancel {
		a.Cancel()
		return errEndRequested
	}
	// If a power cut destroys this entry, the message is sent again and gets the same answer.
	return a.save(stage, a.rt.Journal.PutUnsynced, dropFinal)
}
