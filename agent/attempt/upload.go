package attempt

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"

	"golang.org/x/sync/errgroup"

	"consort/agent/attempt/job"
	"consort/agent/attempt/jobdir"
	"consort/agent/client"
	"consort/agent/staging"
	"consort/agent/transfer"
	"consort/shared/definition"
	"consort/shared/failpoint"
	"consort/shared/retry"
	"consort/shared/siteapi"
)

// upload sends outputs and logs, has the outputs sealed, and writes the manifest.
func (a *Attempt) upload(ctx context.Context) error {
	outputs, isRepeated := a.previousOutputs()
	if !isRepeated {
		var err error
		if outputs, err = a.findOutputs(ctx); err != nil {
			return a.asLostOutputs(err)
		}
		if outputs, err = a.keepAtSite(ctx, outputs); err != nil {
			return err
		}
	}

	var files []sentFile
	var logs []siteapi.Log
	g, gctx := errgroup.WithContext(ctx)
	g.Go(func() (err error) {
		files, err = a.sendAndKeep(gctx, outputs)
		return err
	})
	g.Go(func() (err error) {
		logs, err = a.storeLogs(gctx)
		return err
	})
	if err := g.Wait(); err != nil && isRepeated {
		return a.asLostOutputs(err)
	} else if err != nil {
		return err
	}

	return a.saveSealed(files, logs)
}

// asLostOutputs turns a Failure for missing outputs into one of the site: when the job ended, they were complete.
func (a *Attempt) asLostOutputs(err error) error {
	var failure *job.Failure
	if !errors.As(err, &failure) || failure.Class != definition.ClassDefinition {
		return err
	}
	return job.Failf(definition.ClassLost, "site %s has lost outputs of the job: %s", a.rt.Site, failure.Message)
}

// sendOutputs sends and seals the files, and adds the transfer to the facts.
func (a *Attempt) sendOutputs(ctx context.Context, lines []sentFile) ([]sentFile, error) {
	begun, outputs := now(), distinctFiles(lines)
	files, err := a.pushAndSeal(ctx, outputs, a.recovered || a.uploadBegun)
	var pause retry.Backoff
	observe := retry.Observe(ctx)
	defer observe(nil)
	for errors.Is(err, staging.ErrMoved) || client.IsAway(err) {
		observe(err)
		a.Logger.Warn("sending the outputs to another coordinator", "reason", err)
		if client.IsAway(err) {
			a.awayNode = a.uploadNode()
		}
		if err := errors.Join(a.setUploadNode(""), pause.Wait(ctx, 0)); err != nil {
			return nil, err
		}
		files, err = a.pushAndSeal(ctx, outputs, false)
	}
	if err != nil {
		return nil, err
	}

	sent := siteapi.Transfer{Out: true, Files: int64(len(files)), Protocol: "sftp", Start: begun, End: now()}
	for _, f := range files {
		sent.Bytes += f.Size
	}

	a.setTransferOut(sent)
	return withHashes(lines, files), nil
}

// setTransferOut stores the transfer of the outputs. The next save writes it to the journal.
func (a *Attempt) setTransferOut(sent siteapi.Transfer) {
	a.mu.Lock()
	defer a.mu.Unlock()
	in := slices.DeleteFunc(slices.Clone(a.data.Facts.Transfers), func(t siteapi.Transfer) bool { return t.Out })
	a.data.Facts.Transfers = append(in, sent)
}

func (a *Attempt) uploadNode() string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.data.UploadNode
}

func (a *Attempt) setUploadNode(node string) error {
	if node == a.uploadNode() {
		return nil
	}
	return a.save(a.stage(), a.rt.Journal.PutUnsynced, func(d *entryData) { d.UploadNode = node })
}

// pushAndSeal sends the files until one coordinator has sealed all of them. With resume, it may have some already.
func (a *Attempt) pushAndSeal(ctx context.Context, outputs []sentFile, resume bool) ([]siteapi.ManifestFile, error) {
	files := make([]siteapi.ManifestFile, len(outputs))
	index := map[string]int{}
	todo := make([]int, len(outputs))
	for i, o := range outputs {
		files[i] = siteapi.ManifestFile{Path: o.Path, Size: o.Size}
		index[o.Path], todo[i] = i, i
	}

	if resume {
		left, sealed, err := a.findUnsent(ctx, outputs, files)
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
	a.uploadBegun = true
	var pause retry.Backoff
	for tries := 1; ; tries++ {
		pushed, err := a.pushFiles(ctx, outputs, todo)
		if err != nil {
			return nil, err
		}
		for _, f := range pushed {
			files[index[f.Path]].SHA256 = f.SHA256
		}

		failpoint.Here("agent-before-seal")
		bad, err := a.seal(ctx, files)
		if err != nil {
			return nil, err
		}
		failpoint.Here("agent-after-seal")

		if todo, err = a.refusedFiles(bad, index); err != nil {
			return nil, err
		}
		if len(todo) == 0 {
			return files, nil
		}
		if tries == maxResends {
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
func (a *Attempt) refusedFiles(bad []siteapi.BadFile, index map[string]int) ([]int, error) {
	var again []int
	for _, b := range bad {
		i, known := index[b.Path]
		if !known {
			return nil, fmt.Errorf("the coordinator reports a problem with the file %q, although the agent has "+
				"not sent such a file: %s", b.Path, b.Problem)
		}
		a.Logger.Warn("the coordinator refused an output; sending it again", "path", b.Path, "problem", b.Problem)
		again = append(again, i)
	}
	return again, nil
}

// findUnsent returns the files that the coordinator does not have from an earlier try, and fills in the hashes of the
// others. If the files are sealed already, because the answer to a seal was lost, they cannot change any more. Then
// the manifest gets size and hash from the coordinator, even if the files of the site have changed.
func (a *Attempt) findUnsent(
	ctx context.Context, outputs []sentFile, files []siteapi.ManifestFile,
) (todo []int, sealed bool, err error) {
	for start := 0; start < len(files); start += siteapi.MaxOffsetPaths {
		some := files[start:min(start+siteapi.MaxOffsetPaths, len(files))]
		paths := make([]string, len(some))
		for i := range some {
			paths[i] = some[i].Path
		}
		there, err := a.rt.Client.Offsets(ctx, a.Ref(), a.uploadNode(), paths)
		if err == nil {
			err = a.setUploadNode(there.Node)
		}
		if err != nil {
			return nil, false, err
		}
		sealed = sealed || there.Sealed
		for i := range some {
			same, err := a.isUploaded(ctx, outputs[start+i].localPath(), &some[i], there)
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
func (a *Attempt) isUploaded(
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
	f.SHA256, err = hashFile(ctx, a.Dir, filepath.Join(a.work(), local))
	return f.SHA256 == hash, err
}

func hashFile(ctx context.Context, dir jobdir.Dir, path string) (string, error) {
	f, _, err := dir.Open(path)
	if err != nil {
		return "", fmt.Errorf("hash an output: %w", err)
	}
	defer f.Close()
	sum := sha256.New()
	buf := make([]byte, 1<<20)
	for ctx.Err() == nil {
		n, err := f.Read(buf)
		sum.Write(buf[:n])
		if err == io.EOF {
			return hex.EncodeToString(sum.Sum(nil)), nil
		}
		if err != nil {
			return "", fmt.Errorf("hash an output: %w", err)
		}
	}
	return "", context.Cause(ctx)
}

// pushFiles sends some of the outputs over SFTP.
func (a *Attempt) pushFiles(ctx context.Context, outputs []sentFile, which []int) ([]staging.ManifestFile, error) {
	up := staging.Upload{Job: a.Lease.Job, Epoch: a.Lease.Epoch, Node: a.uploadNode(), Avoid: a.awayNode}
	a.awayNode = "" // only once: the site may reach no other node
	var total, left int64
	for _, o := range outputs {
		total += o.Size
	}
	for _, i := range which {
		o := outputs[i]
		left += o.Size
		up.Files = append(up.Files, staging.File{
			Folder: string(a.Dir), Local: filepath.Join(a.work(), o.localPath()), Remote: o.Path, Size: o.Size,
		})
	}
	verb := "sent"
	if outputs[0].Output == definition.CheckpointOutput {
		verb = "checkpoint: sent"
	}
	ctx, hide := a.rt.Client.ShowTransfer(ctx, a.Ref(), verb, total)
	defer hide()
	up.Progress = transfer.MeterOf(ctx).Add
	up.Progress(total - left)

	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	up.Accepted = a.uploadStall.reset
	defer a.watchStall(ctx, stop)()
	up.Reached = func(node string) {
		if err := a.setUploadNode(node); err != nil {
			stop(err)
		}
	}
	up.Offsets = a.rt.Client.OffsetsForPush(a.Ref(), a.uploadNode, stop)

	pushed, err := a.rt.Pusher.Push(ctx, up)
	switch {
	case errors.Is(err, staging.ErrChanged) && a.sharesCopy():
		a.foundOutputs = nil // the step is repeated without that file
	case errors.Is(err, staging.ErrChanged):
		return nil, job.Failf(definition.ClassDefinition, "an output changed after the code had ended: %v", err)
	case err != nil && ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case errors.Is(err, staging.ErrNoLease):
		return nil, a.checkStale(ctx, err)
	}
	return pushed, err
}

// checkStale distinguishes a stale attempt from a server that does not have the lease yet. It returns the error of a
// stale one.
func (a *Attempt) checkStale(ctx context.Context, err error) error {
	if _, stale := a.rt.Client.Offsets(ctx, a.Ref(), "", nil); stale != nil {
		return stale
	}
	return err
}

// seal has all files sealed together, and adds their proofs to the manifest. It returns those that must be sent again.
func (a *Attempt) seal(ctx context.Context, manifest []siteapi.ManifestFile) ([]siteapi.BadFile, error) {
	files := make([]siteapi.File, len(manifest))
	for i, m := range manifest {
		files[i] = siteapi.File{Path: m.Path, SHA256: m.SHA256, Size: m.Size}
	}
	answer, err := a.rt.Client.Seal(ctx, a.Ref(), a.uploadNode(), files)
	for i := range min(len(manifest), len(answer.Proofs)) {
		manifest[i].Proof = answer.Proofs[i]
	}
	return answer.Bad, err
}
