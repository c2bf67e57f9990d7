package jobs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/ids"
	"consort/shared/usertext"
	"consort/shared/uws"
)

// MaxGathered is how many rows one input can gather.
const MaxGathered = 10_000

// whyNoFolder returns why the rows of a sweep must be single inputs of a job, or "" if they can be one folder.
func whyNoFolder(d *definition.Definition, declared *definition.Input) string {
	switch {
	case d.Format < 2:
		return "its definition has format 1"
	case declared.Unpack:
		return "it unpacks them"
	case d.FolderProblem(declared) != "":
		return "it reads them as its standard input"
	}
	return ""
}

// checkRowCount refuses a sweep with more or fewer rows than an input can take.
func checkRowCount(d *definition.Definition, declared *definition.Input, sweep *state.Sweep, partial bool) error {
	rows, m, why := int(sweep.Rows), declared.Multiplicity, whyNoFolder(d, declared)
	switch {
	case rows > MaxGathered:
		return invalidInput(declared.Name, "sweep %s has %d rows; a job can gather at most %d", sweep.Name, rows,
			MaxGathered)
	case why != "" && rows > MaxUploads:
		return invalidInput(declared.Name, "sweep %s has %d rows; this code takes at most %d files, because %s",
			sweep.Name, rows, MaxUploads, why)
	case why == "" && !m.Many(): // it gets one folder
	case m.Max != definition.Unbounded && rows > m.Max && !partial:
		return invalidInput(declared.Name, "sweep %s has %d rows; allowed number of files: %s", sweep.Name, rows, m)
	}
	return nil
}

// lackingRows is the error of a job that needs rows which its sweep does not have.
type lackingRows struct {
	error
	sweep string
}

func (e *lackingRows) Unwrap() error { return e.error }

// gatheredRow is what one row gives to a gathering job.
type gatheredRow struct {
	*state.SweepRow
	files []*command.Input
}

// gather returns the files of an input that has awaited a sweep. If they are one folder, it also returns the results
// in that folder.
func (s *Service) gather(
	ctx context.Context, p auth.Principal, d *definition.Definition, awaited *command.Input, lists folderLists,
) (files, results []*command.Input, err error) {
	declared, g := d.Input(awaited.Name), proto.CloneOf(awaited.Gathering)
	rows, err := s.endedRows(ctx, d, declared, g)
	if err != nil {
		return nil, nil, err
	}
	if d.Format < 2 {
		lists = nil
	}
	found, err := s.readRows(ctx, p, declared, g, rows, lists)
	if err != nil || len(found) == 0 {
		return nil, nil, err
	}
	digits := len(strconv.Itoa(len(rows)))
	if whyNoFolder(d, declared) != "" {
		return singleInputs(d, g, found, digits), nil, nil
	}

	folder := &command.Input{
		Name: declared.Name, Source: command.Input_GATHERED, FileName: g.Name, Gathering: g,
		Upload: ids.NewUpload(s.cfg.WallClock()),
	}
	list, results, err := folderOfRows(declared, folder, found, digits, lists)
	if err != nil {
		return nil, nil, invalidInput(declared.Name, "the results of sweep %s: %v", g.Name, err)
	}
	lists.add(folder, list)
	return []*command.Input{folder}, results, nil
}

// endedRows returns the rows of a sweep that has ended, and notes their state in g.
func (s *Service) endedRows(
	ctx context.Context, d *definition.Definition, declared *definition.Input, g *command.Gathering,
) (rows []*state.SweepRow, err error) {
	err = s.view(ctx, func(v *state.View) error {
		sweep, err := v.Sweep(g.Sweep)
		if ignoreNotFound(err) != nil {
			return err
		}
		if !sweep.IsVisible() || !sweep.HasEnded() {
			return command.ErrChanged
		}
		if err := checkRowCount(d, declared, sweep, g.Partial); err != nil && g.Result != "" { // it may have grown
			return err
		}
		g.RowChanges = sweep.RowChanges
		rows, err = v.SweepRows(g.Sweep)
		return err
	})
	return rows, err
}

// readRows finds the result of each row. It fails if rows are missing, unless g allows that; then it notes them in g.
func (s *Service) readRows(
	ctx context.Context, p auth.Principal, declared *definition.Input, g *command.Gathering, rows []*state.SweepRow,
	lists folderLists,
) (found []gatheredRow, err error) {
	var missing []string
	absent := 0
	for _, row := range rows {
		files, why, err := s.readRow(ctx, p, declared, g.Result, row, lists)
		switch {
		case err != nil:
			return nil, err
		case why != "":
			missing = append(missing, rowText(row, why))
		case files == nil:
			missing, absent = append(missing, rowText(row, "no "+g.Result)), absent+1
		default:
			found = append(found, gatheredRow{row, files})
		}
	}
	switch {
	case len(missing) == 0:
	case absent < len(missing) && (!g.Partial || len(found) == 0):
		return nil, &lackingRows{invalidInput(declared.Name, "%s", missingFailure(g, missing, len(rows))), g.Sweep}
	default:
		g.Missing = missingText(g, missing, len(rows))
	}
	return found, nil
}

// readRow returns the files of a result of a row, or why it has none. It returns neither if the result may be absent.
func (s *Service) readRow(
	ctx context.Context, p auth.Principal, declared *definition.Input, result string, row *state.SweepRow,
	lists folderLists,
) (files []*command.Input, why string, err error) {
	if why := whyRowIsMissing(row); why != "" {
		return nil, why, nil
	}
	j := new(Job)
	err = s.cfg.State.View(func(v *state.View) (err error) {
		if j.Job, err = v.Job(row.Job); err == nil {
			j.Results, err = v.Results(row.Job)
		}
		if err == nil {
			err = s.hidePrivate(v, p, j)
		}
		return err
	})
	if err == nil {
		j.Definition, err = s.cfg.Definitions.OfJob(j.Job.Definition, j.DefinitionVersion)
	}
	name, member, _ := strings.Cut(result, "/")
	switch out := j.Output(name); {
	case err != nil:
		return nil, "deleted", ignoreNotFound(err)
	case s.cfg.Guard.Allow(p.WithoutPublic(), auth.ReadJob, auth.Job(j.Job)) != nil:
		return nil, "not shared with you", nil
	case uws.Phase(j.Phase) == uws.Archived:
		return nil, "expired", nil
	case out == nil && (j.Private.IsIn(name) || name == "result" && j.lacksMain):
		return nil, name + " is not shared with you", nil
	case out == nil && j.Definition.OwnSite().Results != "" && name == j.Definition.Main().Name:
		return nil, "", invalidInput(declared.Name,
			"the rows ran with -d, so their files are still at %s; refer to them as SITE:/path", j.Site)
	case member == "" && j.isAbsent(name, declared):
		return nil, "", nil
	case out == nil:
		return nil, "no " + name, nil
	}

	files, err = s.resultInput(ctx, j, declared, name, member, lists)
	if problems := problemsOf(err); problems != nil {
		return nil, usertext.Clip(problems[0].Why, 200), nil
	}
	return files, "", errors.Join(err, lists.check())
}

// nameOf returns the name under which the code sees a file or folder of the row. The number in front keeps the order
// of the rows in every sorted list.
func (r gatheredRow) nameOf(f *command.Input, digits int) string {
	name := strings.NewReplacer("/", "_", `\`, "_").Replace(r.Name)
	if digits > 0 {
		name = fmt.Sprintf("%0*d-%s", digits, r.Index+1, name)
	}
	switch {
	case len(r.files) > 1:
		name += "-" + f.FileName
	case f.Folder == nil:
		name += filelist.Ending(path.Base(f.FileName))
	}
	return filelist.Numbered(filelist.StoredName(name, func(string) bool { return false }), 1)
}

// singleInputs returns each file of the rows as an input.
func singleInputs(
	d *definition.Definition, g *command.Gathering, rows []gatheredRow, digits int,
) (inputs []*command.Input) {
	if d.Format < 2 {
		digits = 0 // the site numbers them
	}
	others := proto.CloneOf(g)
	others.Missing = ""
	for _, row := range rows {
		for _, f := range row.files {
			f.FileName, f.Gathering = row.nameOf(f, digits), g
			inputs, g = append(inputs, f), others
		}
	}
	return inputs
}

// folderOfRows returns the list of a folder with the files of the rows, and their results as provenance keeps them.
func folderOfRows(
	declared *definition.Input, folder *command.Input, rows []gatheredRow, digits int, lists folderLists,
) (list filelist.List, results []*command.Input, err error) {
	var entries []filelist.Entry
	root := ""
	if !declared.Multiplicity.Many() {
		root = folder.FileName + "/"
		entries = append(entries, filelist.Entry{Path: root})
	}
	for _, row := range rows {
		for _, f := range row.files {
			at := root + row.nameOf(f, digits)
			if f.Folder == nil {
				entries = append(entries, filelist.Entry{Path: at, SHA256: f.Sha256, Size: f.Size})
			} else {
				entries = append(entries, lists[f.Sha256].MovedTo(at+"/")...)
			}
			f.FileName, f.Upload, folder.Stayed = "", folder.Upload, folder.Stayed || f.Stayed
			results = append(results, f)
		}
		if len(entries) > maxListed {
			return nil, nil, filelist.ErrTooMany
		}
	}
	list, err = filelist.New(entries)
	return list, results, err
}

// gatheredAgain returns the GATHERED input that in repeats, with its results.
func (s *Service) gatheredAgain(ctx context.Context, in *command.Input) (files, results []*command.Input, err error) {
	err = s.view(ctx, func(v *state.View) error {
		if j, err := v.Job(in.InputOf); err != nil || uws.Phase(j.Phase) == uws.Archived {
			return cmp.Or(ignoreNotFound(err), invalidInput(in.Name, "the files of job %s were deleted", in.InputOf))
		}
		spec, err := v.Spec(in.InputOf)
		if err == nil {
			results, err = v.Gathered(in.InputOf, spec)
		}
		return err
	})
	results = slices.DeleteFunc(results, func(r *command.Input) bool { return r.Upload != in.Upload })
	for _, r := range results {
		r.Name, r.InputOf = in.Name, in.InputOf
	}
	folder := proto.CloneOf(in)
	folder.Source = command.Input_GATHERED
	return []*command.Input{folder}, results, err
}

// storeGathered stores which results are in the folders of a job that waits, in place of those of an earlier try.
func (s *Service) storeGathered(ctx context.Context, id string, results []*command.Input) error {
	if len(results) == 0 {
		return nil
	}
	for done := false; !done; {
		result, err := s.doAsLeader(ctx, &command.GatherRows{Id: id, Clear: true})
		if err != nil {
			return err
		}
		done = result.Done
	}
	for part := uint32(0); len(results) > 0; part++ {
		n := 0
		for size := 0; n < min(len(results), state.MaxGatheredAtOnce) && size < command.MaxSize/2; n++ {
			size += proto.Size(results[n])
		}
		if _, err := s.doAsLeader(ctx, &command.GatherRows{Id: id, Part: part, Results: results[:n]}); err != nil {
			return err
		}
		results = results[n:]
	}
	return nil
}

// CountGathered returns at least how many results of sweeps are among the inputs of a job.
func CountGathered(inputs []*command.Input) (n int64) {
	for _, in := range inputs {
		if in.Gathering != nil {
			n += min(in.GetFolder().GetFiles()+int64(in.Gathering.TableRows), MaxGathered)
		}
	}
	return n
}
