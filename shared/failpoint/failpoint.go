// Package failpoint lets tests kill the process at certain places in the code, to check that no data is lost, and
// shorten waiting times. The environment variables CONSORT_FAILPOINT and CONSORT_SPEED control it, but only in a program
// that was linked with "-X consort/shared/failpoint.enabled=true". In normal builds it does nothing.
package failpoint

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

// enabled is set by the linker. With a build tag, Go would compile most packages a second time for the tests.
var enabled string

func setting(name string) string {
	if enabled != "true" {
		return ""
	}
	return os.Getenv(name)
}

// CONSORT_FAILPOINT is "name" or "name:n". The process dies at the nth call of Here with that name.
var armed, after = parse(setting("CONSORT_FAILPOINT"))

var passed atomic.Int64

func parse(s string) (string, int64) {
	name, n, ok := strings.Cut(s, ":")
	if !ok {
		return name, 1
	}
	count, err := strconv.ParseInt(n, 10, 64)
	if err != nil || count < 1 {
		panic(fmt.Sprintf("CONSORT_FAILPOINT=%q: must be name or name:count", s))
	}
	return name, count
}

// Here kills the process if CONSORT_FAILPOINT selects this place. Like a power cut, SIGKILL gives it no time to clean
// up.
func Here(name string) {
	if name != armed || passed.Add(1) != after {
		return
	}
	fmt.Fprintf(os.Stderr, "failpoint %s: killing the process\n", name)
	if self, err := os.FindProcess(os.Getpid()); err == nil {
		_ = self.Kill()
	}
	select {} // until the signal arrives
}

// speed is CONSORT_SPEED, a whole number.
var speed = parseSpeed(setting("CONSORT_SPEED"))

func parseSpeed(s string) time.Duration {
	if s == "" {
		return 1
	}
	n, err := strconv.Atoi(s)
	if err != nil || n < 1 {
		panic(fmt.Sprintf("CONSORT_SPEED=%q: must be a whole number from 1", s))
	}
	return time.Duration(n)
}

// Shorten returns a waiting time divided by CONSORT_SPEED.
func Shorten(d time.Duration) time.Duration { return d / speed }
