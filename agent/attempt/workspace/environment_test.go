package workspace

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"consort/agent/attempt/job/jobtest"
	"consort/agent/batch"
	"consort/shared/definition"
)

func TestVariablesAreDocumented(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/definition-toml.md")
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(page), "| variable | default |\n| --- | --- |\n")
	table, _, _ = strings.Cut(table, "| `SLURM_*`")
	differences, err := os.ReadFile("../../../docs/reference/definition-format-1.md")
	if err != nil {
		t.Fatal(err)
	}

	a := OnDisk{Job: jobtest.New(t)}
	first := a.defaultVariables(&definition.Definition{Format: 1}, "/cache", true)
	newest := a.defaultVariables(&definition.Definition{Format: definition.Format}, "/cache", true)
	var documented []string
	for row := range strings.Lines(table) {
		names, text, _ := strings.Cut(row, " | ")
		for _, name := range regexp.MustCompile(`[A-Z_]+`).FindAllString(names, -1) {
			documented = append(documented, name)
			if value := regexp.MustCompile("^`(.*?)`").FindStringSubmatch(text); value != nil && value[1] != newest[name] {
				t.Errorf("%s is %q, and the manual says %q", name, newest[name], value[1])
			}
			if isNew := first[name] != newest[name]; isNew != strings.Contains(string(differences), "`"+name+"`") {
				t.Errorf("%s is %q in format 1, and now %q; definition-format-1.md must name exactly the variables that differ",
					name, first[name], newest[name])
			}
		}
	}

	want := append(slices.Collect(maps.Keys(newest)), batch.JobVariable, batch.EpochVariable, "CONSORT_MARK",
		"CONSORT_TASK_MARK", "CONSORT_PART_END", definition.HashSeedVariable)
	if diff := cmp.Diff(slices.Sorted(slices.Values(want)), slices.Sorted(slices.Values(documented))); diff != "" {
		t.Errorf("variables of the code (-) and of the manual (+):\n%s", diff)
	}
}
