package sweeps

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"unicode"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/definitions"
	"consort/coordinator/jobs"
	"consort/shared/definition"
	"consort/shared/setting"
	"consort/shared/siteapi"
	"consort/shared/usertext"
	"consort/shared/uws"
)

// Limits of one StartRows. Other commands wait for it for a few milliseconds.
const (
	jobsPerCommand  = 25
	bytesPerCommand = 48 << 10
)

// starter makes the jobs of the rows of one sweep.
type starter struct {
	*Service
	sweep     *outline
	sources   map[string]*outline
	owner     auth.Principal
	published *definitions.Published
	secrets   map[string][]string
	failure   string // why no row can run
}

// startRows gives jobs to the first rows that have none and whose inputs are there, at most limit.
func (s *Service) startRows(ctx context.Context, id string, limit int) (started int, err error) {
	st := &starter{Service: s}
	if st.sweep, err = s.outline(id); err != nil {
		return 0, err
	}
	if st.sources, err = s.sourcesOf(st.sweep); err != nil {
		return 0, err
	}
	rows := st.readyRows(limit)
	if len(rows) == 0 && st.sweep.plan.Split == nil {
		return 0, nil
	}
	st.owner = s.cfg.Guard.ActingFor(st.sweep.Record.Owner)
	if st.published, err = s.cfg.Definitions.Get(versionOf(st.sweep.Record)); err != nil {
		return 0, err
	}
	if st.secrets, err = s.readSecrets(st.sweep.plan); err != nil {
		return 0, err
	}
	if st.sweep.plan.Split != nil {
		if err := st.updateSplit(ctx); err != nil {
			return 0, err
		}
	}

	var bodies []*command.CreateJob
	for _, i := range rows {
		body, err := st.job(ctx, i)
		if err != nil {
			return 0, err
		}
		bodies = append(bodies, body)
	}
	return len(bodies), st.propose(ctx, bodies)
}

func (st *starter) readyRows(limit int) (rows []int) {
	for i := 0; i < st.sweep.Len() && len(rows) < limit; i++ {
		if st.sweep.stored[i].GetPhase() == "" && st.hasInputs(&st.sweep.plan.Rows[i]) {
			rows = append(rows, i)
		}
	}
	return rows
}

// hasInputs reports whether all rows have ended from which a row takes inputs.
func (st *starter) hasInputs(r *planRow) bool {
	if len(st.sources) == 0 {
		return true
	}
	for _, it := range r.Cells.all() {
		source := st.sources[it.Sweep]
		if source != nil && !uws.Phase(source.current(int(it.Row)).GetPhase()).Final() {
			return false
		}
	}
	return true
}

// job returns the command for the job of a row. If the row cannot run, the job is in ERROR and says why.
func (st *starter) job(ctx context.Context, i int) (*command.CreateJob, error) {
	r, record := &st.sweep.plan.Rows[i], st.sweep.Record
	request, err := st.sweep.plan.request(r)
	if err != nil {
		return nil, err
	}
	maps.Copy(request.Parameters, st.secrets)
	request.Notify, request.Late = nil, true
	request.LowersRunLimit = true // the owner's limit may have fallen since the sweep was checked
	if request.Label == nil {
		request.Label = new(label(record.Name, r.Name))
	}

	row := &command.RowOfSweep{Index: uint32(i), Name: r.Name}
	failure, failedBy := st.addSources(r, &request, row)
	if r.IsSurplus {
		failure, failedBy = surplusReason, ""
	} else if st.failure != "" {
		failure, failedBy = st.failure, ""
	}
	var body *command.CreateJob
	if failure == "" {
		body, err = st.cfg.Jobs.Prepare(ctx, st.owner, jobs.CreateRequest{
			Definition: versionOf(record), Request: request, Run: true, Reuse: st.sweep.plan.Reuse,
			Sources: st.sweep.plan.sourcesOf(r),
		})
		if err != nil && !isFinal(err) {
			return nil, err
		}
		if err != nil {
			failure = cannotStart(err)
		}
	}
	if failure != "" {
		body = st.cfg.Jobs.PrepareFailed(st.owner, st.published, request, failure)
		body.FailedBy = failedBy
	}
	if st.published.Definition.RaisesMemory(body.MoreMemory) {
		body.MoreMemory = new(true) // the state does not read definitions, and raises the memory only of rows that ask
	}
	body.Row, body.Portals = row, st.sweep.plan.Portals
	st.noteKeyPortals(r, body.Inputs)
	return body, nil
}

// noteKeyPortals records in the inputs of a row's job which portals gave the keys in their URLs.
func (st *starter) noteKeyPortals(r *planRow, inputs []*command.Input) {
	for _, in := range inputs {
		for _, it := range st.sweep.plan.value(r, in.Name) {
			if it.KeyPortal == "" {
				continue
			}
			if u, err := siteapi.ParseInputURL(it.URL); err == nil && u.String() == in.Url {
				in.KeyPortal = it.KeyPortal
			}
		}
	}
}

func label(sweep, row string) string {
	text := strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return ' '
		}
		return r
	}, sweep+" "+row)
	return usertext.Shorten(text, setting.MaxLabel)
}

// addSources adds the results of other rows to a request. If one did not complete, it returns why the job fails.
func (st *starter) addSources(r *planRow, request *jobs.Request, row *command.RowOfSweep) (failure, failedBy string) {
	for column, it := range r.Cells.all() {
		if it.Sweep == "" {
			continue
		}
		input, source := st.sweep.plan.Columns[column], st.sources[it.Sweep]
		from := &command.RowOfSweep_Source{Sweep: it.Sweep, Index: it.Row}
		row.From = append(row.From, from)
		if source == nil {
			failure, failedBy = fmt.Sprintf("input %s should have come from a sweep that was deleted", input), ""
			continue
		}

		ended := source.stored[it.Row]
		from.Job = ended.Job
		request.Parameters[input] = []string{definition.ResultScheme + from.Job + "/" + it.Result}
		request.RowByRow = append(request.RowByRow, input)
		if uws.Phase(ended.Phase) != uws.Completed && failure == "" {
			failure = fmt.Sprintf("input %s should have come from row %s of %s, which did not complete",
				input, it.Text, source.Record.Name)
			if failedBy = it.Sweep; ended.Job != "" && !ended.Gone {
				failure += " (job " + ended.Job + ")"
			}
		}
	}
	return failure, failedBy
}

// isFinal reports whether the job of a row would always be refused.
func isFinal(err error) bool {
	if auth.IsLapsed(err) { // the row can start after a login
		return false
	}
	return errors.Is(err, command.ErrInvalid) || errors.Is(err, command.ErrNotFound) || errors.Is(err, command.ErrTooLarge)
}

func cannotStart(err error) string { return "the job could not be started: " + err.Error() }

// propose creates jobs with few commands. If one is refused, it finds the job that caused it.
func (st *starter) propose(ctx context.Context, bodies []*command.CreateJob) error {
	for most := jobsPerCommand; len(bodies) > 0; {
		n, size := 1, proto.Size(bodies[0])
		for ; n < min(most, len(bodies)); n++ {
			if size += proto.Size(bodies[n]); size > bytesPerCommand {
				break
			}
		}
		record := st.sweep.Record
		_, err := st.do(ctx, &command.StartRows{Id: record.Id, Revision: record.Revision, Jobs: bodies[:n]})
		isRefused := isFinal(err) || errors.Is(err, command.ErrIllegalPhase) || errors.Is(err, command.ErrOverLimit)

		switch first := bodies[0]; {
		case err == nil:
			bodies = bodies[n:]
		case isRefused && n > 1:
			most = n / 2
		case isRefused && first.ReuseOf != "":
			first.ReuseOf = ""
		case isFinal(err) && first.Failure == "":
			first.Failure, first.Inputs = cannotStart(err), nil
		default:
			return err
		}
	}
	return nil
}
