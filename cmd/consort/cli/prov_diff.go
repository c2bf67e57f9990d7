package cli

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"consort/cmd/consort/cli/samedata"
	"consort/shared/userapi"
)

func (a *App) provDiffCommand() *cobra.Command {
	var all, data bool
	cmd := command("diff JOB|FILE JOB|FILE", "Compare two jobs",
		`Compare two jobs: definition and version, parameters, inputs and outputs by their SHA-256, resources, site, image and
software. The command prints only the differences, and items that are hidden and cannot be compared; --all prints everything.

Two files can have different bytes and still the same data. With --data, such outputs are downloaded and compared: FITS
files and VOTables without their creation time, text files without their line endings, and gzip files by their content.
If only words or dates in HISTORY or COMMENT cards differ, the data count as identical, with a remark. A time in a text
file, such as a log, is a difference.

Exit status: 0 no differences, 1 differences. With --data, outputs with identical data do not count as a difference.`,
		`  consort prov diff j01ke5nzv0 j01ke5nzv1
  consort prov diff j01ke5nzv0 j01ke5nzv1 --data
  consort prov diff j01ke5nzv0 j01ke5nzv1 --all -o json`,
		argumentCount(2, 2), a.connected(func(ctx context.Context, c *userapi.Client, args []string) error {
			return a.compareRecords(ctx, c, args[0], args[1], all, data)
		}))
	cmd.Flags().BoolVar(&all, "all", false, "also print what is the same")
	cmd.Flags().BoolVar(&data, "data", false, "download outputs whose bytes differ, and compare their data")
	return cmd
}

func (a *App) compareRecords(ctx context.Context, c *userapi.Client, first, second string, all, data bool) error {
	one, _, err := a.findMaker(ctx, c, first)
	if err != nil {
		return err
	}
	other, _, err := a.findMaker(ctx, c, second)
	if err != nil {
		return err
	}
	d, err := c.Diff(ctx, one.ID, other.ID)
	if err != nil {
		return err
	}
	if data {
		if err := a.compareOutputData(ctx, c, d, one, other); err != nil {
			return err
		}
	}
	for i, l := range d.Lines {
		if l.Section == "definition" && l.Name == "name" && a.output != jsonFormat {
			d.Lines[i].A = []string{a.codeName(one.Definition, one.Script)}
			d.Lines[i].B = []string{a.codeName(other.Definition, other.Script)}
			d.Lines[i].Same = l.Same && d.Lines[i].A[0] == d.Lines[i].B[0]
		}
	}
	if err := a.printDiff(d, all); err != nil {
		return err
	}
	if d.Same {
		text := "No differences."
		if slices.ContainsFunc(d.Lines, func(l userapi.ProvDiffLine) bool { return l.Hidden }) {
			text = "No differences in what can be compared."
		}
		a.notify("%s", text)
		return nil
	}
	return &statusError{status: exitFailure}
}

// compareOutputData compares the data of outputs whose bytes differ, and updates d: outputs with identical data do not
// count as different.
func (a *App) compareOutputData(
	ctx context.Context, c *userapi.Client, d *userapi.ProvDiff, one, other *userapi.Job,
) error {
	d.Same = true
	for i := range d.Lines {
		line := &d.Lines[i]
		if line.Section == "output" && !line.Same {
			x, y := findResult(one, line.Name), findResult(other, line.Name)
			if x != nil && y != nil {
				verdict, err := a.compareResults(ctx, c, one, other, x, y)
				if err != nil {
					return err
				}
				line.Data = verdict.String()
				if verdict.Verdict != samedata.Different {
					continue
				}
			}
		}
		d.Same = d.Same && (line.Same || line.Hidden)
	}
	return nil
}

func (a *App) printDiff(d *userapi.ProvDiff, all bool) error {
	if a.output == jsonFormat {
		return a.printJSON(d)
	}
	var rows [][]string
	for _, l := range d.Lines {
		if l.Same && !all {
			continue
		}
		mark := "differs"
		switch {
		case l.Same:
			mark = "same"
		case l.Hidden:
			mark = "not compared"
		case l.Data != "":
			mark = l.Data
		}
		one := shortValues(l.Section, l.A)
		other := shortValues(l.Section, l.B)
		if l.Section == "definition" && l.Name == "digest" && isTerminal(a.Out) {
			one = fmt.Sprintf("%.12s", one)
			other = fmt.Sprintf("%.12s", other)
		}
		rows = append(rows, []string{l.Section, l.Name, one, other, mark})
	}
	if len(rows) == 0 {
		return nil
	}
	return a.printTable([]string{"WHAT", "NAME", d.A, d.B, "COMPARED"}, rows)
}

// shortValues joins the values of one of the jobs. It shortens the hashes of inputs and outputs to 12 digits.
func shortValues(section string, values []string) string {
	short := make([]string, len(values))
	for i, v := range values {
		if (section == "input" || section == "unread" || section == "output") && len(v) == 64 {
			v = v[:12]
		}
		short[i] = v
	}
	return strings.Join(short, ", ")
}

// compareResults compares result x of one job with result y of the other: their bytes, and then their data.
func (a *App) compareResults(
	ctx context.Context, c *userapi.Client, one, other *userapi.Job, x, y *userapi.Result,
) (samedata.Result, error) {
	switch {
	case x.Collection != y.Collection:
		return samedata.Result{Reason: "only one of the two results is a collection"}, nil
	case x.Folder != y.Folder:
		return samedata.Result{Reason: "only one of the two results is a folder"}, nil
	case x.SHA256 != "" && x.SHA256 == y.SHA256:
		return samedata.Result{Verdict: samedata.SameBytes}, nil
	case x.Collection:
		return a.compareCollections(ctx, c, one, other, x.ID)
	}
	return compareFiles(ctx, c, x.URL, y.URL)
}

// compareFiles compares the data of two files while it downloads both.
func compareFiles(ctx context.Context, c *userapi.Client, x, y string) (result samedata.Result, err error) {
	err = c.ReadURL(ctx, x, func(p io.Reader) error {
		return c.ReadURL(ctx, y, func(q io.Reader) (err error) {
			result, err = samedata.Options{}.Compare(ctx, p, q)
			return err
		})
	})
	return result, err
}

// compareCollections compares two collections file by file, and returns the worst verdict.
func (a *App) compareCollections(
	ctx context.Context, c *userapi.Client, one, other *userapi.Job, result string,
) (samedata.Result, error) {
	first, err := listMembers(ctx, c, one.ID, result)
	if err != nil {
		return samedata.Result{}, err
	}
	second, err := listMembers(ctx, c, other.ID, result)
	if err != nil {
		return samedata.Result{}, err
	}

	worst, remarks := samedata.Result{Verdict: samedata.SameBytes}, 0
	for _, m := range first {
		same, ok := second[m.Path]
		if !ok {
			return samedata.Result{Reason: m.Path + " is only in one of the two results"}, nil
		}
		delete(second, m.Path)
		if m.SHA256 == same.SHA256 {
			continue
		}
		got, err := compareFiles(ctx, c, m.URL, same.URL)
		if err != nil {
			return got, err
		}
		if got.Verdict == samedata.Different {
			return samedata.Result{Reason: labelled(m.Path, got.Reason)}, nil
		}
		worst.Verdict = min(worst.Verdict, got.Verdict)
		if got.Reason != "" && worst.Reason == "" {
			worst.Reason = labelled(m.Path, got.Reason)
		} else if got.Reason != "" {
			remarks++
		}
	}
	if len(second) > 0 {
		return samedata.Result{Reason: fmt.Sprintf("the second result has %d more files or folders", len(second))}, nil
	}
	if remarks > 0 {
		worst.Reason += fmt.Sprintf("; further files with such differences: %d", remarks)
	}
	return worst, nil
}

// listMembers lists the files and folders of a collection by path. Folders have no hash.
func listMembers(ctx context.Context, c *userapi.Client, job, result string) (map[string]userapi.Member, error) {
	all := map[string]userapi.Member{}
	for page, err := range c.MemberPages(ctx, job, result) {
		if err != nil {
			return nil, err
		}
		for _, folder := range page.Folders {
			all[folder] = userapi.Member{Path: folder}
		}
		for _, m := range page.Members {
			all[m.Path] = m
		}
	}
	return all, nil
}

func (a *App) provVerifyCommand() *cobra.Command {
	return command("verify JOB|FILE|sweep:NAME", "Check that the files and the provenance of a job were not changed",
		`Ask the server to check a job. It computes the SHA-256 of the stored results, logs and inputs again, checks the
signatures of the sites that ran the job, and compares what they signed with the record.

Exit status: 0 all checks passed, 1 a check failed.`,
		`  consort prov verify j01ke5nz
  consort prov verify j01ke5nz -o json`,
		argumentCount(1, 1), a.connected(func(ctx context.Context, c *userapi.Client, args []string) error {
			if namesSweep(args[0]) {
				return a.verifySweep(ctx, c, args[0])
			}
			job, _, err := a.findMaker(ctx, c, args[0])
			if err != nil {
				return err
			}
			report, err := c.Verify(ctx, job.ID)
			if err != nil {
				return err
			}
			return a.printReport(report)
		}))
}

func (a *App) printReport(r *userapi.ProvReport) error {
	failed, notes := 0, 0
	rows := make([][]string, len(r.Checks))
	for i, check := range r.Checks {
		state := "ok"
		switch {
		case check.Remark:
			state = "note"
			notes++
		case !check.OK:
			state = "FAILED"
			failed++
		}
		rows[i] = []string{state, check.What, check.Detail}
	}

	if a.output == jsonFormat {
		if err := a.printJSON(r); err != nil {
			return err
		}
	} else if err := a.printTable([]string{"STATE", "CHECK", "DETAIL"}, rows); err != nil {
		return err
	}

	checks := len(rows) - notes
	if !r.OK {
		text := fmt.Sprintf("job %s: %d of %d checks failed", r.Job, failed, checks)
		return &statusError{status: exitFailure, message: text}
	}
	a.notify("Job %s: all %d checks passed.", r.Job, checks)
	return nil
}
