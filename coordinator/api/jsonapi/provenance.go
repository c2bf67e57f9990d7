package jsonapi

import (
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/provformat"
	"consort/coordinator/api/request"
	"consort/coordinator/api/route"
	"consort/coordinator/auth"
	"consort/coordinator/provenance"
	"consort/shared/userapi"
	"consort/shared/uws"
	"consort/shared/value"
)

func (h *Handlers) provenanceRoutes() []*route.Route {
	file := route.Text("id", "identifier of a result or another file").Required()
	var names, types []string
	for _, f := range provformat.All() {
		names, types = append(names, f.ShortName()), append(types, f.ContentType())
	}
	return []*route.Route{
		route.New("GET /jobs/:id/provenance", "getProvenance", h.getProvenance, "Download the provenance of a job").
			With(route.Text("format", "one of "+strings.Join(names, ", ")), route.Text("model", "IVOA or W3C"),
				route.Text("gd", "layout direction of a diagram: LR, RL, TB or BT"),
				route.Flag("sweeps", "show each gathered sweep as one activity instead of its rows; default for "+
					"diagrams"),
				route.Flag("attributes", "show attributes in a diagram"), route.Flag("data", "include the files in an "+
					"RO-Crate")).
			GivesFile(types...),
		route.New("GET /provenance/lineage", "getLineage", h.getLineage, "Trace what a job or file came from, or "+
			"what was derived from it").
			With(route.Text("id", "identifier of a job or file").Required(),
				route.Text("direction", "back (default), forth or both"), route.Text("depth", "number of steps, or all"),
				route.Flag("same", "also follow files with the same content"), byCursor,
				route.Integer("limit", fmt.Sprint("number of nodes per page, at most ", provenance.MaxLineage))).
			Gives(userapi.Lineage{}),
		route.New("GET /provenance/users", "listUses", h.listUses, "List the jobs that used a file").
			With(file, byCursor, byLimit).Gives(userapi.ProvUses{}),
		route.New("GET /provenance/content/:sha256", "listSameContent", h.listSameContent, "List files with the "+
			"same content").
			With(byCursor, byLimit).Gives(userapi.ProvContent{}),
		route.New("GET /provenance/jobs", "searchProvenance", h.searchJobs, "Find jobs by their provenance").
			With(route.Text("definition", "name of the code"), route.Text("version", "version of the code"),
				route.Text("image", "container image"), route.Text("software", "NAME@VERSION of a program or package"),
				route.Text("parameter", "name of a parameter"), route.Text("value", "value of this parameter"),
				route.Text("site", "site where the job ran"), route.Text("owner", "name of a user"),
				route.Text("since", "earliest time"), route.Text("until", "latest time"), byCursor, byLimit).
			Gives(userapi.ProvJobs{}),
		route.New("GET /provenance/computed", "listEqualJobs", h.listEqualJobs, "List completed jobs with the same request").
			With(route.Text("job", "id of a job").Required()).Gives(userapi.ProvJobs{}),
		route.New("GET /provenance/diff", "compareJobs", h.compareJobs, "Compare two jobs").
			With(route.Text("a", "id of a job").Required(), route.Text("b", "id of another job").Required()).
			Gives(userapi.ProvDiff{}),
		route.New("GET /provenance/verify/:id", "verifyProvenance", h.verifyProvenance, "Check signatures and files").
			Gives(userapi.ProvReport{}),
		route.New("GET /provenance/impact", "getImpact", h.getImpact, "List all jobs that depend on a file").
			With(file, byCursor, byLimit).Gives(userapi.ProvImpact{}),
		route.New("GET /provenance/retractions", "listRetractions", h.listRetractions, "List the retracted files").
			With(byCursor, byLimit).Gives(userapi.ProvRetractions{}),
		route.New("POST /provenance/retractions", "retractFile", h.postRetraction, "Retract a file, or undo a "+
			"retraction").
			Takes(userapi.Retract{}).Gives(userapi.Retracted{}).GivesNothing(),
	}
}

// getProvenance answers with the provenance of one job. The parameter "format" is a short name, such as json, or a
// value of RESPONSEFORMAT.
func (h *Handlers) getProvenance(c *fiber.Ctx) error {
	id, err := request.Param(c, "id")
	if err != nil {
		return err
	}
	name, err := queryValue(c, "format")
	if err != nil {
		return err
	}
	format, err := parseFormat(name)
	if err != nil {
		return err
	}
	preferences, err := provformat.ReadPreferences(c)
	if err != nil {
		return err
	}

	if format.Name == provformat.ROCrate {
		return httperror.HideForbidden(h.Crates.Send(c, "", id, preferences.WithFiles))
	}
	ctx, stop := request.ClientContext(c)
	defer stop()
	answer, err := h.Studies.JobGraph(ctx, request.Principal(c), "", id, c.QueryBool("sweeps", format.IsPicture()))
	if err != nil {
		return httperror.HideForbidden(err)
	}
	defer answer.Release()
	options := preferences.Options()
	options.Title = "Provenance of job " + id
	return format.Send(ctx, c, answer.Graph, id, options)
}

func parseFormat(name string) (provformat.Format, error) {
	if name == "" {
		return provformat.Default(), nil
	}
	var names []string
	for _, f := range provformat.All() {
		if f.ShortName() == name {
			return f, nil
		}
		names = append(names, f.ShortName())
	}
	if f, ok := provformat.ByName(name); ok {
		return f, nil
	}
	return provformat.Format{}, httperror.BadRequest(fmt.Sprintf("unknown format %.40q; supported: %v", name, names))
}

// listParameters are the parameters that most lists of provenance have.
type listParameters struct {
	id, cursor string
	limit      int
}

// readParameters returns the parameters of the query with the given names. It fails if one is given more than once.
func readParameters(c *fiber.Ctx, names ...string) (map[string]string, error) {
	pairs, err := request.Query(c)
	if err != nil {
		return nil, err
	}
	found := map[string]string{}
	for _, name := range names {
		if found[name], _, err = pairs.Single(name); err != nil {
			return nil, err
		}
	}
	return found, nil
}

// readListParameters reads id, limit and cursor. It fails without an id if needID is true.
func readListParameters(c *fiber.Ctx, needID bool) (listParameters, error) {
	v, err := readParameters(c, "id", "cursor", "limit")
	if err != nil {
		return listParameters{}, err
	}
	if needID && v["id"] == "" {
		return listParameters{}, httperror.BadRequest("id is missing: give the identifier of a result or another file")
	}
	l := listParameters{id: provformat.IDFromURL(request.Base(c), v["id"]), cursor: v["cursor"]}
	l.limit, err = parseLimit(v["limit"], defaultLimit, maxLimit)
	return l, err
}

func parseLimit(text string, missing, most int) (int, error) {
	if text == "" {
		return missing, nil
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 || n > most {
		return 0, httperror.BadRequest(fmt.Sprintf("limit must be 1 to %d", most))
	}
	return n, nil
}

var directions = map[string]provenance.Direction{
	"": provenance.Back, "back": provenance.Back, "forth": provenance.Forth, "both": provenance.Both,
}

func readLineageQuery(c *fiber.Ctx) (q provenance.LineageQuery, err error) {
	v, err := readParameters(c, "id", "direction", "depth", "limit", "cursor", "same")
	if err != nil {
		return q, err
	}
	if v["id"] == "" {
		return q, httperror.BadRequest("id is missing: give the identifier of a job or a file")
	}

	q = provenance.LineageQuery{
		ID: provformat.IDFromURL(request.Base(c), v["id"]), Cursor: v["cursor"], Depth: provenance.All,
	}
	var known bool
	if q.Direction, known = directions[v["direction"]]; !known {
		return q, httperror.BadRequest("direction must be back, forth or both")
	}
	if text := v["depth"]; text != "" && !strings.EqualFold(text, "all") {
		if q.Depth, err = strconv.Atoi(text); err != nil || q.Depth < 0 {
			return q, httperror.BadRequest(`depth must be "all" or a whole number of at least 0`)
		}
	}
	if text := v["same"]; text != "" {
		if q.Same, err = value.ParseBoolean(text); err != nil {
			return q, httperror.BadRequest(`the parameter "same" must be true or false`)
		}
	}
	q.Limit, err = parseLimit(v["limit"], 0, provenance.MaxLineage)
	return q, err
}

func (h *Handlers) getLineage(c *fiber.Ctx) error {
	q, err := readLineageQuery(c)
	if err != nil {
		return err
	}
	l, err := h.Provenance.Lineage(request.Context(c), request.Principal(c), q)
	if err != nil {
		return hideForbiddenNode(err)
	}
	answer := userapi.Lineage{
		Focus: l.Focus, Nodes: []userapi.ProvNode{}, Edges: []userapi.ProvEdge{}, Truncated: l.Truncated, Next: l.Next,
	}
	for _, n := range l.Nodes {
		answer.Nodes = append(answer.Nodes, h.nodeView(c, n))
	}
	for _, e := range l.Edges {
		answer.Edges = append(answer.Edges, userapi.ProvEdge(e))
	}
	return c.JSON(answer)
}

// hideForbiddenNode returns the same error for a node that does not exist and one that the caller must not see.
func hideForbiddenNode(err error) error {
	if f := httperror.Classify(err); f.Status == http.StatusForbidden || f.Status == http.StatusNotFound {
		return auth.Hide(err, httperror.NotFound("unknown identifier, or you have no right to read it"))
	}
	return err
}

func (h *Handlers) listUses(c *fiber.Ctx) error {
	l, err := readListParameters(c, true)
	if err != nil {
		return err
	}
	found, err := h.Provenance.JobsUsing(request.Context(c), request.Principal(c), l.id, l.cursor, l.limit)
	if err != nil {
		return hideForbiddenNode(err)
	}
	answer := userapi.ProvUses{Users: []userapi.ProvUse{}, Next: found.Next}
	for _, u := range found.Items {
		answer.Users = append(answer.Users, userapi.ProvUse{ProvNode: h.nodeView(c, u.Node), Role: u.Role})
	}
	return c.JSON(answer)
}

func (h *Handlers) listSameContent(c *fiber.Ctx) error {
	l, err := readListParameters(c, false)
	if err != nil {
		return err
	}
	sha, err := request.Param(c, "sha256")
	if err != nil {
		return err
	}
	found, err := h.Provenance.FilesWithContent(request.Context(c), request.Principal(c), sha, l.cursor, l.limit)
	if err != nil {
		return hideForbiddenNode(err)
	}
	answer := userapi.ProvContent{Entities: []userapi.ProvNode{}, Next: found.Next}
	for _, n := range found.Items {
		answer.Entities = append(answer.Entities, h.nodeView(c, n))
	}
	return c.JSON(answer)
}

func (h *Handlers) searchJobs(c *fiber.Ctx) error {
	l, err := readListParameters(c, false)
	if err != nil {
		return err
	}
	v, err := readParameters(
		c, "definition", "version", "image", "software", "parameter", "value", "site", "owner", "since", "until",
	)
	if err != nil {
		return err
	}

	f := provenance.JobFilter{
		Definition: v["definition"], Version: v["version"], Image: v["image"], Software: v["software"],
		Parameter: v["parameter"], Value: v["value"], Site: v["site"], Owner: v["owner"],
	}
	for name, into := range map[string]*time.Time{"since": &f.Since, "until": &f.Until} {
		if v[name] == "" {
			continue
		}
		if *into, err = uws.ParseTime(v[name]); err != nil {
			return err
		}
	}

	found, err := h.Provenance.FindJobs(request.Context(c), request.Principal(c), f, l.cursor, l.limit)
	if err != nil {
		return err
	}
	return c.JSON(h.provJobsView(c, found.Items, found.Next))
}

// listEqualJobs lists the completed jobs with the same request as a job.
func (h *Handlers) listEqualJobs(c *fiber.Ctx) error {
	id, err := queryValue(c, "job")
	if err != nil {
		return err
	}
	if id == "" {
		return httperror.BadRequest("job is missing: give the id of a job")
	}
	found, err := h.Provenance.ComputedLike(request.Context(c), request.Principal(c), id)
	if err != nil {
		return httperror.HideForbidden(err)
	}
	return c.JSON(h.provJobsView(c, found, ""))
}

func (h *Handlers) provJobsView(c *fiber.Ctx, jobs []provenance.JobInfo, next string) userapi.ProvJobs {
	answer := userapi.ProvJobs{Jobs: []userapi.ProvJob{}, Next: next}
	for _, j := range jobs {
		answer.Jobs = append(answer.Jobs, h.provJobView(c, j))
	}
	return answer
}

func (h *Handlers) compareJobs(c *fiber.Ctx) error {
	v, err := readParameters(c, "a", "b")
	if err != nil {
		return err
	}
	if v["a"] == "" || v["b"] == "" {
		return httperror.BadRequest(`the parameter "a" or "b" is missing: give the ids of two jobs`)
	}
	d, err := h.Provenance.Diff(request.Context(c), request.Principal(c), v["a"], v["b"])
	if err != nil {
		return httperror.HideForbidden(err)
	}
	answer := userapi.ProvDiff{A: d.A, B: d.B, Same: d.Same, Lines: []userapi.ProvDiffLine{}}
	for _, l := range d.Lines {
		answer.Lines = append(answer.Lines, userapi.ProvDiffLine{
			Section: l.Section, Name: l.Name, A: notNil(l.A), B: notNil(l.B), Same: l.Same, Hidden: l.Hidden,
		})
	}
	return c.JSON(answer)
}

// notNil returns an empty list for nil, because JSON would show nil as null.
func notNil(texts []string) []string {
	if texts == nil {
		return []string{}
	}
	return texts
}

func (h *Handlers) verifyProvenance(c *fiber.Ctx) error {
	id, err := request.Param(c, "id")
	if err != nil {
		return err
	}
	ctx, stop := request.ClientContext(c)
	defer stop()
	report, err := h.Provenance.Verify(ctx, request.Principal(c), id)
	if err != nil {
		return httperror.HideForbidden(err)
	}
	answer := userapi.ProvReport{Job: report.Job, OK: report.OK, Checks: []userapi.ProvCheck{}}
	for _, check := range report.Checks {
		answer.Checks = append(answer.Checks, userapi.ProvCheck(check))
	}
	return c.JSON(answer)
}

func (h *Handlers) getImpact(c *fiber.Ctx) error {
	l, err := readListParameters(c, true)
	if err != nil {
		return err
	}
	found, err := h.Provenance.Impact(request.Context(c), request.Principal(c), l.id, l.cursor, l.limit)
	if err != nil {
		return hideForbiddenNode(err)
	}

	answer := userapi.ProvImpact{
		Entity: found.Entity, Retracted: retractionView(found.Retracted), SameMore: found.SameMore,
		Jobs:     []userapi.ProvAffected{},
		JobCount: found.JobCount, ResultCount: found.ResultCount, Truncated: found.Truncated, Next: found.Next,
	}

	for _, n := range found.Same {
		answer.Same = append(answer.Same, h.nodeView(c, n))
	}
	for _, j := range found.Jobs {
		answer.Jobs = append(answer.Jobs, userapi.ProvAffected{
			ProvJob: h.provJobView(c, j.JobInfo), Steps: j.Steps, Results: notNil(j.Results), Uncertain: j.IsUncertain,
		})
	}
	return c.JSON(answer)
}

func (h *Handlers) listRetractions(c *fiber.Ctx) error {
	l, err := readListParameters(c, false)
	if err != nil {
		return err
	}
	found, err := h.Provenance.Retractions(request.Context(c), request.Principal(c), l.cursor, l.limit)
	if err != nil {
		return err
	}
	answer := userapi.ProvRetractions{Retractions: []userapi.ProvRetraction{}, Next: found.Next}
	for _, r := range found.Items {
		answer.Retractions = append(answer.Retractions, userapi.ProvRetraction(r))
	}
	return c.JSON(answer)
}

func (h *Handlers) postRetraction(c *fiber.Ctx) error {
	var r userapi.Retract
	if err := request.JSON(c, maxBody, &r); err != nil {
		return err
	}
	if r.Entity == "" {
		return httperror.BadRequest("entity is missing: give the identifier of the file")
	}
	entity := provformat.IDFromURL(request.Base(c), r.Entity)
	message, err := h.Provenance.Retract(request.Context(c), request.Principal(c), entity, r.Reason, r.Withdraw)
	if errors.Is(err, provenance.ErrNotRetracted) {
		return httperror.NotFound("the file is not retracted, so there is no retraction to undo")
	}
	if err != nil {
		return hideUnknownNode(err)
	}
	if message != "" {
		return c.JSON(userapi.Retracted{Message: message})
	}
	return c.SendStatus(http.StatusNoContent)
}

// hideUnknownNode is hideForbiddenNode for changes: it keeps 403, so that users who can read a file see why they cannot
// retract it.
func hideUnknownNode(err error) error {
	err = auth.WithoutLapse(err)
	if httperror.Classify(err).Status == http.StatusNotFound {
		return hideForbiddenNode(err)
	}
	return err
}

// Limits of addSameResults.
const (
	maxSameInputs = 20 // inputs of a job
	maxSame       = 10 // results with the same content as one input
)

// addSameResults adds to each uploaded input the results of jobs that have the same content.
func (h *Handlers) addSameResults(c *fiber.Ctx, j *userapi.Job) error {
	for i := range j.Inputs[:min(len(j.Inputs), maxSameInputs)] {
		in := &j.Inputs[i]
		if in.Source != "upload" || in.SHA256 == "" {
			continue
		}
		found, err := h.Provenance.IndexedWithContent(request.Context(c), request.Principal(c), in.SHA256, maxSame)
		if err != nil {
			return err
		}
		for _, n := range found {
			if n.File != nil && n.File.Job != "" {
				in.SameAs = append(in.SameAs, n.ID)
			}
		}
	}
	return nil
}

// addInputProvenance adds what only the provenance has about inputs: the content that was read from URLs, and
// retractions.
func (h *Handlers) addInputProvenance(c *fiber.Ctx, j *userapi.Job) error {
	if len(j.Inputs) == 0 {
		return nil
	}
	given, err := h.Provenance.Inputs(request.Context(c), request.Principal(c), j.ID)
	if err != nil {
		return err
	}

	byRole := map[string][]provenance.InputFile{}
	for _, g := range given {
		byRole[g.Role] = append(byRole[g.Role], g)
	}

	for i := range j.Inputs {
		in := &j.Inputs[i]
		if len(byRole[in.Name]) == 0 {
			continue
		}
		g := byRole[in.Name][0]
		byRole[in.Name] = byRole[in.Name][1:]
		in.Retracted = retractionView(g.Retracted)
		if in.Source == "url" {
			in.SHA256, in.Size, in.Unhashed = g.SHA256, g.Size, g.Unhashed
		}
	}
	for i := range j.Inputs { // what is left are the retracted results that inputs have gathered
		if in, left := &j.Inputs[i], byRole[j.Inputs[i].Name]; in.Source == "sweep" && in.Retracted == nil && len(left) > 0 {
			in.Retracted = retractionView(left[0].Retracted)
		}
	}
	return nil
}

func (h *Handlers) nodeView(c *fiber.Ctx, n provenance.Node) userapi.ProvNode {
	view := userapi.ProvNode{ID: n.ID, Kind: n.Kind}
	if n.Job != nil {
		j := h.provJobView(c, *n.Job)
		view.Job = &j
	}
	if f := n.File; f != nil {
		view.File = &userapi.ProvFile{
			Name: f.Name, SHA256: f.SHA256, Size: f.Size, MediaType: f.MediaType, Collection: f.Collection,
			Job: f.Job, Result: f.Result, Upload: f.Upload, URL: f.URL, Retracted: retractionView(f.Retracted), SameAs: f.SameAs,
		}
	}
	return view
}

func (h *Handlers) provJobView(c *fiber.Ctx, j provenance.JobInfo) userapi.ProvJob {
	view := userapi.ProvJob{
		ID: j.ID, Definition: j.Definition, Version: j.Version, Phase: j.Phase, Owner: j.Owner, Site: j.Site,
		Created: j.Created, Started: j.Started, Ended: j.Ended, Deleted: j.Deleted, ReusedFrom: j.ReusedFrom,
	}
	if !j.Deleted && j.Definition != "" {
		view.URL = request.Base(c) + request.EscapePath("rest", j.Definition, j.ID)
		view.Script = h.Definitions.ScriptName(j.Definition, j.Version)
	}
	return view
}

func retractionView(r *provenance.Retraction) *userapi.ProvRetraction {
	if r == nil {
		return nil
	}
	view := userapi.ProvRetraction(*r)
	return &view
}
