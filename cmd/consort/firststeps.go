//go:build linux

package main

import (
	"fmt"
	"os"
	"os/exec"

	"consort/examples"
	"consort/shared/shellword"
)

// firstSteps returns what to try first: commands that work in any folder, also without the repository. program is how
// a shell starts consort. The text does not contain the token, because output often ends up in logs.
func firstSteps(program, base string, token bool) string {
	login, export, header := "", "", ""
	if token {
		login = " Log in with the token that you gave with --token-file or --token."
		export = "  export CONSORT_TOKEN=...    # the same token\n"
		header = ` -H "Authorization: Bearer $CONSORT_TOKEN"`
	}
	return fmt.Sprintf(`Open %[2]s in your browser.%[3]s

Or find the sunspot cycle from another terminal. "examples" writes the example codes and their data to ./examples:
%[4]s  %[1]s examples
  %[1]s --server %[2]s job submit periodogram -f series=@%[6]s --wait -d sunspots
  cat sunspots/summary.txt

The same job with curl:
  curl -sS -D- -o/dev/null%[5]s -F series=@%[6]s -F PHASE=RUN %[2]s/rest/periodogram

Ctrl-C stops the server. Running jobs continue.
`, program, base, login, export, header, "examples/"+examples.Sunspots)
}

// ownCommand returns the word that starts this program in a shell: its name if PATH leads to it, otherwise its path.
func ownCommand() string {
	const name = "consort"
	self, err := os.Executable()
	if err != nil {
		return name
	}
	if found, err := exec.LookPath(name); err == nil && isSameFile(found, self) {
		return name
	}
	return shellword.Quote(self)
}

func isSameFile(a, b string) bool {
	first, errFirst := os.Stat(a)
	second, errSecond := os.Stat(b)
	return errFirst == nil && errSecond == nil && os.SameFile(first, second)
}
