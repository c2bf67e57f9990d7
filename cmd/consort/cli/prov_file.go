package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"consort/cmd/consort/cli/history"
	"consort/cmd/consort/cli/project"
	"consort/shared/ids"
	"consort/shared/prov"
	"consort/shared/script"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// This file decides what a file name means to the prov commands: the job that has written that file here, and never
// another job with the same bytes.

// namedFile is a file on the user's disk, as the server knows it.
type namedFile struct {
	name    string
	sha256  string
	made    *userapi.ProvNode  // the result; nil if no job has written the file
	isGuess bool               // this machine has no record, and several jobs have written this content
	results []userapi.ProvNode // all with this content
	inputs  []userapi.ProvNode // uploads, URLs and files of projects with this content
}

// doubtError means that a file can come from several jobs.
type doubtError struct {
	file *namedFile
	why  string
}

func (e *doubtError) Error() string {
	return fmt.Sprintf("several jobs have produced a file identical to %s, and %s", e.file.name, e.why)
}

// namesFile reports whether an argument is a file on the disk.
func namesFile(text string) bool {
	info, err := os.Stat(text)
	return err == nil && !info.IsDir() && !ids.ValidJob(text)
}

// findFile asks the client's record first, and then the server.
func (a *App) findFile(ctx context.Context, c *userapi.Client, name string) (*namedFile, error) {
	info, err := os.Stat(name)
	if err != nil {
		return nil, err
	}
	sum, err := a.hashFile(ctx, name)
	if err != nil {
		return nil, err
	}
	f := &namedFile{name: name, sha256: sum}
	if err := a.listContent(ctx, c, f, sum); err != nil {
		return nil, err
	}

	local := realPath(name)
	top := project.Of(filepath.Dir(local))
	record := a.openHistory(filepath.Dir(local), top)
	makers := record.Makers(top, local, history.ContentOf(info, sum))
	last, _ := record.At(local)
	switch {
	case len(makers) == 1:
		return f, a.takeRecorded(ctx, c, f, makers[0])
	case len(makers) > 1:
		return nil, withCandidates(ctx, c, &doubtError{f, "your file could be a copy of any of them"}, f.results)
	case last.SHA256 != "" && f.inputs == nil:
		changed := fmt.Errorf("%s has changed since job %s wrote it; for the earlier version, give that job's id "+
			"instead of the file", name, last.Job)
		return nil, withCandidates(ctx, c, changed, f.results)
	case last.SHA256 != "":
		a.notify("Warning: %s has changed since job %s wrote it. What follows is about the changed file, not "+
			"about the version that the job wrote.", name, last.Job)
		return f, nil
	case f.results == nil && f.inputs == nil:
		return nil, &advice{
			fmt.Errorf("no job that you may read has used or produced a file identical to %s (SHA-256 %s)", name, sum),
			"The file may have changed since it was downloaded. Even a new DATE card in a FITS header changes its " +
				"SHA-256.",
		}
	}

	if f.inputs != nil {
		f.results = slices.DeleteFunc(f.results, func(n userapi.ProvNode) bool { return record.HasCopied(n.File.Job, sum) })
	}
	return f, a.chooseResult(ctx, c, f)
}

// listContent sets the results and the inputs.
func (a *App) listContent(ctx context.Context, c *userapi.Client, f *namedFile, sum string) error {
	const mostPages = 20
	cursor := ""
	for range mostPages {
		page, err := c.Content(ctx, sum, cursor, maxPage)
		if userapi.IsNotFound(err) {
			return nil
		}
		if err != nil {
			return err
		}

		for _, n := range page.Entities {
			n.File = cmp.Or(n.File, new(userapi.ProvFile))
			if n.File.Job != "" && n.File.Result != "" {
				f.results = append(f.results, n)
			} else {
				f.inputs = append(f.inputs, n)
			}
		}
		if page.Next == "" {
			return nil
		}
		cursor = page.Next
	}
	a.notify("Warning: only the first %d files that are identical to %s were compared.", len(f.results)+len(f.inputs), f.name)
	return nil
}

// takeRecorded finds the result that the record names.
func (a *App) takeRecorded(ctx context.Context, c *userapi.Client, f *namedFile, made history.Product) error {
	var ofJob []userapi.ProvNode
	for _, n := range f.results {
		if n.File.Job == made.Job && n.File.Result == made.Result {
			ofJob = []userapi.ProvNode{n}
			break
		}
		if n.File.Job == made.Job {
			ofJob = append(ofJob, n)
		}
	}

	_, err := c.Job(ctx, made.Job)
	switch {
	case userapi.IsNotFound(err) && ofJob == nil:
		return withCandidates(ctx, c, explainMissingJob(ctx, c, f.name, made), f.results)
	case userapi.IsNotFound(err): // its provenance stays while other jobs refer to it
		a.notify("Warning: %v.", explainMissingJob(ctx, c, f.name, made))
	case err != nil:
		return err
	case ofJob == nil: // the list by content need not have empty files, or all files
		result := cmp.Or(made.Result, script.FilesResult)
		file := &userapi.ProvFile{Job: made.Job, Result: result}
		ofJob = []userapi.ProvNode{{ID: prov.ResultID(made.Job, result).String(), File: file}}
	}

	closest, _ := closestNames(ofJob, made.Path)
	f.made = &closest[0]
	return nil
}

func explainMissingJob(ctx context.Context, c *userapi.Client, name string, made history.Product) error {
	if server, err := c.Version(ctx); err == nil && server.ClusterID != made.Step.Federation {
		return fmt.Errorf("%s was written by job %s in another federation; choose that federation's server with "+
			"--server", name, made.Job)
	}
	return fmt.Errorf("%s was written by job %s, which was deleted or which you may not read", name, made.Job)
}

// closestNames returns the files whose paths have the longest end in common with a local path, and whether they have at
// least its name.
func closestNames(nodes []userapi.ProvNode, local string) (closest []userapi.ProvNode, hasName bool) {
	most := 0
	for _, n := range nodes {
		_, member, _ := strings.Cut(n.File.Result, "/")
		common := 0
		rest := filepath.ToSlash(local)
		for p := cmp.Or(member, n.File.Name); p != path.Dir(p) && path.Base(p) == path.Base(rest); p = path.Dir(p) {
			rest = path.Dir(rest)
			common++
		}

		if common > most {
			most = common
			closest = nil
		}
		if common == most {
			closest = append(closest, n)
		}
	}
	return closest, most > 0
}

// chooseResult decides for a file without a record: the only job with this content, or the user's newest completed job
// that has written it under this name.
func (a *App) chooseResult(ctx context.Context, c *userapi.Client, f *namedFile) error {
	if len(f.results) == 0 {
		return nil
	}
	named, hasName := closestNames(f.results, realPath(f.name))
	if _, isInput := closestNames(f.inputs, realPath(f.name)); !hasName && isInput { // jobs have only copied it
		return nil
	}
	isOfOtherJob := func(n userapi.ProvNode) bool { return n.File.Job != named[0].File.Job }
	if !slices.ContainsFunc(f.results, isOfOtherJob) {
		f.made = &named[0]
		return nil
	}

	doubt := &doubtError{f, "this machine has no record of which job wrote the file"}
	if !hasName {
		return withCandidates(ctx, c, doubt, f.results)
	}
	jobs, err := newestOwnJobs(ctx, c, named)
	if err != nil {
		return err
	}
	areRows := len(jobs) > 1 && jobs[0].Sweep == jobs[1].Sweep && jobs[0].Row != jobs[1].Row // their order means nothing
	if len(jobs) == 0 || areRows {
		return withCandidates(ctx, c, doubt, f.results)
	}

	f.made = &named[slices.IndexFunc(named, func(n userapi.ProvNode) bool { return n.File.Job == jobs[0].ID })]
	f.isGuess = true
	a.printMessage(safeLine(fmt.Sprintf("Warning: %v. Using your newest job that produced a file with this name: "+
		"%s (%s).",
		doubt, jobs[0].ID, describeMaker(jobs[0]))))
	return nil
}

func newestFirst(a, b userapi.ProvNode) int { return cmp.Compare(b.File.Job, a.File.Job) } // ids sort by time

// newestOwnJobs returns the user's two newest completed jobs among those of some results.
func newestOwnJobs(ctx context.Context, c *userapi.Client, results []userapi.ProvNode) (jobs []*userapi.Job, _ error) {
	me, err := c.Account(ctx, "")
	if err != nil {
		return nil, err
	}
	for _, n := range slices.SortedFunc(slices.Values(results), newestFirst) {
		if len(jobs) > 0 && jobs[0].ID == n.File.Job {
			continue
		}
		job, err := c.Job(ctx, n.File.Job)
		if userapi.IsNotFound(err) {
			continue
		}
		if err != nil {
			return nil, err
		}

		isOwn := job.Owner == me.Name || me.Anonymous && job.Owner == ""
		hasCompleted := job.Phase == string(uws.Completed) || job.Phase == string(uws.Archived) && job.Error == nil
		if isOwn && hasCompleted && job.ID == n.File.Job {
			jobs = append(jobs, job)
		}
		if len(jobs) == 2 {
			break
		}
	}
	return jobs, nil
}

func describeMaker(job *userapi.Job) string {
	what := cmp.Or(job.Command, ids.ShortName(job.Definition))
	if job.Row != "" {
		what += ", row " + job.Row
	}
	return what + ", " + timeText(job.Created) + " UTC"
}

// maxCandidates is the number of files with the same content that a command lists or follows.
const maxCandidates = 10

// withCandidates adds to an error the files that the user can name instead.
func withCandidates(ctx context.Context, c *userapi.Client, err error, nodes []userapi.ProvNode) error {
	if len(nodes) == 0 {
		return err
	}
	lines := []string{"These files have the same content. Name the file that you mean, or its job:"}
	for _, n := range slices.SortedFunc(slices.Values(nodes), newestFirst)[:min(len(nodes), maxCandidates)] {
		lines = append(lines, "  "+safeLine(describeCandidate(ctx, c, n)))
	}
	if len(nodes) > maxCandidates {
		lines = append(lines, fmt.Sprintf("  and %d more", len(nodes)-maxCandidates))
	}
	return &advice{err, strings.Join(lines, "\n")}
}

// describeCandidate tells a file from others with its content, by the job that has made it or by one that has used it.
func describeCandidate(ctx context.Context, c *userapi.Client, n userapi.ProvNode) string {
	line := n.File.Job + "/" + n.File.Result
	id := n.File.Job
	if n.File.Result == "" {
		line = n.ID + "  " + cmp.Or(n.File.URL, n.File.Name)
		id = anyUser(ctx, c, n.ID)
		if id == "" {
			return line
		}
		line += "  used by " + id
	}

	if job, err := c.Job(ctx, id); err == nil {
		line += "  " + describeMaker(job)
	}
	return line
}

// anyUser returns a job that has used a file, or "".
func anyUser(ctx context.Context, c *userapi.Client, file string) string {
	lineage, err := c.Lineage(ctx, userapi.LineageQuery{ID: file, Direction: "forth", Depth: 1, Limit: 1})
	if err != nil {
		return ""
	}
	for _, n := range lineage.Nodes {
		if n.Job != nil {
			return n.Job.ID
		}
	}
	return ""
}

// findFileNodes returns the result that a file is, and then the inputs as which jobs have received it.
func (a *App) findFileNodes(ctx context.Context, c *userapi.Client, name string) (nodes []string, _ error) {
	f, err := a.findFile(ctx, c, name)
	if err != nil {
		return nil, err
	}
	if f.made != nil {
		nodes = append(nodes, f.made.ID)
	}

	if len(f.inputs) > maxCandidates {
		a.notify("More than %d files have this content; only the first ones are shown.", maxCandidates)
	}
	named, _ := closestNames(f.inputs, realPath(name))
	for _, n := range slices.Concat(named, f.inputs) {
		if len(nodes) <= maxCandidates && !slices.Contains(nodes, n.ID) {
			nodes = append(nodes, n.ID)
		}
	}
	return nodes, nil
}

// findRoots is findNodes for the commands that can show all candidates side by side.
func (a *App) findRoots(ctx context.Context, c *userapi.Client, text string) ([]string, error) {
	roots, err := a.findNodes(ctx, c, text)
	doubt, isInDoubt := errors.AsType[*doubtError](err)
	if !isInDoubt || len(doubt.file.results) == 0 {
		return roots, err
	}

	all := slices.SortedStableFunc(slices.Values(slices.Concat(doubt.file.results, doubt.file.inputs)), newestFirst)
	for _, n := range all[:min(len(all), maxCandidates)] {
		roots = append(roots, n.ID)
	}
	a.printMessage(safeLine(fmt.Sprintf("Warning: %v. This shows %d of %d candidates that your file could be a "+
		"copy of.", doubt, len(roots), len(all))))
	return roots, nil
}

// findResult is findFile for a file that a job must have written.
func (a *App) findResult(ctx context.Context, c *userapi.Client, text string) (*namedFile, error) {
	f, err := a.findFile(ctx, c, text)
	if err != nil {
		return nil, err
	}
	if f.made == nil {
		return nil, &advice{
			fmt.Errorf("jobs have used %s as an input, but no job that you may read has produced it", text),
			"List these jobs with: consort prov lineage --forth " + a.system.quote(text),
		}
	}
	return f, nil
}

// findMaker returns the job that the user has named. For a file, it returns the job that has written it, and the result.
func (a *App) findMaker(ctx context.Context, c *userapi.Client, text string) (_ *userapi.Job, result string, _ error) {
	if namesFile(text) {
		f, err := a.findResult(ctx, c, text)
		if err != nil {
			return nil, "", err
		}
		text = f.made.File.Job
		result = f.made.File.Result
	}
	job, err := a.findJobOrExplain(ctx, c, text)
	return job, result, err
}

// findJobOrExplain is findJob for an argument that could also have been a file.
func (a *App) findJobOrExplain(ctx context.Context, c *userapi.Client, text string) (*userapi.Job, error) {
	job, err := a.findJob(ctx, c, text)
	if err != nil && strings.ContainsAny(text, `./\`) && !strings.Contains(text, "://") {
		return nil, fmt.Errorf("%s is neither a file on your disk nor a job: %w", text, err)
	}
	return job, err
}

// findCertainNode is findNode, also for a file. It never guesses, because the caller changes the node.
func (a *App) findCertainNode(ctx context.Context, c *userapi.Client, text string) (string, error) {
	job, _, _ := strings.Cut(text, "/")
	if !namesFile(text) || ids.ValidJob(job) { // JOB/RESULT is also where "results get" can put a file
		return a.findNode(ctx, c, text)
	}
	f, err := a.findFile(ctx, c, text)
	if err != nil {
		return "", err
	}

	named, _ := closestNames(f.inputs, realPath(text))
	switch {
	case f.made != nil && !f.isGuess:
		return f.made.ID, nil
	case f.made == nil && len(named) == 1:
		return named[0].ID, nil
	}
	doubt := fmt.Errorf("the file %s matches several stored files, and it is not clear which one you mean, so "+
		"nothing was changed", text)
	return "", withCandidates(ctx, c, doubt, slices.Concat(f.results, named))
}
