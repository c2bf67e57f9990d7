package cli

import (
	"cmp"
	"context"
	"errors"
	"io"
	"maps"
	"os"
	"path"
	"slices"
	"strings"

	"consort/cmd/consort/cli/crate"
	"consort/cmd/consort/cli/leaks"
	"consort/cmd/consort/cli/project"
)

// This file tells an author what a crate would reveal, and asks.

// mostListed is the number of lines about one topic, unless the user asks for all with --dry-run.
const mostListed = 40

// newScanner also knows the secrets of this machine, which a script may have copied into its output.
func (a *App) newScanner() *leaks.Scanner {
	s := &leaks.Scanner{Home: cmp.Or(a.Getenv("HOME"), a.Getenv("USERPROFILE")), Known: map[string]string{}}
	for _, variable := range os.Environ() {
		name, value, _ := strings.Cut(variable, "=")
		if leaks.IsSecretVariable(name, value) {
			s.Known["the value of your variable "+name] = value
		}
	}

	server, _ := a.serverURL() // the command reports these errors when it connects
	if token, _ := a.accessToken(server); token != "" {
		s.Known["your Consort token"] = token
	}
	return s
}

// sayList prints a heading and at most some lines, if there are any.
func (a *App) sayList(heading string, lines []string, most int) {
	if len(lines) == 0 {
		return
	}

	a.insist("%s:", heading)
	for _, line := range lines[:min(len(lines), most)] {
		a.insist("  %s", line)
	}
	if len(lines) > most {
		a.insist("  and %d more; --dry-run lists all", len(lines)-most)
	}
}

func (c *crateExport) mostLines() int {
	if c.dryRun {
		return 1 << 30
	}
	return mostListed
}

// some shortens a list of names, except for --dry-run.
func (c *crateExport) some(names []string) string {
	if c.dryRun {
		return strings.Join(names, ", ")
	}
	return project.Some(names)
}

func (c *crateExport) sayDoubts() {
	report := &c.export.Report
	if len(report.MissingToShow) > 0 {
		c.insist("Included, though since changed or deleted (leave out with --without): %s", c.some(report.MissingToShow))
	}
	c.sayList("These files remain in the crate, but are gone from the project; check that none of them should be "+
		"excluded, because --without can miss a file that has moved and changed",
		report.Staying, c.mostLines())
	c.sayList("Consort cannot tell whether the jobs read these files, so the crate includes them", report.UnknownToShow, c.mostLines())
	c.sayList("Sites cannot tell whether an empty file was read, so the crate shows these names; leave out a private one "+
		"with --without", report.EmptyToShow, c.mostLines())
	c.sayList("These steps are included only because a job may have read their outputs; to drop a step, exclude "+
		"its outputs with --without",
		report.UnknownSteps, c.mostLines())
	c.sayList("A job has called git, so the crate can contain the whole history and every tracked file of these "+
		"repositories; --dry-run lists the files, and --without leaves them out",
		report.Repositories, c.mostLines())
	c.sayList("These packages were built from your files, so they can contain modules, data or a README that no job has read",
		report.OwnPackages, c.mostLines())
	c.sayList("The crate also shows the names and checksums of these files, because older jobs and reproductions "+
		"sign a list of all their files, and removing a name would make the signature invalid",
		report.Named, c.mostLines())
}

// sayReview takes the results of a review. Only "consort crate" stops if its own check fails.
func (c *crateExport) sayReview(ctx context.Context, review *crate.Review, problem error) error {
	if review != nil {
		c.sayLeaks(review.Leaks, c.mostLines())
		c.sayList("Warning: the crate cannot run as it is", review.Obstacles, c.mostLines())
	}

	if problem != nil && !c.isForPaper && ctx.Err() == nil {
		c.insist("Warning: the check of the crate has failed: %v", problem)
		return nil
	}
	return problem
}

func (a *App) sayLeaks(all []crate.Leak, most int) {
	var secrets, excluded, others []string
	homes := map[string][]string{}
	for _, leak := range all {
		switch {
		case leak.IsSecret:
			secrets = append(secrets, leak.Where+": "+leak.Text)
		case leak.IsExcluded():
			excluded = append(excluded, leak.Where+": "+leak.Text)
		case leak.IsHome():
			if a.isOwnHome(leak.Value) {
				homes[leak.Value] = append(homes[leak.Value], leak.Where)
			}
		default:
			others = append(others, leak.Where+": "+leak.Text)
		}
	}

	var lines []string
	for _, home := range slices.Sorted(maps.Keys(homes)) {
		slices.Sort(homes[home])
		lines = append(lines, home+" in "+project.Some(slices.Compact(homes[home])))
	}
	a.sayList("Warning: the crate reveals the paths of home directories", lines, most)
	a.sayList("Warning: the search for secrets is incomplete", others, most)
	a.sayList("Warning: archives are included whole, even the files in them that match --without", excluded, most)
	a.sayList("Warning: the crate seems to contain secrets", secrets, most)
}

// isOwnHome reports whether a home directory is the user's, here or under the same name on another machine.
func (a *App) isOwnHome(home string) bool {
	nameOf := func(p string) string { return path.Base(strings.ReplaceAll(p, `\`, "/")) }
	return slices.ContainsFunc([]string{"HOME", "USERPROFILE", "USER", "USERNAME"}, func(variable string) bool {
		return strings.EqualFold(nameOf(a.Getenv(variable)), nameOf(home))
	})
}

// confirm fails unless the author agrees to all that is in doubt.
func (c *crateExport) confirm(ctx context.Context, review *crate.Review) error {
	isChecked := review != nil // otherwise sayReview has reported why
	if isChecked && review.HasSecrets() && !c.export.AllowSecrets && !c.agrees(ctx, "Write the crate with these suspected secrets?") {
		return &advice{errors.New("the crate seems to contain secrets, so it was not written"),
			"Leave a file out with --without PATH. If a script needs the secret, run it again with consort run " +
				"--secret NAME.\nIf these are not secrets, add --allow-secrets."}
	}

	hasDoubts := !isChecked || c.export.HasDoubts(review)
	if hasDoubts && !c.yes && !c.agrees(ctx, "Write the crate as described above?") {
		text := "Leave files out with --without PATTERN, or confirm with --yes."
		if len(c.export.Report.Named) > 0 {
			text += " An older job has signed the names of all its files. To hide those names, run that step again."
		}
		return &advice{errors.New("not confirmed, so the crate was not written"), text}
	}
	return nil
}

// searchWhileWriting names the leaks in the crate of a single job, which the server writes.
func (a *App) searchWhileWriting(name string, to io.Writer, write func(io.Writer) error) error {
	r, w := io.Pipe()
	go func() { w.CloseWithError(write(w)) }()
	defer r.Close()

	findings, err := a.newScanner().Scan(name, io.TeeReader(r, to))
	var all []crate.Leak
	for _, f := range findings {
		all = append(all, crate.NewLeak(name, f))
	}
	a.sayLeaks(all, len(all))
	return err
}
