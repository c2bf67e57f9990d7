package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"consort/shared/flagvalue"
	"consort/shared/userapi"
)

// shareFlags are the flags of "consort job share".
type shareFlags struct {
	users, groups []string
	link, stop    bool
	days          int
	transfers     bool
	public        bool
	publish       userapi.MakePublic
}

func (f shareFlags) namesReaders() bool { return len(f.users)+len(f.groups) > 0 }

func (a *App) jobShareCommand() *cobra.Command {
	var (
		f      shareFlags
		filter jobFilter
	)
	cmd := command("share ID...", "Let others read jobs",
		`Let users, groups, or everybody with a link read jobs: their parameters, results and logs. They cannot change anything.
Results of other jobs stay hidden, unless you share those jobs too. Without flags, show who can read the jobs.

With a link, each result gets a URL for curl, TOPCAT and Python, which works as long as the link does.

All users are in the group "users". With --stop, the named users, groups or links lose access at once; --stop alone ends
all sharing with them.

--public makes one job public for good, under an identifier that a paper can cite. Everybody can then download its
results, and see the values and the provenance of the job and of your jobs before it. Inputs, logs and the files of
earlier jobs stay private, unless you name them with --file. The command first lists all that becomes visible, and asks.
--stop --public withdraws the result.`,
		`  consort job share j01ke5nz
  consort job share j01ke5nz --user bob --group radio
  consort job share j01ke5nz --link --days 7
  consort job share --label night-42 --group radio
  consort job share j01ke5nz --public --title "Spectrum of the Crab"
  consort job share j01ke5nz --stop --user bob
  consort job share j01ke5nz --stop --link
  consort job share j01ke5nz --stop`,
		filter.idsOrFilters, nil)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if f.days < 1 || f.days > 366 {
			return usageError(cmd, "--days must be 1 to 366")
		}
		if cmd.Flags().Changed("days") && (!f.link || f.stop) {
			return usageError(cmd, "--days is only for a new link: add --link")
		}
		if f.transfers && (!f.link || f.stop) {
			return usageError(cmd, "--transfers is only for a new link: add --link")
		}
		if err := f.checkPublic(cmd, args); err != nil {
			return err
		}
		return a.withClient(func(ctx context.Context, c *userapi.Client, args []string) error {
			jobs, err := a.selectJobs(cmd, c, &filter, args, f.selection())
			if err != nil || filter.dryRun {
				return err
			}
			if f.public && !f.stop {
				return a.makePublic(ctx, c, jobs[0].ID, f.publish, filter.yes)
			}
			return a.shareJobs(ctx, c, jobs, f, len(args) != 1)
		})(cmd, args)
	}
	flags := cmd.Flags()
	flags.StringArrayVar(&f.users, "user", nil, "share with this `user`; repeatable")
	flags.StringArrayVar(&f.groups, "group", nil, "share with this `group`; repeatable")
	flags.BoolVar(&f.link, "link", false, "create a link with which everybody can read the job")
	flags.Var(flagvalue.Whole(&f.days, 30), "days", "`number` of days until the link expires")
	flags.BoolVar(&f.transfers, "transfers", false, "let visitors with the link also download results that are "+
		"kept at the site, which makes the site upload them")
	flags.BoolVar(&f.public, "public", false, "make the job public, with its history")
	flags.StringVar(&f.publish.Author, "author", "", "`name` to cite with --public, or several with semicolons; "+
		"default: your full name")
	flags.StringVar(&f.publish.Title, "title", "", "`text` to cite with --public; default: the job's label")
	flags.StringArrayVar(&f.publish.Files, "file", nil, "with --public, also make this `reference` from the list "+
		"public; repeatable")
	flags.BoolVar(&f.stop, "stop", false, "stop sharing")
	a.acceptConfirmedFilters(cmd, &filter)
	return cmd
}

func (f shareFlags) selection() jobSelection {
	switch {
	case f.stop:
		return jobSelection{verb: "stop sharing", confirm: true}
	case f.link, f.public, f.namesReaders():
		return jobSelection{verb: "share", confirm: true}
	}
	return jobSelection{verb: "show the readers of"}
}

// sharedJob is what "consort job share" prints about a job: a new link, the readers, or neither.
type sharedJob struct {
	Job     string           `json:"job"`
	Link    *userapi.Link    `json:"link,omitempty"`
	Sharing *userapi.Sharing `json:"sharing,omitempty"`
}

// shareJobs changes and prints who can read jobs. With asList, the output has the ids of the jobs. After an error it
// still prints the links that it has made, because the server shows each link only once.
func (a *App) shareJobs(
	ctx context.Context, c *userapi.Client, jobs []userapi.Summary, f shareFlags, asList bool,
) error {
	done := []sharedJob{}
	for _, job := range jobs {
		shared, err := a.share(ctx, c, job.ID, f)
		if err != nil && !asList {
			return err
		}
		if err != nil {
			return errors.Join(a.printShared(done, asList), fmt.Errorf("job %s: %w", job.ID, err))
		}
		done = append(done, shared)
	}
	return a.printShared(done, asList)
}

func (a *App) share(ctx context.Context, c *userapi.Client, job string, f shareFlags) (done sharedJob, err error) {
	done.Job = job
	switch {
	case f.stop:
		err = a.stopSharing(ctx, c, job, f)
	case f.namesReaders():
		if err = c.ChangeSharing(ctx, job, userapi.ChangeSharing{AddUsers: f.users, AddGroups: f.groups}); err == nil {
			a.notify("Job %s is shared.", job)
		}
	}
	switch {
	case err != nil:
	case f.stop, !f.link && !f.namesReaders():
		done.Sharing, err = c.Sharing(ctx, job)
	case f.link:
		done.Link, err = c.AddLink(ctx, job, userapi.AddLink{Days: f.days, Transfers: f.transfers})
	}
	return done, err
}

func (a *App) stopSharing(ctx context.Context, c *userapi.Client, job string, f shareFlags) error {
	sharing, err := c.Sharing(ctx, job)
	if err != nil {
		return err
	}
	if f.public {
		return a.withdraw(ctx, c, job, sharing)
	}
	stopsAll := !f.namesReaders() && !f.link
	if stopsAll {
		f.users, f.groups, f.link = sharing.Users, sharing.Groups, true
	}
	err = c.ChangeSharing(ctx, job, userapi.ChangeSharing{RemoveUsers: f.users, RemoveGroups: f.groups})
	if err != nil {
		return err
	}
	for _, link := range sharing.Links {
		if f.link && link.State == "valid" {
			if err := c.RevokeLink(ctx, job, link.ID); err != nil {
				return err
			}
		}
	}
	if stopsAll && len(sharing.Public) > 0 { // a paper may cite it, so it takes its own decision
		return fmt.Errorf("job %s has no other readers now, but it is still public; withdraw the result with: "+
			"consort job share %s --stop --public", job, sharing.Public[0].Job)
	}
	return nil
}
