package cli

import (
	"strconv"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"consort/shared/userapi"
)

// limitTexts returns two columns of a table: the limits of jobs and of bytes.
func limitTexts(jobs, bytes int64) (string, string) {
	return userapi.LimitText(jobs, wholeText), userapi.LimitText(bytes, bytesText)
}

func wholeText(n int64) string { return strconv.FormatInt(n, 10) }

// limitFlags are the flags for the quotas of a user or a group.
type limitFlags struct {
	jobs, size, duration limitFlag[int64]
	coreHours            limitFlag[float64]
}

func (l *limitFlags) add(flags *pflag.FlagSet) {
	l.jobs.parse, l.size.parse = userapi.ParseMaxJobs, userapi.ParseMaxBytes
	l.duration.parse, l.coreHours.parse = userapi.ParseMaxRunLimit, userapi.ParseMaxCoreHours
	flags.Var(&l.jobs, "max-jobs",
		"maximum `number` of waiting and running jobs; \"none\" means unlimited; 0 removes this setting, and a user "+
			"then gets the highest limit among their groups")
	flags.Var(&l.size, "max-size", "maximum total `size` of input and result files, such as 500GB; \"none\" means "+
		"unlimited; 0 removes this setting, as for --max-jobs")
	flags.Var(&l.duration, "max-duration", "longest `time` limit of a job, such as 10m or 3h; \"none\" and 0 as for "+
		"--max-jobs")
	flags.Var(&l.coreHours, "max-core-hours", "maximum `number` of core hours in a calendar month in UTC; \"none\" "+
		"and 0 as for --max-jobs")
}

// given returns the limits whose flags were given, nil for the others.
func (l *limitFlags) given(cmd *cobra.Command) (jobs, bytes *int64) {
	return ifGiven(cmd, "max-jobs", l.jobs.value), ifGiven(cmd, "max-size", l.size.value)
}

// givenTimes is given for the limits of time.
func (l *limitFlags) givenTimes(cmd *cobra.Command) (runSeconds *int64, coreHours *float64) {
	return ifGiven(cmd, "max-duration", l.duration.value), ifGiven(cmd, "max-core-hours", l.coreHours.value)
}

// sayTimeLimits prints the limits of time that an account has.
func (a *App) sayTimeLimits(account *userapi.Account) {
	if seconds := account.MaxRunLimitSeconds; seconds > 0 {
		a.notify("Longest time limit of a job: %s", secondsText(float64(seconds)))
	}
	if account.Month != nil {
		a.notify("Core hours: %s", account.Month.Text)
	}
}

// ifGiven returns the value of a flag for a request, or nil if the user has not given the flag.
func ifGiven[T any](cmd *cobra.Command, flag string, value T) *T {
	if !cmd.Flags().Changed(flag) {
		return nil
	}
	return &value
}

// limitFlag is a limit, or "none".
type limitFlag[T any] struct {
	value T
	text  string
	parse func(text string) (T, error)
}

func (l *limitFlag[T]) String() string { return l.text }
func (l *limitFlag[T]) Type() string   { return "limit" }

func (l *limitFlag[T]) Set(text string) (err error) {
	l.text = text
	l.value, err = l.parse(text)
	return err
}
