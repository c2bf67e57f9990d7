package upload

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"strings"

	"golang.org/x/sync/errgroup"

	"consort/agent/attempt/job"
	"consort/agent/attempt/jobdir"
	"consort/agent/client"
	"consort/agent/jobfile"
	"consort/shared/ids"
	"consort/shared/siteapi"
)

// shortLog is the size in bytes of a log that is sent after the whole one was refused as too large. It is below the
// default limit of common proxies.
const shortLog = 512 << 10

// logFile is a file of the attempt that the coordinators store as a log.
type logFile struct {
	name, path string
	// part returns what is sent of a file with full bytes.
	part func(f io.ReaderAt, full int64) (logPart, error)
}

// logFiles returns the files that are stored of every attempt: standard output, standard error, and the provenance
// document of the code.
func (u *Uploader) logFiles(work string) []logFile {
	return []logFile{
		{jobdir.Stdout, u.Dir.MetaFile(jobdir.Stdout), partOfLog},
		{jobdir.Stderr, u.Dir.MetaFile(jobdir.Stderr), partOfLog},
		{siteapi.LogProvenance, filepath.Join(work, siteapi.ProvenanceFile), partOfProvenance},
	}
}

// Logs sends the log files. It leaves out missing and irregular ones. For an irregular provenance document it
// sends an empty file, which shows that there was one.
func (u *Uploader) Logs(ctx context.Context, work string) ([]siteapi.Log, error) {
	files := u.logFiles(work)
	stored := make([]*siteapi.Log, len(files))
	proofs := u.Lease.EmptyLogs
	if u.logsStored { // the coordinators may have lost the empty file
		proofs = nil
	}
	u.logsStored = true
	g, gctx := errgroup.WithContext(ctx)
	for i, file := range files {
		g.Go(func() (err error) {
			stored[i], err = u.storeLog(gctx, file, proofs[file.name])
			return err
		})
	}
	if err := g.Wait(); err != nil {
		return nil, err
	}
	var logs []siteapi.Log
	for _, l := range stored {
		if l != nil {
			logs = append(logs, *l)
		}
	}
	return logs, nil
}

// storeLog sends one log. An empty one is not sent if there is a proof for that.
func (u *Uploader) storeLog(ctx context.Context, k logFile, proofOfEmpty string) (*siteapi.Log, error) {
	f, full, err := u.Dir.Open(k.path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}

	var part logPart
	switch {
	case errors.Is(err, jobfile.ErrIrregular):
		u.Logger.Warn("cannot store a file that the code wrote", "file", k.name, "error", err)
		if k.name != siteapi.LogProvenance {
			return nil, nil
		}
		full = 0
	case err != nil:
		return nil, fmt.Errorf("open %s: %w", k.name, err)
	default:
		part, err = k.part(f, full)
		f.Close()
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", k.name, err)
		}
	}

	if full == 0 && proofOfEmpty != "" {
		return &siteapi.Log{Name: k.name, SHA256: ids.EmptySHA256, Proof: proofOfEmpty}, nil
	}

	size := part.size()
	if part.line != "" {
		u.Notes.Add("%s to %d MiB, so %d bytes were removed from its middle",
			siteapi.CutNoteStart(k.name, full), siteapi.MaxLog>>20, full-part.head-part.tail)
	}
	if size < full {
		u.Logger.Warn("a file that the code wrote is too large; only part of it is stored", "file", k.name, "bytes", full, "kept", size)
	}

	answer, err := u.Client.PutLog(ctx, u.Ref(), k.name, size, full, func() (io.ReadCloser, error) {
		return openPart(u.Dir, k.path, full, part)
	})

	if job.IsRefusal(err) {
		return u.handleRefusedLog(ctx, k, size, full, err)
	}

	if err != nil {
		return nil, err
	}
	return &siteapi.Log{Name: k.name, SHA256: answer.SHA256, Size: answer.Size, FullSize: full, Proof: answer.Proof}, nil
}

// handleRefusedLog handles a log of size bytes that was refused for good: the results are more important. If it is too
// large, its end is stored. It returns nil if nothing is stored.
func (u *Uploader) handleRefusedLog(
	ctx context.Context, k logFile, size, full int64, refusal error,
) (*siteapi.Log, error) {
	err := refusal
	if client.IsTooLarge(refusal) && k.name != siteapi.LogProvenance && size > shortLog {
		var stored siteapi.StoredLog
		if stored, err = u.storeEndOfLog(ctx, k, full); err == nil {
			u.Notes.Add("only the last %d KiB of %s are stored: %v", shortLog>>10, k.name, refusal)
			return &siteapi.Log{
				Name: k.name, SHA256: stored.SHA256, Size: stored.Size, FullSize: full, Proof: stored.Proof,
			}, nil
		}
	}
	if !job.IsRefusal(err) {
		return nil, err
	}
	u.Notes.Add("%s is not stored: %v", k.name, err)
	return nil, nil
}

func (u *Uploader) storeEndOfLog(ctx context.Context, k logFile, full int64) (siteapi.StoredLog, error) {
	const kept = shortLog - 100 // with the line, it is still shorter than the log
	cut := fmt.Sprintf("[consort: the first %d bytes of this log are left out]\n", full-kept)
	part := logPart{line: cut, tail: kept}
	return u.Client.PutLog(ctx, u.Ref(), k.name, part.size(), full, func() (io.ReadCloser, error) {
		return openPart(u.Dir, k.path, full, part)
	})
}

// logPart is what is stored of a file: its first bytes, a line about a cut, and its last bytes.
type logPart struct {
	head int64
	line string
	tail int64
}

func (p logPart) size() int64 { return p.head + int64(len(p.line)) + p.tail }

// maxCutLine is how many more bytes are left out on each side of a cut, so that no half line remains.
const maxCutLine = 4 << 10

// partOfLog leaves out the middle of a log that is too long.
func partOfLog(f io.ReaderAt, full int64) (logPart, error) {
	if full <= siteapi.MaxLog {
		return logPart{head: full}, nil
	}

	const half = siteapi.MaxLog/2 - siteapi.LogCutSize
	before, after := make([]byte, maxCutLine), make([]byte, maxCutLine)
	_, errBefore := f.ReadAt(before, half-maxCutLine)
	_, errAfter := f.ReadAt(after, full-half)

	p := logPart{head: half, tail: half - int64(bytes.IndexByte(after, '\n')+1)}
	lineEnd := bytes.LastIndexByte(before, '\n')
	if lineEnd >= 0 {
		p.head -= int64(maxCutLine - lineEnd - 1)
	}
	p.line = siteapi.LogCut(full-p.head-p.tail, lineEnd < 0)
	return p, errors.Join(errBefore, errAfter)
}

// partOfProvenance leaves out all of a document that is too long, because a part of it could not be read.
func partOfProvenance(_ io.ReaderAt, full int64) (logPart, error) {
	if full > siteapi.MaxProvenance {
		return logPart{}, nil
	}
	return logPart{head: full}, nil
}

// openPart opens a part of the first full bytes of a file.
func openPart(dir jobdir.Dir, path string, full int64, p logPart) (io.ReadCloser, error) {
	if p.size() == 0 {
		return io.NopCloser(strings.NewReader("")), nil
	}
	f, info, err := jobfile.OpenCached(string(dir), path) // the caller has just asked for its size
	if err != nil {
		return nil, err
	}
	if info.Size() < full {
		f.Close()
		return nil, fmt.Errorf("the log %s has become shorter while the agent was reading it", path)
	}

	head, tail := io.NewSectionReader(f, 0, p.head), io.NewSectionReader(f, full-p.tail, p.tail)
	return struct {
		io.Reader
		io.Closer
	}{io.MultiReader(head, strings.NewReader(p.line), tail), f}, nil
}
