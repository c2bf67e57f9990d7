package upload

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"

	"consort/agent/attempt/jobdir"
	"consort/agent/jobfile"
	"consort/shared/siteapi"
)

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
