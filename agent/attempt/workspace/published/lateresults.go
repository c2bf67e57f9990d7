package published

import (
	"path/filepath"
	"regexp"
	"slices"
	"strconv"

	"consort/agent/attempt/workspace"
	"consort/shared/definition"
)

// lackingResult is what the runner of an imported code prints when its script has ended. The runner is a file of
// published definitions, so it cannot be taught another way to say it.
var lackingResult = regexp.MustCompile(`(?m)The result (\w+) lacks (.+), which is not in the folder of the job\.$`)

// maxLackingResults is how many bytes at the end of the standard error are searched for lackingResult.
const maxLackingResults = 256 << 10

// noteLackingResults names the files that an imported code has left out, because their names have variables and lead
// out of the working directory.
func noteLackingResults(e *workspace.Ended, d *definition.Definition, values definition.Values) {
	if d.Opus == nil {
		return
	}
	printed := map[string][]string{}
	for _, m := range lackingResult.FindAllStringSubmatch(string(e.Dir.ReadEnd(e.Dir.ErrorLog(), 0, maxLackingResults)), -1) {
		printed[m[1]] = append(printed[m[1]], m[2])
	}

	var lacking []string
	for i := range d.Outputs {
		o := &d.Outputs[i]
		files := printed[o.Name]
		if files == nil { // the script may have sent its standard error elsewhere
			files = slices.DeleteFunc(d.LateFiles(o, values), filepath.IsLocal)
		}
		for _, file := range files {
			lacking = append(lacking, strconv.Quote(filepath.Base(file))+" of result "+o.Name)
		}
	}
	e.Notes.List("not delivered, because the path is outside the working directory", lacking, "")
}
