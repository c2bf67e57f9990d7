package interrupt

import (
	"log/slog"
	"os"
	"os/signal"
	"syscall"
)

// SurviveHangup keeps a service running after SIGHUP, until stop is called. Operators send that signal out of habit,
// after they have renewed a certificate or rotated a log. The signal is caught, because jobs would inherit that it is
// ignored.
func SurviveHangup(logger *slog.Logger) (stop func()) {
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)

	// The same hangup can end the program that reads the log.
	brokenPipes := make(chan os.Signal, 1)
	signal.Notify(brokenPipes, syscall.SIGPIPE)

	done := make(chan struct{})
	go func() {
		defer close(done)
		for range hangups {
			logger.Warn("SIGHUP has no effect; to apply a changed configuration, restart the program")
		}
	}()

	return func() {
		signal.Stop(brokenPipes)
		signal.Stop(hangups)
		close(hangups)
		<-done
	}
}
