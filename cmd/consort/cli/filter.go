package cli

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"consort/shared/study"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// allOwners is the value of --owner for the jobs of all users.
const allOwners = "*"

// filterHelp ends the help of commands that take ids or filters.
const filterHelp = `

Instead of ids, you can give the filters of "consort job ls", such as --label. The command then lists the matching jobs
first, and acts on exactly those. Filters select only your own jobs, unless you add --owner or --shared.`

// jobFilter are the flags that select jobs.
type jobFilter struct {
	flags         *pflag.FlagSet // only those that select
	query         userapi.JobQuery
	after, before string
	dryRun, yes   bool
}

func (a *App) addFilterFlags(cmd *cobra.Command, f *jobFilter) {
	flags, q := pflag.NewFlagSet("filters", pflag.ContinueOnError), &f.query
	flags.StringVar(&q.Label, "label", "", "only jobs with exactly this `label`; * matches any text")
	flags.StringVar(&q.Search, "search", "",
		"only jobs with these `words` in the label, the definition or an input's file name, or with this id or SHA-256")
	flags.StringArrayVarP(&q.Parameters, "param", "p", nil, "only jobs with this parameter value, `NAME=VALUE`; "+
		"repeatable")
	flags.StringVar(&q.Input, "input", "", "only jobs with an input or input file of this `name`; * matches any text")
	flags.StringArrayVar(&q.Phases, "phase", nil, "only jobs in this `phase`; repeatable")
	flags.StringVar(&q.Definition, "definition", "", "only jobs of this code or script, `NAME[@VERSION]`")
	flags.StringVar(&q.Site, "site", "", "only jobs at the site with this `name`")
	flags.StringVar(&q.Owner, "owner", "", "only jobs of this `user`, or * for all users; unless you are an "+
		"operator, also give --shared")
	flags.BoolVar(&q.Shared, "shared", false, "other users' jobs that are shared with you, instead of your own")
	flags.StringVar(&f.after, "after", "", "only jobs created after this `time`, such as 2026-01-31T12:00Z, or 7d "+
		"for 7 days ago")
	flags.StringVar(&f.before, "before", "", "only jobs created before this `time`")
	f.flags = flags
	cmd.Flags().AddFlagSet(flags)
	must(cmd.RegisterFlagCompletionFunc("definition", a.completeDefinitions()))
}

// acceptFilters lets a command take filters instead of ids.
func (a *App) acceptFilters(cmd *cobra.Command, f *jobFilter) {
	a.addFilterFlags(cmd, f)
	cmd.Long += filterHelp
	cmd.Flags().BoolVar(&f.dryRun, "dry-run", false, "only list the jobs")
}

// acceptConfirmedFilters is acceptFilters for a command that changes jobs.
func (a *App) acceptConfirmedFilters(cmd *cobra.Command, f *jobFilter) {
	a.acceptFilters(cmd, f)
	cmd.Flags().BoolVarP(&f.yes, "yes", "y", false, "do not ask for a confirmation")
}

func (f *jobFilter) isSet() (set bool) {
	f.flags.VisitAll(func(flag *pflag.Flag) { set = set || flag.Changed && flag.Name != "shared" })
	return set || f.query.Shared
}

// idsOrFilters checks the arguments of a command that takes one of both.
func (f *jobFilter) idsOrFilters(cmd *cobra.Command, args []string) error {
	if f.isSet() == (len(args) > 0) {
		return usageError(cmd, "give either job ids, or filters such as --label")
	}
	return nil
}

// parse returns the query. An empty value is an error: an unset variable of a script must not select all jobs.
func (f *jobFilter) parse(cmd *cobra.Command) (q userapi.JobQuery, err error) {
	f.flags.VisitAll(func(flag *pflag.Flag) {
		list, isList := flag.Value.(pflag.SliceValue)
		if flag.Changed && (flag.Value.String() == "" || isList && slices.Contains(list.GetSlice(), "")) {
			err = usageError(cmd, "--%s is empty", flag.Name)
		}
	})
	if err != nil {
		return q, err
	}

	q = f.query
	if q.Owner == allOwners {
		q.Owner = ""
	}
	for i, p := range q.Phases {
		q.Phases[i] = strings.ToUpper(p)
		if _, err := uws.ParsePhase(q.Phases[i]); err != nil {
			return q, usageError(cmd, "--phase: %v", err)
		}
	}
	err = errors.Join(flagTime(cmd, "after", f.after, &q.After), flagTime(cmd, "before", f.before, &q.Before))
	return q, err
}

func flagTime(cmd *cobra.Command, flag, text string, into *time.Time) (err error) {
	if text == "" {
		return nil
	}
	if *into, err = userapi.ParseTimeOrAge(text, time.Now()); err != nil {
		return usageError(cmd, "--%s: %v", flag, err)
	}
	return nil
}

// jobSelection says what a command does with jobs.
type jobSelection struct {
	verb    string // such as "delete" or "wait for"
	confirm bool
	skip    func(userapi.Summary) bool // jobs that a filter does not select; may be nil
	// warn says what else the command does to the user's work, and reports whether there is something. It may be nil.
	warn func([]userapi.Summary) (bool, error)
}

// selectJobs returns the jobs with some ids, or those of the filters, which it shows first. After --dry-run it returns
// none. A wrong id is an error before any job is changed.
func (a *App) selectJobs(
	cmd *cobra.Command, c *userapi.Client, f *jobFilter, ids []string, s jobSelection,
) (jobs []userapi.Summary, err error) {
	if !f.isSet() {
		if jobs, err = a.findJobs(cmd.Context(), c, ids); err != nil {
			return nil, err
		}
	} else if jobs, err = f.find(cmd, c); err != nil {
		return nil, err
	} else if s.skip != nil {
		all := len(jobs)
		if jobs = slices.DeleteFunc(jobs, s.skip); len(jobs) < all {
			a.notify("Left out because of their phase: %d of %d jobs. This command does not apply to jobs in "+
				"those phases.", all-len(jobs), all)
		}
	}

	if f.dryRun {
		a.notify("Without --dry-run, this would %s %s.", s.verb, study.Count(len(jobs), "job"))
		err = a.printJobs(jobs, f.query.Owner != "")
	} else if f.isSet() {
		err = a.announce(f, jobs, s)
	}
	hasWarned := false
	if err == nil && s.warn != nil {
		hasWarned, err = s.warn(jobs)
	}
	if err != nil || f.dryRun || len(jobs) == 0 {
		return nil, err
	}

	needsAnswer := f.isSet() && s.confirm || hasWarned && a.wasTyped()
	if needsAnswer && !f.yes {
		return jobs, a.confirm("Continue? [y/N] ")
	}
	return jobs, nil
}

// announce shows on standard error what a command will do with the jobs of its filters.
func (a *App) announce(f *jobFilter, jobs []userapi.Summary, s jobSelection) error {
	asks := s.confirm && !f.yes
	if len(jobs) == 0 || a.quiet && !asks {
		return nil
	}
	messages := *a
	messages.Out, messages.output, messages.quiet = a.Err, "", false
	if err := messages.printJobs(jobs, f.query.Owner != ""); err != nil {
		return err
	}
	messages.notify("This will %s %s.", s.verb, study.Count(len(jobs), "job"))
	return nil
}

func (a *App) findJobs(ctx context.Context, c *userapi.Client, ids []string) (jobs []userapi.Summary, err error) {
	for _, text := range ids {
		j, err := a.findJob(ctx, c, text)
		if err != nil {
			return nil, err
		}
		jobs = append(jobs, userapi.Summary{
			ID: j.ID, URL: j.URL, Definition: j.Definition, Owner: j.Owner, Label: j.Label, Phase: j.Phase, Created: j.Created,
			Command: j.Command,
		})
	}
	return jobs, nil
}

// find returns all jobs of the filters; at least one. Operators get the jobs of others only if they ask for them.
func (f *jobFilter) find(cmd *cobra.Command, c *userapi.Client) ([]userapi.Summary, error) {
	q, err := f.parse(cmd)
	if err != nil {
		return nil, err
	}
	if f.query.Owner == "" && !q.Shared {
		me, err := c.Account(cmd.Context(), "")
		if err != nil {
			return nil, err
		}
		q.Owner = me.Name
	}
	jobs, _, err := readJobs(cmd.Context(), c, q, 0)
	if err == nil && len(jobs) == 0 {
		err = &advice{errors.New("no job matches the filters"), "List your jobs with: consort job ls"}
	}
	return jobs, err
}

// readJobs returns up to limit jobs; 0 is no limit.
func readJobs(
	ctx context.Context, c *userapi.Client, q userapi.JobQuery, limit int,
) (jobs []userapi.Summary, more bool, err error) {
	return readPagedList(limit, func(cursor string, size int) ([]userapi.Summary, string, error) {
		q.Cursor, q.Limit = cursor, size
		page, err := c.Jobs(ctx, q)
		return page.Jobs, page.Next, err
	})
}
