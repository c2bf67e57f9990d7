package reproduce

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"slices"
	"strings"

	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/lazyregexp"
	"consort/shared/rocrate"
	"consort/shared/script"
	"consort/shared/siteapi"
	"consort/shared/study"
	"consort/shared/userapi"
	"consort/shared/usertext"
)

// group has those jobs of a step that can be one sweep: with one version and one run limit, and with the same values
// wherever a cell could not hold them. It depends on the crate alone, so a sample and a later run share their sweeps.
type group struct {
	name    string
	fields  map[string]string // as the first job has them
	columns map[string]bool
	size    int
	bytes   int
	rows    []*row
	links   links
	seed    string // see seedOfSite
}

// row is a job that will run.
type row struct {
	*userapi.JobRecord
	name           string
	facts          siteapi.Facts // that its site has signed
	hasOwnInputs   bool          // see absentFiles.supplied
	hadHiddenFiles bool          // see rocrate.Source.HasHidden
	hasNewInputs   bool
	replaced       []string // see userapi.GroupFile.Replaced

	lacks []string // files that the original has read or may have read, and that the crate lacks
}

// values returns those of a job for its reproduction.
func values(j *userapi.JobRecord) map[string][]string {
	original := definition.Original{Job: cmp.Or(j.ReusedFrom, j.ID), Created: j.Created, Label: j.Label}
	all := map[string][]string{definition.OriginalParameter: {original.String()}}
	for _, p := range j.Defaults {
		if len(p.Values) > 0 && !slices.Contains(p.Values, "") {
			all[p.Name] = p.Values
		}
	}
	for _, p := range j.Values {
		all[p.Name] = p.Values
	}
	return all
}

var notInName = lazyregexp.New(`[^A-Za-z0-9._+-]+`)

func (r *Run) groups(step int) (all []*group, _ error) {
	const maxRows, maxBytes = 20_000, 16 << 20
	about, open, n := &r.Crate.Steps[step], map[string]*group{}, 0
	for j, err := range r.Crate.Jobs(step) {
		if err != nil {
			return nil, err
		}
		key, fields, bytes := fieldsOf(j)
		seed := r.seedOfSite(j)
		key += " " + seed
		g := open[key]
		hasRoom := g != nil && g.size < maxRows && g.bytes <= maxBytes
		if !hasRoom || !g.links.add(j) {
			g = &group{fields: fields, seed: seed, columns: map[string]bool{definition.OriginalParameter: true}}
			g.links.add(j)
			g.name = fmt.Sprintf("%s.%d-%.20s", r.Name, step+1, notInName.ReplaceAllString(study.StepName(about), "_"))
			if open[key], all = g, append(all, g); len(all) > 1 {
				g.name += fmt.Sprint(".", len(all))
			}
		}
		for _, name := range slices.AppendSeq(slices.Collect(maps.Keys(fields)), maps.Keys(g.fields)) {
			if fields[name] != g.fields[name] {
				g.columns[name], g.bytes = true, g.bytes+len(fields[name])
			}
		}
		if g.size, g.bytes, n = g.size+1, g.bytes+bytes, n+1; r.willRun[j.ID] {
			name := notInName.ReplaceAllString(usertext.Clip(cmp.Or(j.Row, "job"), 50), "_")
			g.rows = append(g.rows, &row{JobRecord: j, name: rocrate.Numbered(n-1, about.Jobs, name), facts: j.Payload().Facts})
			j.Signed, j.Signature, j.SiteKey = "", nil, nil
		}
	}
	return slices.DeleteFunc(all, func(g *group) bool { return g.rows == nil }), nil
}

// fieldsOf returns a text for each field of a job, which is equal in jobs that get the same. key has what cannot vary in
// a sweep. bytes is about what the lists of the job add to a request.
func fieldsOf(j *userapi.JobRecord) (key string, fields map[string]string, bytes int) {
	texts := values(j)
	for _, in := range j.Inputs {
		texts[in.Name] = append(texts[in.Name], inputKey(&in))
		if !in.Again {
			bytes += 200 * len(in.Files)
		}
	}
	key, fields = fmt.Sprint(j.Code, " ", runLimitOf(j)), map[string]string{definition.ResourcePrefix: fmt.Sprint(j.Resources)}
	for _, name := range slices.Sorted(maps.Keys(texts)) {
		if fields[name] = fmt.Sprintf("%q", texts[name]); len(texts[name]) != 1 || texts[name][0] == "" {
			key += name + fields[name]
		}
	}
	return key, fields, bytes
}

func inputKey(in *userapi.RecordInput) string {
	return fmt.Sprintf("%.12x", sha256.Sum256(fmt.Append(nil, in.SHA256, in.FileName, in.URL, in.From)))
}

// submission is the request for the sweep of a group, while it is made.
type submission struct {
	userapi.SubmitSweep
	requests []string
	inputs   map[string]siteapi.Input // by the keys of Files
	contents map[string]int64         // sizes by SHA-256

	step     *Step
	links    links
	absent   *absentFiles
	produced map[string]userapi.ProducedFile // by their paths
	rowFiles map[string]userapi.SweepFile    // as in userapi.ScriptSources
}

// addInput adds a file or list, which has the new results of earlier jobs. Where a job has not made its result again,
// the recorded one is used.
func (r *Run) addInput(s *submission, d *definition.Definition, key string, in *userapi.RecordInput) error {
	files, err := r.results.Input(in)
	if err != nil {
		s.step.note(inputNotMade, in.Name)
		files, err = study.Results(nil).Input(in)
	}
	if err == nil && in.IsTable() {
		files[0], err = r.newTable(in)
	}
	if err != nil || len(files) == 0 {
		return cmp.Or(err, fmt.Errorf("the job's input %s is empty", in.Name))
	}
	if d.Script != nil && in.IsList && d.Input(in.Name).InWorkFolder() {
		files = r.renewRow(s, files, s.absent.mayLackMembers(in))
	}

	file := userapi.SweepFile{Collection: true, Members: map[string]userapi.SweepFile{}}
	for _, f := range files {
		if file.Members[f.Path] = (userapi.SweepFile{SHA256: f.SHA256, Size: f.Size}); f.SHA256 == "" {
			continue
		}
		if !r.canSend(f.SHA256) {
			return fmt.Errorf("an earlier step did not produce the job's input %s, and the crate does not contain it", in.Name)
		}
		s.contents[f.SHA256] = f.Size
	}
	signed := siteapi.Input{FileName: path.Base(key), SHA256: study.Hash(in, files), ListSize: int64(files.TextSize())}
	if !in.IsList {
		file, signed.ListSize = file.Members[files[0].Path], 0
	}
	s.Files[key], s.inputs[key] = file, signed
	return nil
}

// newTable returns the table that a job got, with the values that its rows have returned now. The rest stays, such as
// the failed rows and the ids of the jobs.
func (r *Run) newTable(in *userapi.RecordInput) (filelist.Entry, error) {
	old, err := r.open(in.SHA256)
	if err != nil {
		return filelist.Entry{}, err
	}
	defer old.Close()
	f, err := r.Files.Keep(func(to io.Writer) error {
		return study.EditTable(to, io.NewSectionReader(old, 0, in.Size), func(row study.Row) error {
			for _, cell := range r.returned[row.Cell("job")] {
				if row.ColumnOf(cell) == "" {
					return fmt.Errorf("the table in the job's input %s has no column for the new values of %s", in.Name, cell.Name)
				}
				row.Set(row.ColumnOf(cell), cell.Text)
			}
			return nil
		})
	})
	return study.Entry(f), err
}

func (r *Run) addRow(s *submission, d *definition.Definition, j *row) error {
	if err := r.checkReads(s, j); err != nil {
		return err
	}

	fields := values(j.JobRecord)
	fields[definition.OriginalParameter] = []string{originalOf(j.JobRecord, j.facts.HashSeed).String()}
	var parameters []siteapi.Parameter
	var inputs []siteapi.Input
	for name, texts := range fields {
		parameters = append(parameters, siteapi.Parameter{Name: name, Values: texts, Secret: d.SecretVariable(name) != ""})
	}
	for i, in := range j.Inputs {
		if in.URL != "" && i < len(j.facts.Transfers) && d.Format >= 2 {
			in.FileName = cmp.Or(j.facts.Transfers[i].FileName, in.FileName)
		}
		key := inputKey(&in) + "/" + cmp.Or(in.FileName, in.Name)
		if _, isKnown := s.inputs[key]; !isKnown {
			if err := r.addInput(s, d, key, &in); err != nil {
				return err
			}
		}
		signed := s.inputs[key]
		signed.Name, j.hasNewInputs = in.Name, j.hasNewInputs || signed.SHA256 != in.SHA256
		fields[in.Name], inputs = append(fields[in.Name], "@"+key), append(inputs, signed)
	}
	for _, f := range r.request(j.JobRecord).Fields {
		fields[f.Name] = []string{f.Value}
	}
	cells := userapi.Texts{j.name}
	for _, name := range s.Rows.Columns[1:] {
		cells = append(cells, strings.Join(fields[name], ""))
		delete(fields, name)
	}
	s.Values, s.Rows.Rows = fields, append(s.Rows.Rows, userapi.TableLine{Cells: cells})
	s.requests = append(s.requests, script.Request(d, parameters, inputs))
	return nil
}

// submit starts the sweep of a group, or what it lacks. It removes the rows that cannot get their inputs.
func (r *Run) submit(ctx context.Context, step *Step, g *group, obstacles *Tally) error {
	first := g.rows[0].JobRecord
	project, settings := *r.codes[first.Code].project, r.request(first).Settings
	if settings.Sites = step.Sites; g.columns[definition.ResourcePrefix] {
		delete(g.columns, definition.ResourcePrefix)
		for _, kind := range definition.ResourceKinds {
			g.columns[kind.Field()] = true
		}
	}
	s := &submission{
		inputs: map[string]siteapi.Input{}, contents: map[string]int64{},
		step: step, links: g.links, produced: map[string]userapi.ProducedFile{}, rowFiles: map[string]userapi.SweepFile{},
	}
	s.absent = &r.codes[first.Code].absent
	s.SubmitSweep = userapi.SubmitSweep{
		AllowRetracted: true, // the reader has agreed to the crate's inputs
		Name:           g.name, Settings: userapi.SettingTexts(settings), Files: map[string]userapi.SweepFile{}, Replace: true,
		Rows: &userapi.RowsTable{Columns: append([]string{"row"}, slices.Sorted(maps.Keys(g.columns))...)},
	}
	g.rows = slices.DeleteFunc(g.rows, func(j *row) bool {
		err := r.addRow(s, project.Bundle.Definition, j)
		if err != nil {
			obstacles.Add(err.Error(), j.Row)
		}
		return err != nil
	})
	if len(g.rows) == 0 {
		return nil
	}
	folder := r.renewFolder(s, first.Code)
	for _, f := range folder.Contents() {
		s.contents[f.SHA256] = f.Size
	}

	var err error
	source := r.Crate.Source(first.Code)
	project.Bundle, err = ownBundle(r.withSourceRecord(source), r.As, folder)
	if err != nil { // a definition cannot have every path that a folder can
		project.Bundle, err = ownBundle(source, r.As, folder)
	}
	if err == nil && g.seed != "" {
		project.Bundle, err = withHashSeed(project.Bundle, g.seed)
	}
	if err == nil {
		err = r.send(ctx, g.name, s.contents)
	}
	if err == nil {
		s.Definition, err = r.Server.Store(ctx, &project)
	}
	if err == nil && len(g.links.files) > 0 {
		err = r.storeSources(ctx, s)
	}
	if err == nil {
		err = r.Server.Sign(ctx, s.Definition, project.Bundle.Digest, s.requests)
	}
	if err != nil {
		return err
	}
	secrets, err := r.Server.SignSecrets(ctx, project.Bundle, r.Secrets)
	if err != nil {
		return err
	}
	for _, secret := range secrets {
		s.Values[secret.Name] = []string{secret.Value}
	}

	change, err := r.Client.SubmitSweep(ctx, s.SubmitSweep)
	if step.Sweeps = append(step.Sweeps, g.name); err == nil && change.Kept > 0 {
		r.Notef("The sweep %s reuses %s from an earlier command. To start from scratch, give another --name.", g.name, study.Count(change.Kept, "row"))
	}
	return err
}

func (r *Run) send(ctx context.Context, sweep string, contents map[string]int64) error {
	var all []userapi.SweepFile
	for _, sha := range slices.Sorted(maps.Keys(contents)) {
		all = append(all, userapi.SweepFile{SHA256: sha, Size: contents[sha]})
	}
	missing, err := r.Client.MissingFiles(ctx, sweep, all)
	if err != nil || len(missing) == 0 {
		return err
	}
	open := func(e filelist.Entry) (filelist.File, error) {
		if _, isAsked := contents[e.SHA256]; !isAsked {
			return nil, errors.New("the server asks for a file that the jobs do not need, so the file is not uploaded")
		} else if !r.has(e.SHA256) { // the server can overlook a result that many jobs have
			return r.fetch(ctx, userapi.StudyFile{Job: r.makers[e.SHA256], SHA256: e.SHA256, Size: e.Size})
		}
		return r.open(e.SHA256)
	}
	return r.Server.Send(ctx, userapi.HeldFiles{Holder: sweep, Title: sweep, Open: open}, missing)
}

// open opens a content of the crate or of this machine.
func (r *Run) open(sha string) (filelist.File, error) {
	if path := r.Files.paths[sha]; path != "" {
		return os.Open(path)
	}
	if f, err := r.Crate.ReadInPlace(sha); f != nil || err != nil {
		return f, err
	}
	return r.Files.Write(func(to io.Writer) error {
		return copyFrom(to, func() (io.ReadCloser, error) { return r.Crate.Read(sha) })
	})
}

// fetch downloads a new result.
func (r *Run) fetch(ctx context.Context, f userapi.StudyFile) (*Temporary, error) {
	got, err := r.Files.Write(func(to io.Writer) error { return r.Client.ReadStudyFiles(ctx, []userapi.StudyFile{f}, to) })
	if err == nil && got.SHA256 != f.SHA256 {
		got.Close()
		return nil, fmt.Errorf("a result of job %s was damaged during the download", f.Job)
	}
	return got, err
}

// RunStep runs a step, after those before it, and gives it its verdict.
func (r *Run) RunStep(ctx context.Context, i int) error {
	step := r.Steps[i]
	groups, err := r.groups(i)
	var obstacles Tally
	for n := 0; n < len(groups) && err == nil; n++ {
		err = r.submit(ctx, step, groups[n], &obstacles)
	}
	step.Obstacles = append(step.Obstacles, obstacles.Lines()...)
	for _, g := range groups {
		if err == nil && len(g.rows) > 0 {
			if err = r.Server.Wait(ctx, g.name); err == nil {
				err = r.judge(ctx, i, g)
			}
		}
	}
	return err
}
