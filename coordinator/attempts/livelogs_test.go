package attempts

import (
	"bytes"
	"testing"
	"time"

	"consort/coordinator/watch"
	"consort/shared/siteapi"
)

func TestIdleStreamsAreDropped(t *testing.T) {
	now := time.Unix(1_700_000_000, 0)
	l := NewLiveLogs(watch.New(), func() time.Time { return now })
	lost := siteapi.AttemptRef{Job: "j1", Epoch: 1}
	l.add(stream{lost, "stdout"}, "meudon", 0, []byte("lost"))
	now = now.Add(idleAfter / 2)
	l.add(stream{siteapi.AttemptRef{Job: "j2", Epoch: 1}, "stdout"}, "meudon", 0, []byte("x"))
	if data := l.read(LiveRead{Attempt: lost, Name: "stdout"}).Data; string(data) != "lost" {
		t.Errorf("kept %q while it can still be read", data)
	}
	now = now.Add(idleAfter/2 + time.Second)
	l.add(stream{siteapi.AttemptRef{Job: "j3", Epoch: 1}, "stdout"}, "meudon", 0, []byte("x"))
	if data := l.read(LiveRead{Attempt: lost, Name: "stdout"}).Data; data != nil {
		t.Errorf("still keeps %q", data)
	}
	if len(l.tails) != 2 {
		t.Errorf("%d streams are kept, want 2", len(l.tails))
	}
}

func TestLiveLogsAreBounded(t *testing.T) {
	l := NewLiveLogs(watch.New(), time.Now)
	attempt := siteapi.AttemptRef{Job: "j1", Epoch: 1}
	chunk := bytes.Repeat([]byte("0123456789abcdef"), 16<<10)
	for i := range int64(8) {
		if answer := l.add(stream{attempt, "stdout"}, "meudon", i*int64(len(chunk)), chunk); answer.Next != (i+1)*int64(
			len(chunk),
		) {
			t.Fatalf("chunk %d: next is %d", i, answer.Next)
		}
	}
	tail := l.read(LiveRead{Attempt: attempt, Name: "stdout"})
	data, from, first := tail.Data[:10], tail.From, tail.First
	if want := int64(8*len(chunk) - maxLive); from != want || first != want || string(data) != "0123456789" {
		t.Errorf("from %d, first %d, %q", from, first, data)
	}
}

// TestLinesAreCounted checks the number of the first line that is kept.
func TestLinesAreCounted(t *testing.T) {
	l := NewLiveLogs(watch.New(), time.Now)
	attempt := siteapi.AttemptRef{Job: "j1", Epoch: 1}
	lines := bytes.Repeat([]byte("0123456\n"), maxLive/8)
	l.add(stream{attempt, "stdout"}, "meudon", 0, lines)
	l.add(stream{attempt, "stdout"}, "meudon", maxLive, []byte("a\nb\n"))
	l.add(stream{attempt, "stdout"}, "meudon", maxLive+4, []byte("0123456\nlast"))
	if tail := l.read(LiveRead{Attempt: attempt, Name: "stdout"}); tail.Lines != 2 || tail.Start != 0 || len(tail.Data) != maxLive {
		t.Errorf("%d lines before the %d bytes that are kept, counted from %d", tail.Lines, len(tail.Data), tail.Start)
	}

	l.add(stream{attempt, "stdout"}, "meudon", 5*maxLive, []byte("after a gap"))
	if tail := l.read(LiveRead{Attempt: attempt, Name: "stdout"}); tail.Lines != 0 || tail.Start != 5*maxLive || string(tail.Data) != "after a gap" {
		t.Errorf("after a gap: %d lines, start %d, %q", tail.Lines, tail.Start, tail.Data)
	}
}
