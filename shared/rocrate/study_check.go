package rocrate

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/returned"
	"consort/shared/siteapi"
	"consort/shared/study"
	"consort/shared/userapi"
)

// maxSources limits the bytes of all definitions of a crate, which are in memory.
const maxSources = 1 << 30

// Report describes a crate that is consistent.
type Report struct {
	Jobs     int            `json:"jobs"`
	Files    int            `json:"files"`
	Keys     map[string]int `json:"keys"`     // the number of jobs by "SITE FINGERPRINT"
	Unsigned int            `json:"unsigned"` // jobs
	ByOld    int            `json:"signedByOldAgents"`
	Foreign  []string       `json:"foreign,omitempty"` // files that are no part of the crate
	SHA256   string         `json:"sha256"`            // of its metadata, which cover all other files

	Warnings   []string `json:"warnings,omitempty"` // edits that do not affect a run; each names its file
	Unverified []string `json:"unverified"`         // files of the crate that a forger can change unnoticed
}

type checker struct {
	*Archive
	Report
	digests map[string]string // by name@version
	seen    map[string]bool   // places
	results study.Results
	cells   map[string][]study.Cell // by job
	buffer  []byte
	listed  int // files and values in memory
	items   int // of codes and jobs
	loaded  int64

	stepOf   map[string]int          // by job
	folders  map[string]*folderCheck // of the current step, by name@version
	groups   int                     // of files that are checked in the current step
	omitting int                     // jobs whose records lack signed reads
}

// Check reads all files. It compares them with the records, the records with what the sites have signed and with each
// other, and the facts in the metadata with the records. It cannot verify texts for people.
func (a *Archive) Check(ctx context.Context) (*Report, error) {
	c := &checker{
		Archive: a, Report: Report{Keys: map[string]int{}}, digests: map[string]string{}, seen: map[string]bool{},
		results: study.Results{}, cells: map[string][]study.Cell{}, buffer: make([]byte, 64<<10), stepOf: map[string]int{},
	}
	for i := range a.Codes {
		if err := cmp.Or(ctx.Err(), c.checkCode(i)); err != nil {
			return nil, err
		}
	}
	for step := range a.Steps {
		if err := c.checkStep(ctx, step); err != nil {
			return nil, err
		}
	}
	if err := c.checkSubjects(); err != nil {
		return nil, err
	}
	if c.omitting > 0 {
		c.Report.Warnings = append(c.Report.Warnings, fmt.Sprintf(
			"%s read files that the crate leaves out, so the lists of inputs in record/ are incomplete", study.Count(c.omitting, "job")))
	}
	c.results, c.cells = nil, nil
	if err := c.checkDocuments(); err != nil {
		return nil, err
	}
	for place := range a.entries {
		if !c.seen[place] {
			c.Foreign = append(c.Foreign, place)
		}
	}
	slices.Sort(c.Foreign)
	c.Files = len(c.seen)
	return new(c.Report), nil
}

// checkItem also copies the content, unless the item is absent or checked already.
func (c *checker) checkItem(item Item, to io.Writer) error {
	if !ids.ValidSHA256(item.SHA256) || item.Size < 0 {
		return fmt.Errorf("the crate lists a malformed SHA-256 or size for the file %s", item.Place)
	}
	c.items++
	if !c.hasPlace(item.Place) || c.seen[item.Place] {
		return nil
	}
	f, err := c.open(item.Place)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := copyChecked(to, f, item, c.buffer); err != nil {
		return err
	}
	if n, _ := f.Read(c.buffer); n > 0 {
		return fmt.Errorf("the file %s is larger than its record states", item.Place)
	}
	c.seen[item.Place] = true
	c.add(item)
	return nil
}

func (c *checker) checkCode(i int) error {
	code, files := &c.Codes[i], map[string][]byte{}
	if c.digests[code.Ref] != "" || !ids.ValidSHA256(code.Digest) {
		return fmt.Errorf("the code %s is listed twice, or has no digest", code.Ref)
	}
	if c.digests[code.Ref] = code.Digest; code.Files == nil {
		return nil
	}
	omitted := map[string]definition.File{}
	for _, item := range c.CodeItems(i) {
		if !c.hasPlace(item.Place) && strings.HasPrefix(item.Path, definition.SourceDir) && c.Format >= projectsFormat {
			omitted[item.Path] = definition.File{Path: item.Path, SHA256: item.SHA256}
			continue
		}

		var text bytes.Buffer
		if c.loaded += item.Size; item.Size > definition.MaxFileSize || c.loaded > maxSources || !c.hasPlace(item.Place) {
			return fmt.Errorf("the file %s is missing, or the crate's codes are too large to check", item.Place)
		}
		if err := c.checkItem(item, &text); err != nil {
			return err
		}
		files[item.Path] = text.Bytes()
	}
	all := definition.NewFiles(files)
	maps.Copy(all, omitted)
	if err := c.AddSource(code, all); err != nil {
		return err
	}
	d := c.sources[code.Ref].Definition
	if len(omitted) > 0 && d.Script == nil { // only a script runs without its record of the source
		return fmt.Errorf("files of the code %s are missing", code.Ref)
	}
	name, version := study.SplitRef(code.Ref)
	version, _ = ids.SplitDraft(version)
	if !sameJSON(study.ExpectedCredit(d, code.Credit), code.Credit) || name != d.Name || version != d.Version && !d.IsPrivate() {
		return fmt.Errorf("the file %s describes the code %s in a way that contradicts its definition", studyFile, code.Ref)
	}
	for _, item := range c.CodeItems(i) {
		if err := c.checkItem(item, io.Discard); err != nil {
			return err
		}
	}
	return nil
}

func sameJSON(a, b any) bool {
	x, errX := json.Marshal(a)
	y, errY := json.Marshal(b)
	return errX == nil && errY == nil && bytes.Equal(x, y)
}

func (c *checker) checkStep(ctx context.Context, step int) error {
	c.folders = map[string]*folderCheck{}
	c.groups = 0

	var summary study.Summary
	title := study.Title(&c.Steps[step])
	err := c.EachJob(step, func(j JobItems) error {
		summary.Add(j.JobRecord)
		if err := c.checkJob(j); err != nil {
			return fmt.Errorf("%s, job %s: %w", title, j.ID, err)
		}
		return ctx.Err()
	})
	if err == nil && !sameJSON(summary.Facts(), c.Steps[step].StepFacts) {
		return fmt.Errorf("the file %s describes the %s in a way that contradicts the records of its jobs", studyFile, title)
	}
	return cmp.Or(err, c.checkTable(c.TableFile(step), true))
}

func (c *checker) checkJob(j JobItems) error {
	if _, isKnown := c.results[j.ID]; isKnown || !ids.ValidJob(j.ID) || c.digests[j.Code] == "" || j.Unfinished {
		return errors.New("the job is listed twice, has no code, or has not completed")
	}
	c.Report.Jobs++
	c.items += len(j.Inputs)
	if c.listed += len(j.Items) + len(j.Values) + len(j.Returned); c.listed > 10*MaxEntries {
		return fmt.Errorf("the jobs have more than %d files and values", 10*MaxEntries)
	}
	if err := c.checkSignature(j.JobRecord); err != nil {
		return err
	}
	for _, item := range j.Items {
		if err := c.checkItem(item, io.Discard); err != nil {
			return err
		}
	}
	for i := range j.Inputs {
		if err := c.checkInput(&j.Inputs[i]); err != nil {
			return err
		}
	}
	if err := c.checkProject(j); err != nil {
		return err
	}
	c.stepOf[j.ID] = j.Step
	c.results[j.ID], c.cells[j.ID] = study.Manifest(j.JobRecord), study.Cells(j.JobRecord)
	if source := c.sources[j.Code]; source != nil {
		return cmp.Or(checkDefaults(source.Definition, j.JobRecord), c.checkReturned(source.Definition, j))
	}
	return nil
}

func (c *checker) checkInput(in *userapi.RecordInput) error {
	if in.Again || in.SHA256 == "" || in.IsList && in.Files == nil {
		return nil
	}
	for _, results := range []study.Results{nil, c.results} {
		if files, err := results.Input(in); err != nil || study.Hash(in, files) != in.SHA256 {
			return cmp.Or(err, fmt.Errorf("its input %s does not match its file list, or the results of the "+
				"earlier jobs", in.Name))
		}
	}
	if in.IsTable() {
		return c.checkTable(c.byHash[in.SHA256], false)
	}
	return nil
}

func checkDefaults(d *definition.Definition, j *userapi.JobRecord) error {
	for _, v := range j.Defaults {
		p := d.ParameterOfValue(v.Name)
		isGiven := slices.ContainsFunc(j.Values, func(given siteapi.Parameter) bool { return given.Name == v.Name })
		if p == nil || p.Name != v.Name || isGiven || !j.Redacted && !slices.Equal(p.Default, v.Values) {
			return fmt.Errorf("the job is said to have used the default of %s, but its recorded value differs from "+
				"the code's default", v.Name)
		}
	}
	return nil
}

// checkReturned compares the returned values with the files that have them, if these are all there.
func (c *checker) checkReturned(d *definition.Definition, j JobItems) error {
	var set returned.Set
	for _, item := range j.Items {
		if o := d.Output(item.Output); item.Kind != OfResult || o == nil || !o.Values || j.Returned == nil {
			continue
		}
		f, err := c.Read(item.SHA256)
		if err != nil {
			return nil
		}
		if err := errors.Join(set.Read(d, item.Output, f), f.Close()); err != nil {
			return err
		}
	}
	for _, v := range set.Values {
		if text, has := j.Returned[v.Name]; has && study.AreOtherNumbers(text, v.Text) {
			return fmt.Errorf("the job returned %s = %s, but its record has %s", v.Name, v.Text, text)
		}
	}
	return nil
}

// checkTable compares the numbers of a table with the records. An input can also have jobs that the crate lacks.
func (c *checker) checkTable(place string, isOfStep bool) error {
	if !c.hasPlace(place) {
		return nil
	}
	f, err := c.open(place)
	if err != nil {
		return err
	}
	defer f.Close()
	err = study.EditTable(io.Discard, f, func(row study.Row) error {
		cells, isKnown := c.cells[row.Cell("job")]
		if !isKnown && isOfStep && row.Cell("phase") == "COMPLETED" {
			return fmt.Errorf("the table lists row %s as completed, but the crate has no record of its job", row.Cell("row"))
		}
		for _, cell := range cells {
			text := row.Cell(row.ColumnOf(cell))
			if !cell.IsReturned {
				text = cmp.Or(row.Fixed[cell.Name], text)
			}
			if study.AreOtherNumbers(text, cell.Text) {
				return fmt.Errorf("in the table, row %s has %s = %s, but its job has %s", row.Cell("row"), cell.Name, text, cell.Text)
			}
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("%s: %w", place, err)
	}
	return nil
}

// describe reads a document, to find its size and SHA-256.
func (c *checker) describe(place string) (file, error) {
	c.seen[place] = true
	return describeDocument(place, io.Discard, copyOf(func() (io.ReadCloser, error) { return c.open(place) }))
}

func (c *checker) checkDocuments() error {
	var tables, records []string
	for step := range c.Steps {
		if records = append(records, c.jobsFile(step)); c.hasPlace(c.TableFile(step)) {
			tables = append(tables, c.TableFile(step))
		}
	}
	for _, place := range slices.Concat(tables, records, []string{studyFile}) {
		f, err := c.describe(place)
		if c.documents = append(c.documents, f); err != nil {
			return fmt.Errorf("%s: %w", place, err)
		}
	}

	metadata, err := c.describe(metadataFile)
	if err != nil {
		return err
	}
	c.SHA256 = metadata.sha256
	c.Unverified = []string{pageFile}

	for _, check := range []func() (string, error){c.checkMetadata, c.checkPage} {
		warning, err := check()
		if err != nil {
			return err
		}
		if warning != "" {
			c.Report.Warnings = append(c.Report.Warnings, warning)
		}
	}
	return nil
}
