// Package wake lets one goroutine tell another that it should look again, through a channel with room for one value.
package wake

import "context"

// Up makes the reader of a channel work now, or once more if it works already. It never blocks.
func Up(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Await waits for a value, or until the channel is closed. If ctx ends first, it returns the cause.
func Await(ctx context.Context, c <-chan struct{}) error {
	select {
	case <-c:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
