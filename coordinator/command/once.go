package command

import (
	"context"
	"crypto/rand"
	"sync"
)

// Once lets a request that may be repeated change the state only once, whatever commands it proposes and on whichever
// node it arrives. Its first command that succeeds carries the key into the log.
type Once struct {
	key  string
	hash []byte // differs for each Once, so that the log refuses a repetition instead of answering it

	mu      sync.Mutex
	outcome Outcome
}

// Outcome is what the commands of a request have done.
type Outcome int

// The outcomes.
const (
	NothingDone Outcome = iota
	Done                // at least one command was applied
	Repeated            // another request had the same key
)

type onceKey struct{}

// WithOnce returns a context whose commands belong to the request with a key.
func WithOnce(ctx context.Context, key string) (context.Context, *Once) {
	o := &Once{key: key, hash: []byte(rand.Text())}
	return context.WithValue(ctx, onceKey{}, o), o
}

// WithoutOnce returns a context for commands that only prepare the request's change, and are safe to repeat.
func WithoutOnce(ctx context.Context) context.Context {
	return context.WithValue(ctx, onceKey{}, (*Once)(nil))
}

// Outcome returns what has happened so far.
func (o *Once) Outcome() Outcome {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.outcome
}

// ProposeOnce calls propose, which appends c to the log. Before that, it gives c the key of the context's Once.
func ProposeOnce(ctx context.Context, c *Command, propose func() (*Result, error)) (*Result, error) {
	o, _ := ctx.Value(onceKey{}).(*Once)
	if o == nil {
		return propose()
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.outcome == Repeated {
		return &Result{Code: Result_KEY_CONFLICT}, nil
	}
	hasKey := o.outcome == NothingDone && c.RequestKey == ""
	if hasKey {
		c.RequestKey, c.RequestHash = o.key, o.hash
	}

	result, err := propose()
	switch {
	case err != nil: // if the command is applied all the same, a later one with the key gets its result
	case hasKey && result.Code == Result_KEY_CONFLICT:
		o.outcome = Repeated
	case result.Code == Result_OK:
		o.outcome = Done
	}
	return result, err
}
