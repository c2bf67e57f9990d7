package retry

import "context"

// Observer is told about the errors of one loop of retries, and gets nil when the loop has made progress or ended.
// It can be called concurrently.
type Observer func(err error)

type observerKey struct{}

// WithObservers returns a context in which each loop of retries gets an observer from newObserver. So the owner of some
// work learns what it waits for, also from calls that return only after success.
func WithObservers(ctx context.Context, newObserver func() Observer) context.Context {
	return context.WithValue(ctx, observerKey{}, newObserver)
}

// Observe returns the observer for a new loop of retries. The loop must call it with nil at its end.
func Observe(ctx context.Context) Observer {
	if newObserver, ok := ctx.Value(observerKey{}).(func() Observer); ok {
		return newObserver()
	}
	return func(error) {}
}

// Expected is a reason to wait that is no fault. An observer shows it without delay.
type Expected string

func (e Expected) Error() string { return string(e) }
