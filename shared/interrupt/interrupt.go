// Package interrupt stops a program on SIGINT and SIGTERM, and keeps a service running after SIGHUP.
package interrupt

import (
	"context"
	"os"
	"os/signal"
	"syscall"
	"time"
)

// repeatDelay is the time in which further signals are ignored. After Ctrl-C, the whole process group gets a signal,
// and make and process managers often send it a second time.
const repeatDelay = time.Second

// Context returns a context that ends with the first SIGINT or SIGTERM, so that the program can stop in an orderly way.
// After repeatDelay, a second signal kills the program. Only main should call it, and only once.
func Context() context.Context {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, func() { time.AfterFunc(repeatDelay, stop) })
	return ctx
}
