// Command testrun runs a test command so that nothing of it remains, also after Ctrl-C or a crash: no process, mount,
// network namespace or temporary file. The Makefile starts all tests through it.
//
//	testrun [-skipped REPORT] COMMAND [ARGUMENT...]
//
// With -skipped, it ends with the tests that were left to "make test-all". REPORT is the output of "go test -json",
// which the command must write.
package main

import (
	"flag"
	"fmt"
	"os"
)

func main() {
	report := flag.String("skipped", "", "summarize the skipped tests in this `file` of go test -json")
	flag.Parse()
	if flag.NArg() == 0 {
		fmt.Fprintln(os.Stderr, "usage: testrun [-skipped REPORT] COMMAND [ARGUMENT...]")
		os.Exit(2)
	}

	status, err := runContained(flag.Args())
	if err == nil && status == 0 && *report != "" {
		err = printSkipped(os.Stdout, *report)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "testrun:", err)
		status = max(status, 1)
	}
	os.Exit(status)
}
