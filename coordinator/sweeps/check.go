package sweeps

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/definitions"
	"consort/coordinator/jobs"
	"consort/shared/definition"
	"consort/shared/meter"
	"consort/shared/study"
)

// rowChecker checks the rows that are to get a job, as package jobs would check each job.
type rowChecker struct {
	reader
	jobs      *jobs.Service
	caller    auth.Principal
	published *definitions.Published
	plan      *plan
	secrets   map[string][]string
	existing  string // id of the sweep; empty for a new one

	allowsRetracted bool

	doubts     []string
	hasChecked bool
	uploads    map[string][]string // the SHA-256 of the rows' files, by the sources of these rows
}

// maxDoubts is how many doubtful values a change names.
const maxDoubts = 5

// check checks some rows. place returns where the n-th of them is in the user's table, or "".
func (c *rowChecker) check(ctx context.Context, rows []int, place func(n int) string) error {
	counted := meter.From(ctx)
	if err := c.plan.checkSize(counted); err != nil {
		return err
	}
	c.definition = c.published.Definition
	c.uploads = map[string][]string{}
	for n, i := range rows {
		if err := cmp.Or(c.stopped, ctx.Err(), counted.Err()); err != nil {
			return err
		}
		r := &c.plan.Rows[i]
		problems, err := c.checkRow(ctx, r)
		if err != nil {
			return fmt.Errorf("%w (%s)", err, c.placeOf(r, place(n), ""))
		}
		for _, p := range problems {
			if slices.Contains(c.plan.Columns, p.Name) {
				p.Name = c.placeOf(r, place(n), p.Name)
			}
			c.addProblem(p)
		}
	}
	if err := c.err(); err != nil {
		return err
	}

	for _, sources := range slices.Sorted(maps.Keys(c.uploads)) {
		if err := c.jobs.CheckProject(c.caller, c.published.Record.Ref(), sources, c.uploads[sources]); err != nil {
			return err
		}
	}
	return nil
}

// noteUploads prepares the check of a script's project, which would take too long for each row.
func (c *rowChecker) noteUploads(r *planRow, uploads []jobs.Upload) {
	if c.allowsRetracted || c.definition.Script == nil {
		return
	}
	sources := c.plan.sourcesOf(r)
	hashes := c.uploads[sources]
	for _, u := range uploads {
		hashes = append(hashes, u.Content.SHA256)
	}
	c.uploads[sources] = hashes
}

func (c *rowChecker) placeOf(r *planRow, place, column string) string {
	if place == "" {
		place = "row " + study.WithoutKeys(r.Name) // an operator can retry the rows
	}
	if column == "" {
		return place
	}
	return place + ", column " + column
}

func (c *rowChecker) checkRow(ctx context.Context, r *planRow) ([]definition.Problem, error) {
	defer meter.From(ctx).Scope()()
	request, err := c.plan.request(r)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", command.ErrInvalid, err)
	}
	maps.Copy(request.Parameters, c.secrets)
	request.For, request.Late, request.UploadsByHash = c.existing, c.existing != "", true
	request.AllowsRetracted = c.allowsRetracted
	c.noteUploads(r, request.Uploads)
	problems := c.missing(r)
	if c.plan.Split != nil {
		request.Late = true // its rows name a job that may be replaced
		maps.DeleteFunc(request.Parameters, func(name string, _ []string) bool {
			return c.plan.Split.IsPending && c.definition.Input(name) != nil && slices.Contains(c.plan.Columns, name)
		})
	}

	if c.hasChecked { // finding the results of other jobs takes time, and the answer would be the same
		maps.DeleteFunc(request.Parameters, func(name string, _ []string) bool {
			return c.plan.Fixed[name] != nil && c.definition.Input(name) != nil
		})
	}
	c.hasChecked = true
	doubts, err := c.jobs.Check(ctx, c.caller, c.published, request, false)
	if invalid, isInvalid := errors.AsType[*jobs.InvalidError](err); isInvalid {
		return append(problems, invalid.Problems...), nil
	}
	for _, p := range doubts {
		if len(c.doubts) < maxDoubts && !slices.Contains(c.doubts, p.Error()) {
			c.doubts = append(c.doubts, p.Error())
		}
	}
	return problems, err
}

// missing returns the required parameters and inputs that a row lacks.
func (c *rowChecker) missing(r *planRow) (problems []definition.Problem) {
	need := func(name string, isRequired bool) {
		if isRequired && len(c.plan.value(r, name)) == 0 && len(c.secrets[name]) == 0 {
			problems = append(problems, definition.Problem{Name: name, Why: "must be given", Missing: true})
		}
	}
	for _, p := range c.definition.Parameters {
		need(p.Name, p.Required)
	}
	for _, in := range c.definition.Inputs {
		need(in.Name, in.Required && in.Default == "")
	}
	return problems
}
