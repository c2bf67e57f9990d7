package uws

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/provformat"
	"consort/coordinator/api/request"
	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/jobs"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/uws"
	"consort/shared/votable"
)

// maxInline is the maximum length in bytes of a value in the job document. Longer values are links.
const maxInline = 4 << 10

// document returns the UWS document of a job. url is the address of the job.
func (h *Handlers) document(c *fiber.Ctx, j *jobs.Job, url string) (*uws.Job, error) {
	d := &uws.Job{
		RunID:             j.Label,
		Phase:             uws.Phase(j.Phase),
		CreationTime:      state.Time(j.CreatedUs),
		StartTime:         state.Time(j.StartedUs),
		EndTime:           state.Time(j.EndedUs),
		ExecutionDuration: int32(min(j.RunLimitSeconds, 1<<31-1)),
		Destruction:       state.Time(j.DestructionUs),
		Parameters:        parameters(j, url),
		Results:           results(j, url),
		Error:             errorSummary(j.Job),
		Info:              h.jobInfo(request.Principal(c), j),
	}
	d.ID, d.OwnerID = h.Dialect.Names(j.Job)
	return d, h.Dialect.Translate(c, j, url, d)
}

// ReadDocument returns the document of the job that a request is about.
func (h *Handlers) ReadDocument(c *fiber.Ctx) (*uws.Job, error) {
	j, t, err := h.readJob(c)
	if err != nil {
		return nil, err
	}
	return h.document(c, j, t.url)
}

// errorSummary returns why a job has failed, or why the service has stopped it. It is nil for all other jobs, also for
// a job that a person has aborted.
func errorSummary(j *state.Job) *uws.ErrorSummary {
	e := &uws.ErrorSummary{Type: uws.Fatal, HasDetail: true}
	switch phase := uws.Phase(j.Phase); {
	case phase == uws.Aborted && j.OverRunLimit:
		e.Message = cmp.Or(j.Reason, "the job has reached its time limit")
	case phase == uws.Error:
		e.Message = errorText(j.Failure)
		if slices.Contains(definition.RetryClasses, definition.Class(j.Failure.GetClass())) {
			e.Type = uws.Transient
		}
	default:
		return nil
	}
	return e
}

// errorText returns the message of a failure. It is never empty, because /error must have a text.
func errorText(f *state.Failure) string {
	if f.GetMessage() == "" {
		return "the job failed without a message"
	}
	return f.GetMessage()
}

func (h *Handlers) jobInfo(p auth.Principal, j *jobs.Job) *uws.JobInfo {
	info := &uws.JobInfo{
		Definition: j.Job.Definition + "@" + j.DefinitionVersion,
		Site:       j.Site,
		Epoch:      j.Epoch,
		Attempt:    j.Attempt.GetState(),
		Reason:     h.Explain(j.Job),
		Progress:   h.Jobs.Progress(p, j.Job),

		ResultsIncomplete: j.Incomplete,
		Notes:             j.Notes(),

		Sweep: j.Sweep, Row: j.Row, Replaces: j.Replaces, ReplacedBy: j.ReplacedBy,
	}
	if j.AttemptOpen {
		info.SiteUnreachableSince = h.SilentSince(j.Site)
	}
	return info
}

// parameters returns the values of all parameters, including defaults, and the inputs. It leaves out secrets.
func parameters(j *jobs.Job, url string) []uws.Parameter {
	var list []uws.Parameter
	for v := range j.Values.All() {
		if v.Secret || len(v.Values) == 0 {
			continue
		}
		if text, ok := joinInline(v.Values); ok {
			list = append(list, uws.Parameter{ID: v.Name, Value: text})
			continue
		}
		list = append(list, byReference(url, v.Name))
	}

	seen := map[string]int{}
	for _, in := range j.Spec.Inputs {
		parameter := byReference(url, inputID(in.Name, seen[in.Name]))
		if in.Source == command.Input_URL {
			parameter.Value = in.Url
		}
		if in.Awaits() != "" {
			parameter = uws.Parameter{ID: parameter.ID, Value: jobs.ReferenceOf(in)}
		}
		list = append(list, parameter)
		seen[in.Name]++
	}
	return list
}

func byReference(url, id string) uws.Parameter {
	return uws.Parameter{ID: id, Value: url + request.EscapePath("parameters", id), ByReference: true}
}

// joinInline joins several values with blanks, as DALI writes arrays, because an id can be in a document only once. ok
// is false if a value contains blanks, if the text is long, or if XML cannot contain it.
func joinInline(values []string) (text string, ok bool) {
	text = strings.Join(values, " ")
	for _, v := range values {
		if len(values) > 1 && (v == "" || strings.ContainsAny(v, " \t\r\n")) {
			return "", false
		}
	}
	return text, len(text) <= maxInline && uws.LegalXML(text)
}

// inputID returns the id of the n-th file of an input, beginning with 0: name, name.2, name.3 … Names have no dots.
func inputID(name string, n int) string {
	if n == 0 {
		return name
	}
	return name + "." + strconv.Itoa(n+1)
}

// parseInputID is the inverse of inputID.
func parseInputID(id string) (name string, n int, ok bool) {
	name, number, several := strings.Cut(id, ".")
	if !several {
		return id, 0, true
	}
	n, err := strconv.Atoi(number)
	return name, n - 1, err == nil && n >= 2 && strconv.Itoa(n) == number
}

// results returns the results of a job: its outputs (the main one first), its complete logs and, when it has ended, its
// provenance. A main output that is a VOTable is listed again at the end. An archived job has only provenance.
func results(j *jobs.Job, url string) []uws.Result {
	var list []uws.Result
	archived := uws.Phase(j.Phase) == uws.Archived
	if j.Results != nil && !archived {
		for _, o := range j.Results.Outputs {
			if o.Collection {
				list = append(list, uws.Result{
					ID: o.Id, Href: url + request.EscapePath("results", o.Id), MimeType: votable.ContentType, Size: -1,
				})
				continue
			}
			list = append(list, uws.Result{
				ID: o.Id, Href: url + request.EscapePath("results", o.Id, o.FileName), MimeType: o.ContentType, Size: o.Size,
			})
		}
	}

	for _, l := range j.Logs() {
		if j.HasLogs() && isLog(l.Name) {
			list = append(list, uws.Result{
				ID: l.Name, Href: url + request.EscapePath("results", l.Name), MimeType: uws.PlainTextType, Size: l.Size,
			})
		}
	}

	if uws.Phase(j.Phase).Final() {
		for _, f := range provformat.All() {
			list = append(list, uws.Result{
				ID: f.ResultID, Href: url + request.EscapePath("results", f.ResultID), MimeType: f.ContentType(),
				Size: -1,
			})
		}
	}

	if hasMainTable(j, list) {
		table := list[0]
		table.ID, table.Href = tapResult, url+request.EscapePath("results", tapResult)
		list = append(list, table)
	}
	return list
}

// tapResult is the result that clients of TAP look for. They read it as a VOTable.
const tapResult = "result"

// hasMainTable reports whether the first of a job's results is its complete main output, and a VOTable. The
// VOTable of a collection does not count, because it lists files instead of the data.
func hasMainTable(j *jobs.Job, list []uws.Result) bool {
	main, first := j.Definition.Main(), j.Output(tapResult)
	if uws.Phase(j.Phase) != uws.Completed || main == nil || first.GetId() != main.Name || first.Collection {
		return false
	}
	return definition.BareType(list[0].MimeType) == votable.ContentType ||
		definition.TypeByEnding(first.FileName) == votable.ContentType
}
