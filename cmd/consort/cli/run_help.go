package cli

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// optionGroup is a section of a command's help.
type optionGroup struct {
	title string
	names string // of its flags, in the order of the help
}

// runOptions are the sections of "consort run --help". TestRunOptionsAreGrouped fails for a flag without a section.
var runOptions = []optionGroup{
	{"Common options", "cores memory duration site dir detach attach dry-run yes help"},
	{"Files to upload and download", "with without with-ignored without-ignored no-ignored only-named fetch resend"},
	{"Dependencies and environment", "packages update-packages image software env secret"},
	{"Parameter scans (sweeps)", "name each rows column parallel max-failures replace only-failed again"},
	{"More resources", "gpus nodes tasks scratch more-memory param"},
	{"Long jobs", "checkpoint max-parts"},
	{"Your personal site", "module conda partition account qos constraint chdir array sbatch"},
	{"Scheduling", "after priority avoid-site"},
	{"Managing the job", "label run-id notify destruction reuse key allow-retracted abort-on-exit"},
}

// helpWidth is the column at which the descriptions of grouped options wrap.
const helpWidth = 120

// groupOptions makes the help of a command list its flags in sections.
func groupOptions(cmd *cobra.Command, groups []optionGroup) {
	cmd.SetUsageFunc(func(cmd *cobra.Command) error {
		var text strings.Builder
		fmt.Fprintf(&text, "Usage:\n  %s\n\nExamples:\n%s\n", cmd.UseLine(), cmd.Example)
		for _, group := range groups {
			fmt.Fprintf(&text, "\n%s:\n%s", group.title, group.flagsOf(cmd).FlagUsagesWrapped(helpWidth))
		}
		fmt.Fprintf(&text, "\nGlobal options:\n%s", cmd.InheritedFlags().FlagUsagesWrapped(helpWidth))

		_, err := fmt.Fprint(cmd.OutOrStderr(), text.String())
		return err
	})
}

func (g optionGroup) flagsOf(cmd *cobra.Command) *pflag.FlagSet {
	flags := pflag.NewFlagSet(g.title, pflag.ContinueOnError)
	flags.SortFlags = false
	for name := range strings.FieldsSeq(g.names) {
		if flag := cmd.Flags().Lookup(name); flag != nil {
			flags.AddFlag(flag)
		}
	}
	return flags
}
