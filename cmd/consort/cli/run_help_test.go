package cli

import (
	"io"
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

func TestRunOptionsAreGrouped(t *testing.T) {
	help, _ := home{t.TempDir()}.run(t.Context(), "", io.Discard, "run", "--help")
	_, options, found := strings.Cut(help, "\nCommon options:\n")
	if !found || !strings.HasPrefix(strings.TrimSpace(options), "--cores ") {
		t.Fatalf("got\n%s\nwant the options to begin with the common ones", help)
	}

	listed := map[string]int{}
	for _, group := range runOptions {
		for name := range strings.FieldsSeq(group.names) {
			listed[name]++
			if !strings.Contains(options, " --"+name+" ") {
				t.Errorf("the section %q has --%s, which the help does not show", group.title, name)
			}
		}
	}
	New("1.0.0").newScriptRun().cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if listed[f.Name] != 1 && !f.Hidden {
			t.Errorf("--%s is in %d sections of runOptions, want 1", f.Name, listed[f.Name])
		}
	})
}
