package batch

import (
	_ "embed"
	"fmt"
	"strconv"
	"strings"
)

// reportSeconds is how long a command may take to report a version. Tests shorten it.
var reportSeconds = 10

//go:embed report.sh
var reportText string

// reports returns the part of the wrapper that runs the commands of Reports. It is empty if there are none.
func (p Program) reports(environment string) string {
	if len(p.Reports) == 0 {
		return ""
	}
	var calls strings.Builder
	for i, command := range p.Reports {
		calls.WriteString("report " + strconv.Itoa(i) + quoteAll(command) + " &\n")
	}
	return strings.NewReplacer(
		"@SECONDS@", strconv.Itoa(reportSeconds), "@ENVIRONMENT@", environment, "@CALLS@", calls.String(),
	).Replace(reportText)
}

// ReadReport returns at most 4 KiB of the output of the i-th command of Reports, standard output and error together.
// It returns false if the command failed, took too long or did not run.
func ReadReport(dir string, i int) ([]byte, bool) {
	name := fmt.Sprintf("report-%d", i)
	if !hasFile(dir, name+".ok") {
		return nil, false
	}
	text, _, err := readMarker(dir, name)
	return text, err == nil
}
