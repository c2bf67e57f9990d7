// Command testrun runs a test command so that nothing of it remains, also after Ctrl-C or a crash: no process, mount,
// network namespace or temporary file. The Makefile starts all tests through it.
//
//	testrun COMMAND [ARGUMENT...]
package main

import (
	"flag"
	"fmt"
	"os"
)

func main() {
	flag.Parse()
	if flag.NArg() == 0 {
		fmt.Fprintln(os.Stderr, "usage: testrun COMMAND [ARGUMENT...]")
		os.Exit(2)
	}

	status, err := runContained(flag.Args())
	if err != nil {
		fmt.Fprintln(os.Stderr, "testrun:", err)
		status = max(status, 1)
	}
	os.Exit(status)
}
