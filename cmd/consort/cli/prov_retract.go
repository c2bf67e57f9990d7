package cli

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"consort/cmd/consort/cli/project"
	"consort/shared/userapi"
)

func (a *App) provRetractCommand() *cobra.Command {
	var (
		r   userapi.Retract
		yes bool
	)
	cmd := command("retract JOB/RESULT|FILE", "Mark a result as wrong, and list what was made from it",
		`Mark a result as wrong, so that nobody uses it any more. Everybody who sees its provenance also sees your reason.
Nothing is deleted.

The command lists every job that used the result, directly or through other jobs, at all sites, so that you can inform
the owners. Jobs that you may not read are only counted.

Only the owner of the job that produced the result, and operators, can retract it. To undo a retraction, use --withdraw.`,
		`  consort prov retract j01ke5nz/cleaned --reason "wrong flat field"
  consort prov retract j01ke5nz/cleaned --reason "wrong flat field" --yes -o json
  consort prov retract j01ke5nz/cleaned --withdraw --reason "the flat field was right" --yes`,
		argumentCount(1, 1), func(cmd *cobra.Command, args []string) error {
			if strings.TrimSpace(r.Reason) == "" {
				return usageError(cmd, "--reason is missing: write why the result should not be used")
			}
			c, err := a.client()
			if err != nil {
				return err
			}
			defer c.Close()
			if r.Entity, err = a.findCertainNode(cmd.Context(), c, args[0]); err != nil {
				return err
			}
			if strings.HasPrefix(r.Entity, "job:") {
				return usageError(cmd, "%s is a job: name one of its results as JOB/RESULT", args[0])
			}
			return a.retract(cmd.Context(), c, args[0], r, yes)
		})
	flags := cmd.Flags()
	flags.StringVar(&r.Reason, "reason", "", "`text` that says why the result should not be used (required)")
	flags.BoolVar(&r.Withdraw, "withdraw", false, "undo the retraction")
	flags.BoolVarP(&yes, "yes", "y", false, "do not ask for confirmation")
	return cmd
}

func (a *App) retract(ctx context.Context, c *userapi.Client, text string, r userapi.Retract, yes bool) error {
	if !yes {
		found, err := a.readImpact(ctx, c, r.Entity)
		if err != nil {
			return adviseNotFound(err, text)
		}
		question := fmt.Sprintf("Retract %s? It was used by %d jobs that you can read, which produced %d results. "+
			"[y/N] ",
			text, found.JobCount, found.ResultCount)
		if r.Withdraw {
			question = fmt.Sprintf("Undo the retraction of %s? [y/N] ", text)
		}
		if err := a.confirm(question); err != nil {
			return err
		}
	}

	earlier, err := c.Retract(ctx, r)
	if r.Withdraw && userapi.IsNotFound(err) {
		return fmt.Errorf("%s: %w", text, err)
	}
	if err != nil {
		return adviseNotFound(err, text)
	}
	switch {
	case r.Withdraw:
		a.notify("%s is no longer retracted.", text)
	case earlier != "":
		a.notify("Nothing was changed: %s", earlier)
	default:
		a.notify("%s is retracted.", text)
	}

	found, err := a.readImpact(ctx, c, r.Entity)
	if err != nil {
		return err
	}
	return a.printImpact(found)
}

// confirm asks a question, and returns an error unless the answer is yes.
func (a *App) confirm(question string) error {
	fmt.Fprint(a.Err, safeText(question))
	line, err := bufio.NewReader(a.In).ReadString('\n')
	if err != nil && err != io.EOF {
		return fmt.Errorf("read the answer: %w", err)
	}
	switch strings.ToLower(strings.TrimSpace(line)) {
	case "y", "yes":
		return nil
	}
	refused := &statusError{status: exitFailure, message: "not confirmed; nothing was changed"}
	return &advice{refused, "In a script, use --yes."}
}

// readImpact reads all pages of the jobs and results that were made from a file.
func (a *App) readImpact(ctx context.Context, c *userapi.Client, entity string) (*userapi.ProvImpact, error) {
	all, err := c.Impact(ctx, entity, "", maxPage)
	if err != nil {
		return nil, err
	}
	for next := all.Next; next != ""; {
		page, err := c.Impact(ctx, entity, next, maxPage)
		if err != nil {
			return nil, err
		}
		all.Jobs = append(all.Jobs, page.Jobs...)
		all.JobCount += page.JobCount
		all.ResultCount += page.ResultCount
		all.Truncated = page.Truncated
		if page.Next == next {
			break
		}
		next = page.Next
	}
	all.Next = ""
	return all, nil
}

func (a *App) printImpact(i *userapi.ProvImpact) error {
	if a.output == jsonFormat {
		return a.printJSON(i)
	}
	if len(i.Same) > 0 {
		defer a.notify("These files have the same content: %s\nSee what was made from them with: "+
			"consort prov lineage JOB/RESULT --forth", listSameFiles(i))
	}
	defer a.notify("Other users' jobs may also have used this result; only operators can see those.")
	if i.Truncated {
		defer a.notify("Warning: more jobs may be affected. The search was too large, or a stored list of files is damaged.")
	}
	if i.JobCount == 0 && !i.Truncated {
		a.notify("No job that you can read has used this result.")
		return nil
	}

	defer a.noteUncertain(i.Jobs)
	rows := make([][]string, len(i.Jobs))
	for n, j := range i.Jobs {
		rows[n] = []string{
			strconv.Itoa(j.Steps), j.ID, strings.TrimSpace(a.codeName(j.Definition, j.Script) + " " + j.Version), j.Phase, j.Owner,
			strconv.Itoa(len(j.Results)), timeText(j.Created),
		}
	}
	return a.printTable([]string{"STEPS", "JOB", "DEFINITION", "PHASE", "OWNER", "RESULTS", "CREATED (UTC)"}, rows)
}

func (a *App) noteUncertain(jobs []userapi.ProvAffected) {
	var uncertain []string
	for _, j := range jobs {
		if j.Uncertain {
			uncertain = append(uncertain, j.ID)
		}
	}
	if uncertain != nil {
		a.notify("These jobs may be unaffected, because they may not have read the file, or they read an "+
			"identical copy: %s",
			project.Some(uncertain))
	}
}

// maxSameNames is the number of files with the same content that a message names.
const maxSameNames = 5

// listSameFiles names the files that have the same content as the retracted one.
func listSameFiles(i *userapi.ProvImpact) string {
	var names []string
	for _, n := range i.Same[:min(len(i.Same), maxSameNames)] {
		name := n.ID
		if f := n.File; f != nil && f.Job != "" {
			name = f.Job + "/" + f.Result
		}
		names = append(names, name)
	}
	text := strings.Join(names, ", ")
	switch more := len(i.Same) - len(names); {
	case i.SameMore:
		text += fmt.Sprintf(" and more than %d others", more)
	case more > 0:
		text += fmt.Sprintf(" and %d others", more)
	}
	return text
}
