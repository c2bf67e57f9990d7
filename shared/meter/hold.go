package meter

import (
	"bytes"
	"cmp"
	"context"
)

// Hold is the memory of one step of a request, such as the reading of a file. It is released at once, and its waits
// end with the context of the step. It is not safe for concurrent use. A nil Hold accepts everything.
type Hold struct {
	ctx   context.Context
	meter *Meter
	bytes int
	err   error
}

// NewHold returns an empty Hold of the request of ctx.
func NewHold(ctx context.Context) *Hold { return &Hold{ctx: ctx, meter: From(ctx)} }

// Add is Meter.Take.
func (h *Hold) Add(bytes int) error {
	if err := h.Err(); err != nil || h == nil {
		return err
	}
	if m := h.meter; m != nil {
		var w *waiter
		if w, h.err = m.queue.ask(m, bytes, waitForTurn); w != nil {
			stop := context.AfterFunc(h.ctx, func() { m.queue.giveUp(w, h.ctx.Err()) })
			h.err = m.wait(w)
			stop()
		}
	}
	if h.err == nil {
		h.bytes += bytes
	}
	return h.err
}

// AddAtMost is Add for work that must not be refused because of an estimate. It takes at most what the request has left.
func (h *Hold) AddAtMost(bytes int) error { return h.Add(min(bytes, h.meter.Left())) }

// Peak returns a function for memory that is used again, as for one row after another. It gets how many bytes are
// needed now, and adds what exceeds the most so far.
func (h *Hold) Peak() func(bytes int) error {
	most := 0
	return func(bytes int) error {
		if bytes <= most {
			return h.Err()
		}
		more := bytes - most
		most = bytes
		return h.Add(more)
	}
}

// Err returns why the step must stop: the error of an Add, of the context, or of Meter.Err. That separates these
// from the errors of its input.
func (h *Hold) Err() error {
	if h == nil {
		return nil
	}
	if h.err == nil {
		h.err = cmp.Or(h.ctx.Err(), h.meter.Err())
	}
	return h.err
}

// Bytes returns what was added since the last Release.
func (h *Hold) Bytes() int { return h.bytes }

// Release ends what was added.
func (h *Hold) Release() {
	h.meter.Release(h.bytes)
	h.bytes = 0
}

// YAMLMemory returns at least the bytes that the tree of a text in YAML needs. The library cannot count while it reads.
func YAMLMemory(text []byte) int {
	const node = 180
	size := 4*len(text) + 32*bytes.Count(text, []byte("\n"))
	for _, c := range text {
		switch c {
		case ',', ':', '?', '{': // a key and its value
			size += 2 * node
		case '-', '[':
			size += node
		}
	}
	return size
}
