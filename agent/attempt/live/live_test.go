package live

import (
	"strings"
	"syscall"
	"testing"

	"consort/agent/attempt/job/jobtest"
	"consort/agent/attempt/jobdir"
	"consort/agent/attempt/steps"
	"consort/shared/siteapi"
)

func newView(t *testing.T) *View { return New(steps.New(jobtest.New(t), nil, nil), nil) }

func TestReadChunk(t *testing.T) {
	a := newView(t)
	if chunk, at, err := a.readChunk(jobdir.Stdout, -1); len(chunk) != 0 || at != 0 || err != nil {
		t.Errorf("no file: %q %d %v", chunk, at, err)
	}
	jobtest.Write(t, a.Dir.MetaFile(jobdir.Stdout), strings.Repeat("x", liveHistory+10))
	chunk, at, err := a.readChunk(jobdir.Stdout, -1)
	if len(chunk) != siteapi.MaxLiveChunk || at != 10 || err != nil {
		t.Errorf("first look: %d bytes at %d, %v", len(chunk), at, err)
	}
	if chunk, at, err = a.readChunk(jobdir.Stdout, liveHistory); len(chunk) != 10 || at != liveHistory || err != nil {
		t.Errorf("next: %d bytes at %d, %v", len(chunk), at, err)
	}
	if chunk, at, err = a.readChunk(jobdir.Stdout, 1<<40); at != 10 || err != nil {
		t.Errorf("beyond the end: %d bytes at %d, %v", len(chunk), at, err)
	}
}

func TestPipeIsNoLog(t *testing.T) {
	v := newView(t)
	if err := syscall.Mkfifo(v.Dir.MetaFile(jobdir.Stdout), 0o600); err != nil {
		t.Fatal(err)
	}
	if chunk, _, err := v.readChunk(jobdir.Stdout, 0); err != nil || len(chunk) != 0 {
		t.Errorf("got %q, %v; want an empty log", chunk, err)
	}
}
