package coordtest

import (
	"time"

	"consort/shared/siteapi"
)

// AnswerUntilSnapshot answers questions about a running attempt that has written one file, until it has sent that file.
func (a *Attempt) AnswerUntilSnapshot(path, text string) {
	file := Output{Path: siteapi.SnapshotName, Data: []byte(text)}
	answer := siteapi.JobAnswer{
		Use:   &siteapi.CurrentUse{MemoryBytes: 1, PeakMemoryBytes: 2, BusyCores: 0.5, Partial: true, FromSlurm: true},
		Files: []siteapi.WrittenFile{{Path: path, Size: int64(len(text)), Modified: time.Now()}},
	}
	var offsets siteapi.OffsetResponse
	a.Site.Call(a.Path()+"/offsets", siteapi.OffsetRequest{}, &offsets)

	for answer.Snapshot == nil {
		for _, q := range a.Site.Poll(0, 2, siteapi.AttemptInfo{Job: a.Job, Epoch: a.Epoch}).JobQuestions {
			if q.Upload != 0 {
				upload := *a
				upload.Epoch = q.Upload
				upload.PushOutputs(file)
				answer.Snapshot = &siteapi.SentSnapshot{Node: offsets.Node, SHA256: file.SHA256()}

				seal := siteapi.SealRequest{Files: []siteapi.File{{Path: file.Path, SHA256: file.SHA256(), Size: int64(len(text))}}}
				if got := a.Site.Post(upload.Path()+"/seal", seal); got.Status != 409 {
					a.Site.t.Errorf("sealing a snapshot has the status %d, want 409", got.Status)
				}
			}
			answer.ID = q.ID
			a.Site.Post(siteapi.RunningPath, answer)
		}
	}
}
