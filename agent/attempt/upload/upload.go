// Package upload sends the outputs and logs of an attempt to the coordinators: the files over SFTP until one coordinator
// has sealed them, and then their manifest. Every call can be repeated. The commit is the attempt's business.
package upload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"time"

	"consort/agent/attempt/job"
	"consort/agent/attempt/jobdir"
	"consort/agent/client"
	"consort/agent/staging"
	"consort/agent/transfer"
	"consort/shared/definition"
	"consort/shared/failpoint"
	"consort/shared/filelist"
	"consort/shared/retry"
	"consort/shared/siteapi"
)

// Uploader sends the files of one attempt. Outputs and logs may be sent at the same time.
type Uploader struct {
	*job.Job
	// Node returns the id of the coordinator that receives the outputs, or "". SaveNode stores that id across restarts.
	Node     func() string
	SaveNode func(id string) error

	isBegun    bool   // the coordinators may have some of the outputs
	logsStored bool   // or that was tried
	awayNode   string // could not complete the last upload
	stall      stallMeter
	onAccepted func() // is called when the coordinators have accepted data; may be nil
}

// Resume says that the coordinators may have files from an earlier process, or may have lost some.
func (u *Uploader) Resume() {
	u.isBegun = true
	u.logsStored = true
}

// Sent are outputs with their hashes.
type Sent struct {
	Files    []job.Output
	Transfer siteapi.Transfer
}

// sending is one call of Send.
type sending struct {
	*Uploader
	work      string
	mayChange bool
}

// Send sends and seals the files. If one of them has changed although it may, the error is staging.ErrChanged. If they
// do not fit, it is staging.ErrNoRoom.
func (u *Uploader) Send(ctx context.Context, all job.Outputs) (Sent, error) {
	s := sending{Uploader: u, work: all.Dir, mayChange: all.MayChange}
	begun, outputs := time.Now().UTC(), distinctFiles(all.Files)
	files, err := s.pushAndSeal(ctx, outputs, u.isBegun)
	var pause retry.Backoff
	observe := retry.Observe(ctx)
	defer observe(nil)
	for errors.Is(err, staging.ErrMoved) || client.IsAway(err) {
		observe(err)
		s.Logger.Warn("sending the outputs to another coordinator", "reason", err)
		if client.IsAway(err) {
			s.awayNode = s.Node()
		}
		if err := errors.Join(s.SaveNode(""), pause.Wait(ctx, 0)); err != nil {
			return Sent{}, err
		}
		files, err = s.pushAndSeal(ctx, outputs, false)
	}
	if errors.Is(err, staging.ErrNoRoom) { // that node has none of the files, so any node will do
		u.isBegun = false
		return Sent{}, cmp.Or(s.SaveNode(""), err)
	}
	if err != nil {
		return Sent{}, err
	}

	sent := siteapi.Transfer{Out: true, Files: int64(len(files)), Protocol: "sftp", Start: begun, End: time.Now().UTC()}
	for _, f := range files {
		sent.Bytes += f.Size
	}
	return Sent{Files: withHashes(all.Files, files), Transfer: sent}, nil
}

// pushAndSeal sends the files until one coordinator has sealed all of them. With resume, it may have some already.
func (s sending) pushAndSeal(ctx context.Context, outputs []job.Output, resume bool) ([]siteapi.ManifestFile, error) {
	files := make([]siteapi.ManifestFile, len(outputs))
	index := map[string]int{}
	todo := make([]int, len(outputs))
	for i, o := range outputs {
		files[i] = siteapi.ManifestFile{Path: o.Path, Size: o.Size}
		index[o.Path], todo[i] = i, i
	}

	if resume {
		left, sealed, err := s.findUnsent(ctx, outputs, files)
		if err != nil {
			return nil, err
		}
		if sealed {
			return slices.DeleteFunc(files, func(f siteapi.ManifestFile) bool { return f.SHA256 == "" }), nil
		}
		todo = left
	}

	if len(outputs) == 0 {
		return files, nil
	}
	s.isBegun = true
	var pause retry.Backoff
	for tries := 1; ; tries++ {
		pushed, err := s.pushFiles(ctx, outputs, todo)
		if err != nil {
			return nil, err
		}
		for _, f := range pushed {
			files[index[f.Path]].SHA256 = f.SHA256
		}

		failpoint.Here("agent-before-seal")
		bad, err := s.seal(ctx, files)
		if err != nil {
			return nil, err
		}
		failpoint.Here("agent-after-seal")

		if todo, err = s.refusedFiles(bad, index); err != nil {
			return nil, err
		}
		if len(todo) == 0 {
			return files, nil
		}
		if tries == MaxResends {
			return nil, job.Failf(definition.ClassTransfer, "output %q was uploaded %d times, but never arrived "+
				"intact (%s)",
				bad[0].Path, tries, bad[0].Problem)
		}
		if err := pause.Wait(ctx, 0); err != nil {
			return nil, err
		}
	}
}

// refusedFiles returns the positions of the files that must be sent again.
func (s sending) refusedFiles(bad []siteapi.BadFile, index map[string]int) ([]int, error) {
	var again []int
	for _, b := range bad {
		i, known := index[b.Path]
		if !known {
			return nil, fmt.Errorf("the coordinator reports a problem with the file %q, although the agent has "+
				"not sent such a file: %s", b.Path, b.Problem)
		}
		s.Logger.Warn("the coordinator refused an output; sending it again", "path", b.Path, "problem", b.Problem)
		again = append(again, i)
	}
	return again, nil
}

// findUnsent returns the files that the coordinator does not have from an earlier try, and fills in the hashes of the
// others. If the files are sealed already, because the answer to a seal was lost, they cannot change any more. Then
// the manifest gets size and hash from the coordinator, even if the files of the site have changed.
func (s sending) findUnsent(
	ctx context.Context, outputs []job.Output, files []siteapi.ManifestFile,
) (todo []int, sealed bool, err error) {
	for start := 0; start < len(files); start += siteapi.MaxOffsetPaths {
		some := files[start:min(start+siteapi.MaxOffsetPaths, len(files))]
		paths := make([]string, len(some))
		for i := range some {
			paths[i] = some[i].Path
		}
		there, err := s.Client.Offsets(ctx, s.Ref(), s.Node(), paths)
		if err == nil {
			err = s.SaveNode(there.Node)
		}
		if err != nil {
			return nil, false, err
		}
		sealed = sealed || there.Sealed
		for i := range some {
			same, err := s.isUploaded(ctx, outputs[start+i].LocalPath(), &some[i], there)
			if err != nil {
				return nil, false, err
			}
			if !same {
				todo = append(todo, start+i)
			}
		}
	}
	return todo, sealed, nil
}

// isUploaded reports whether the coordinator has all of a file, and then completes the file's entry in the manifest.
func (s sending) isUploaded(
	ctx context.Context, local string, f *siteapi.ManifestFile, there siteapi.OffsetResponse,
) (bool, error) {
	size, hash := there.Offsets[f.Path], there.SHA256[f.Path]
	if there.Sealed {
		f.Size, f.SHA256, f.Proof = size, hash, there.Proofs[f.Path]
		return hash != "", nil
	}
	if hash == "" || size != f.Size {
		return false, nil
	}
	var err error
	f.SHA256, err = hashFile(ctx, s.Dir, filepath.Join(s.work, local))
	return f.SHA256 == hash, err
}

func hashFile(ctx context.Context, dir jobdir.Dir, path string) (string, error) {
	f, _, err := dir.Open(path)
	if err != nil {
		return "", fmt.Errorf("hash an output: %w", err)
	}
	defer f.Close()
	return staging.CopyAndHash(ctx, io.Discard, f)
}

// pushFiles sends some of the outputs over SFTP.
func (s sending) pushFiles(ctx context.Context, outputs []job.Output, which []int) ([]staging.ManifestFile, error) {
	up := staging.Upload{Job: s.Lease.Job, Epoch: s.Lease.Epoch, Node: s.Node(), Avoid: s.awayNode}
	s.awayNode = "" // only once: the site may reach no other node
	var total, left int64
	for _, o := range outputs {
		total += o.Size
	}
	for _, i := range which {
		o := outputs[i]
		left += o.Size
		up.Files = append(up.Files, staging.File{
			Folder: string(s.Dir), Local: filepath.Join(s.work, o.LocalPath()), Remote: o.Path, Size: o.Size,
		})
	}
	up.Others = total - left
	verb := "sent"
	if outputs[0].Output == definition.CheckpointOutput {
		verb = "checkpoint: sent"
	}
	ctx, hide := s.Client.ShowTransfer(ctx, s.Ref(), verb, total)
	defer hide()
	up.Progress = transfer.MeterOf(ctx).Add
	up.Progress(total - left)

	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	up.Accepted = func() {
		s.stall.reset()
		if s.onAccepted != nil {
			s.onAccepted()
		}
	}
	defer s.watchStall(ctx, stop)()
	up.Reached = func(node string) {
		if err := s.SaveNode(node); err != nil {
			stop(err)
		}
	}
	up.Offsets = s.Client.OffsetsForPush(s.Ref(), s.Node, stop)

	pushed, err := s.Pusher.Push(ctx, up)
	switch {
	case errors.Is(err, staging.ErrChanged) && !s.mayChange:
		return nil, job.Failf(definition.ClassDefinition, "an output changed after the code had ended: %v", err)
	case err != nil && ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case errors.Is(err, staging.ErrNoLease):
		return nil, s.checkStale(ctx, err)
	}
	return pushed, err
}

// checkStale distinguishes a stale attempt from a server that does not have the lease yet. It returns the error of a
// stale one.
func (s sending) checkStale(ctx context.Context, err error) error {
	if _, stale := s.Client.Offsets(ctx, s.Ref(), "", nil); stale != nil {
		return stale
	}
	return err
}

// seal has all files sealed together, and adds their proofs to the manifest. It returns those that must be sent again.
func (s sending) seal(ctx context.Context, manifest []siteapi.ManifestFile) ([]siteapi.BadFile, error) {
	files := make([]siteapi.File, len(manifest))
	for i, m := range manifest {
		files[i] = siteapi.File{Path: m.Path, SHA256: m.SHA256, Size: m.Size}
	}
	answer, err := s.Client.Seal(ctx, s.Ref(), s.Node(), files)
	for i := range min(len(manifest), len(answer.Proofs)) {
		manifest[i].Proof = answer.Proofs[i]
	}
	return answer.Bad, err
}

// distinctFiles returns what must be uploaded for the lines of a manifest. A file in a folder can be in two results.
func distinctFiles(lines []job.Output) []job.Output {
	seen := make(map[string]bool, len(lines))
	return slices.DeleteFunc(slices.Clone(lines), func(f job.Output) bool {
		if f.Stays {
			return true
		}
		skip := seen[f.Path] || filelist.IsFolder(f.Path)
		seen[f.Path] = true
		return skip
	})
}

// withHashes returns the lines of the folders and of the files that are sealed or stay.
func withHashes(lines []job.Output, sealed []siteapi.ManifestFile) []job.Output {
	byPath := make(map[string]*siteapi.ManifestFile, len(sealed))
	for i := range sealed {
		byPath[sealed[i].Path] = &sealed[i]
	}
	complete := make([]job.Output, 0, len(lines))
	for _, line := range lines {
		if f := byPath[line.Path]; f != nil && !line.Stays {
			line.SHA256, line.Size, line.Proof = f.SHA256, f.Size, f.Proof
		} else if !filelist.IsFolder(line.Path) && !line.Stays {
			continue
		}
		complete = append(complete, line)
	}
	return complete
}

// MaxResends is how often outputs are sent that the coordinators then do not have.
const MaxResends = 12

// IsLastingRefusal reports whether outputs were refused, and sending them again is useless.
func IsLastingRefusal(err error) bool {
	return job.IsRefusal(err) && !client.IsIncomplete(err) || errors.Is(err, staging.ErrOverLimit)
}
