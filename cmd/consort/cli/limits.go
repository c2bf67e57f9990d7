package cli

import (
	"strconv"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"consort/shared/userapi"
)

// limitTexts returns two columns of a table: the limits of jobs and of bytes.
func limitTexts(jobs, bytes int64) (string, string) {
	text := func(limit int64, format func(int64) string) string {
		switch limit {
		case 0:
			return ""
		case userapi.NoLimit:
			return noLimit
		}
		return format(limit)
	}
	return text(jobs, func(n int64) string { return strconv.FormatInt(n, 10) }), text(bytes, bytesText)
}

// noLimit is the value of a flag or column for userapi.NoLimit.
const noLimit = userapi.NoLimitText

// limitFlags are the flags --max-jobs and --max-size.
type limitFlags struct{ jobs, size limitFlag }

func (l *limitFlags) add(flags *pflag.FlagSet) {
	l.jobs.parse, l.size.parse = userapi.ParseMaxJobs, userapi.ParseMaxBytes
	flags.Var(&l.jobs, "max-jobs",
		"maximum `number` of waiting and running jobs; \"none\" means unlimited; 0 removes this setting, and a user "+
			"then gets the highest limit among their groups")
	flags.Var(&l.size, "max-size", "maximum total `size` of input and result files, such as 500GB; \"none\" means "+
		"unlimited; 0 removes this setting, as for --max-jobs")
}

// given returns the limits whose flags were given, nil for the others.
func (l *limitFlags) given(cmd *cobra.Command) (jobs, bytes *int64) {
	return ifGiven(cmd, "max-jobs", l.jobs.value), ifGiven(cmd, "max-size", l.size.value)
}

// ifGiven returns the value of a flag for a request, or nil if the user has not given the flag.
func ifGiven[T any](cmd *cobra.Command, flag string, value T) *T {
	if !cmd.Flags().Changed(flag) {
		return nil
	}
	return &value
}

// limitFlag is a limit, or "none".
type limitFlag struct {
	value int64
	text  string
	parse func(text string) (int64, error)
}

func (l *limitFlag) String() string { return l.text }
func (l *limitFlag) Type() string   { return "limit" }

func (l *limitFlag) Set(text string) (err error) {
	l.text = text
	l.value, err = l.parse(text)
	return err
}
