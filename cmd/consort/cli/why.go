package cli

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"slices"

	"github.com/spf13/cobra"

	"consort/shared/userapi"
)

func (a *App) jobWhyCommand() *cobra.Command {
	return command("why ID", "Explain why a job waits",
		`Explain why a job waits: its place in the queue, whether each online site can run it, and which changes would let more
sites run it. The usual wait is the median and the 90th percentile for recent jobs of the same code with the same
resources. For a job in a batch queue, the command shows how long the job has waited there.`,
		`  consort job why j01ke5nz
  consort job why j01ke5nz -o json`,
		argumentCount(1, 1), a.withClient(func(ctx context.Context, c *userapi.Client, args []string) error {
			id, err := c.FindID(ctx, args[0])
			if err != nil {
				return err
			}
			why, err := c.Why(ctx, id)
			if err != nil {
				return err
			}
			if a.output == jsonFormat {
				return a.printJSON(why)
			}
			place := ""
			if why.Place != nil {
				place = why.Place.Text
			}
			if b := why.Batch; b != nil {
				place = "in the batch queue of " + b.Site + " for " + secondsText(float64(max(1, b.Seconds)))
			}
			facts := [][2]string{{"job", why.ID}, {"phase", why.Phase}, {"reason", why.Reason}, {"place", place}}
			return errors.Join(a.printFacts(facts), a.printSiteAnswers(&why.SiteAnswers, "\n"))
		}))
}

// printSiteAnswers prints a table of the sites, those that accept the job first, and the advice below it. before comes
// first if there is something to print.
func (a *App) printSiteAnswers(answers *userapi.SiteAnswers, before string) error {
	if len(answers.Sites) == 0 {
		return nil
	}
	var accepting, refusing [][]string
	for _, s := range answers.Sites {
		if s.Accepts {
			accepting = append(accepting, []string{s.Site, "yes", usualWaitText(s.Wait), s.Text})
		} else {
			refusing = append(refusing, []string{s.Site, "no", "", s.Text})
		}
	}
	if _, err := io.WriteString(a.Out, before); err != nil {
		return err
	}
	err := a.printTable([]string{"SITE", "ACCEPTS", "USUAL WAIT", "WHY"}, slices.Concat(accepting, refusing))
	if err != nil {
		return err
	}
	return a.printLines(answers.Advice...)
}

// printLines prints texts that are not empty below a table, after an empty line.
func (a *App) printLines(texts ...string) error {
	out := ""
	for _, text := range texts {
		if text != "" {
			out += safeLine(text) + "\n"
		}
	}
	if out == "" {
		return nil
	}
	_, err := io.WriteString(a.Out, "\n"+out)
	return err
}

// usualWaitText returns how long half of the jobs waited, and 90 % of them.
func usualWaitText(w *userapi.UsualWait) string {
	if w == nil {
		return ""
	}
	half, most := secondsText(max(1, w.MedianSeconds)), secondsText(max(1, w.MostSeconds))
	if half == most {
		return half
	}
	return half + ", at most " + most
}

// dryRun checks a job, and prints which sites could run it. It fails if none of those that are online could.
func (a *App) dryRun(ctx context.Context, c *userapi.Client, s *userapi.Submission, inputs []string) error {
	answers, err := c.Check(ctx, *s)
	var refused *userapi.Problem
	if errors.As(err, &refused) && refused.Status < http.StatusInternalServerError {
		return adviseOperator(explainSubmitError(err, s, missingAtSign(inputs, err)))
	}
	if err != nil {
		return err
	}
	a.warnAll(answers.Warnings)
	if a.output == jsonFormat {
		err = a.printJSON(answers)
	} else {
		err = a.printSiteAnswers(answers, "")
	}
	if greatest := answers.AccountRunLimitSeconds; greatest > 0 {
		a.notify("Time limit: %s; you may ask for at most %s.", secondsText(float64(answers.RunLimitSeconds)),
			secondsText(float64(greatest)))
	}
	for _, b := range answers.Budgets {
		if !b.NeedsWarning() { // the others are among the warnings
			a.notify("Budget: %s", b.Text)
		}
	}
	if err = cmp.Or(err, noSiteError(answers)); err == nil {
		a.notify("The job is valid. It was not created.")
	}
	return err
}

// noSiteError fails if none of the sites that are online could run a job.
func noSiteError(answers *userapi.SiteAnswers) error {
	switch {
	case len(answers.Sites) == 0:
		return errors.New("no site is online; the job would wait for one")
	case !slices.ContainsFunc(answers.Sites, func(s userapi.SiteAnswer) bool { return s.Accepts }):
		return errors.New("no site that is online could run the job")
	}
	return nil
}
