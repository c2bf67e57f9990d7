package sweeps

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"consort/coordinator/command"
	"consort/coordinator/content"
	"consort/coordinator/jobs"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/meter"
	"consort/shared/setting"
	"consort/shared/userapi"
)

const (
	planFormat    = 1
	maxValueBytes = 64 << 20  // of the values of all rows
	maxPlanSize   = 256 << 20 // bytes; JSON can need six for one
)

// plan is all that users have asked of a sweep. It is stored as JSON, so names and tags must stay. A plan never
// changes: a submit or a retry stores the next one. Rows keep their places in it.
type plan struct {
	Format   int                      `json:"format"`
	Fixed    map[string][]item        `json:"fixed,omitempty"` // by the names of parameters, inputs and resources
	Secrets  []secret                 `json:"secrets,omitempty"`
	Settings map[string][]string      `json:"settings,omitempty"` // by their fields of UWS
	Reuse    bool                     `json:"reuse,omitempty"`
	Key      string                   `json:"key,omitempty"`     // idempotency key of the request that made the plan
	Change   userapi.SweepChange      `json:"change"`            // the counts in its answer
	Portals  []string                 `json:"portals,omitempty"` // that have submitted or retried it; see command.CreateJob
	Columns  []string                 `json:"columns"`           // the names that vary
	Rows     []planRow                `json:"rows,omitempty"`
	Folders  map[string]filelist.List `json:"folders,omitempty"` // by their SHA-256

	// These are from feature level 12.
	Kept        []keptColumn      `json:"kept,omitempty"`
	HasVersions bool              `json:"versions,omitempty"` // a retry has changed the version
	IsPaired    bool              `json:"paired,omitempty"`
	Split       *split            `json:"split,omitempty"`
	Former      map[string][]item `json:"former,omitempty"` // fixed values that only rows of earlier versions have

	Sources string `json:"sources,omitempty"` // of a script, as in command.CreateJob; from feature level 13
}

type planRow struct {
	Name  string `json:"name"`
	Cells cells  `json:"cells"`          // one for each column
	Kept  cells  `json:"kept,omitempty"` // one for each of plan.Kept; the last ones can be missing
	// Since is the generation of the plan from which the row's job must be. An older job is outdated.
	Since uint64 `json:"since"`

	// What retries have changed: parameters and resources, and settings. Rows share these maps.
	Changes  map[string][]string `json:"changes,omitempty"`
	Settings map[string][]string `json:"settings,omitempty"`

	IsSurplus bool `json:"surplus,omitempty"` // a split has been replaced by one without its file

	Sources string `json:"sources,omitempty"` // replaces plan.Sources, if the last submit did not have this row
}

// item is one value: a text, an uploaded file, or the result of a row of another sweep. The zero item is no value.
type item struct {
	Text string `json:"text,omitempty"` // in its standard spelling; the name of a file; the name of the other row
	URL  string `json:"url,omitempty"`  // of an input. It can have a key, which Text has not

	KeyPortal string `json:"portal,omitempty"` // as in command.Input; from feature level 13

	Path        string `json:"path,omitempty"` // on the user's machine
	SHA256      string `json:"sha256,omitempty"`
	Size        int64  `json:"size,omitempty"`
	ContentType string `json:"type,omitempty"`
	IsFolder    bool   `json:"folder,omitempty"`

	Sweep  string `json:"sweep,omitempty"` // its id
	Row    uint32 `json:"row,omitempty"`
	Result string `json:"result,omitempty"`

	// Gathers has the id of the sweep that Text gathers, and its number of rows. So a sweep that has grown is another value.
	Gathers string `json:"gathers,omitempty"`
}

// equal reports whether two items are equal, apart from what no job gets.
func (a item) equal(b item) bool {
	a.Path, a.ContentType = b.Path, b.ContentType
	a.KeyPortal = b.KeyPortal
	return a == b
}

// size returns about how many bytes an item needs in a plan.
func (it item) size() int {
	return len(it.Text) + len(it.URL) + len(it.Path) + len(it.SHA256) + len(it.Sweep) + len(it.Result) +
		len(it.KeyPortal) + 16
}

// size returns about how many bytes a row needs in a plan.
func (r *planRow) size() int {
	bytes := r.Cells.size() + r.Kept.size()
	for _, changes := range []map[string][]string{r.Changes, r.Settings} {
		for _, texts := range changes {
			for _, text := range texts {
				bytes += item{Text: text}.size()
			}
		}
	}
	return bytes
}

var errValuesTooLarge = fmt.Errorf("%w: the values of all rows total more than %d MiB; if a value is the same in "+
	"all rows, give it as a fixed value", command.ErrTooLarge, maxValueBytes>>20)

// checkSize refuses a plan before it is encoded, because rows that share a value in memory do not in JSON. It counts
// the memory for the JSON of the largest row.
func (p *plan) checkSize(counted *meter.Meter) error {
	all, largest := 0, 0
	for i := range p.Rows {
		bytes := p.Rows[i].size()
		if all, largest = all+bytes, max(largest, bytes); all > maxValueBytes {
			return errValuesTooLarge
		}
	}
	for it := range p.items(nil) {
		largest += it.size()
	}
	return counted.Take(jsonMemory * (largest + p.Split.size()))
}

// jsonMemory is the memory for encoding one byte: it can become six, in a buffer that doubles and is copied.
const jsonMemory = 18

// secret is an encrypted file with the values of a parameter.
type secret struct {
	Name   string `json:"name"`
	SHA256 string `json:"sha256"`
	Size   int64  `json:"size"`
}

func (s secret) parameter() *command.Parameter {
	return &command.Parameter{Name: s.Name, Secret: true, Sha256: s.SHA256, Size: s.Size}
}

func textItems(texts []string) (items []item) {
	for _, text := range texts {
		items = append(items, item{Text: text})
	}
	return items
}

func itemTexts(items []item) (texts []string) {
	for _, it := range items {
		texts = append(texts, it.Text)
	}
	return texts
}

// given returns what a submit has given a row for a name.
func (p *plan) given(r *planRow, name string) []item {
	column := slices.Index(p.Columns, name)
	if column < 0 {
		return p.Fixed[name]
	}
	if it := r.Cells.at(column); it != (item{}) {
		return []item{it}
	}
	return nil
}

// value returns what the job of a row gets for a name.
func (p *plan) value(r *planRow, name string) []item {
	if texts, isChanged := r.Changes[name]; isChanged {
		return textItems(texts)
	}
	return p.given(r, name)
}

// sourcesOf returns the sources of a script for the job of a row.
func (p *plan) sourcesOf(r *planRow) string { return cmp.Or(r.Sources, p.Sources) }

// names returns all names for which a row can have a value.
func (p *plan) names(r *planRow) []string {
	names := slices.Concat(p.Columns, slices.Collect(maps.Keys(p.Fixed)), slices.Collect(maps.Keys(r.Changes)))
	slices.Sort(names)
	return slices.Compact(names)
}

// request returns the request for the job of a row, without secrets and without the results of other rows.
func (p *plan) request(r *planRow) (jobs.Request, error) {
	request := jobs.Request{Parameters: map[string][]string{}, Row: r.Name}
	for _, name := range p.names(r) {
		p.addTo(&request, name, p.value(r, name))
	}

	var err error
	request.Values, err = setting.Take(func(field string) []string {
		if texts, isChanged := r.Settings[field]; isChanged {
			return texts
		}
		return p.Settings[field]
	})
	return request, err
}

// addTo gives a request the values for a name, except the results of other rows.
func (p *plan) addTo(request *jobs.Request, name string, items []item) {
	for _, it := range items {
		switch {
		case it.SHA256 != "":
			request.Uploads = append(request.Uploads, p.upload(name, it))
		case it.Sweep == "":
			request.Parameters[name] = append(request.Parameters[name], cmp.Or(it.URL, it.Text))
		}
	}
}

func (p *plan) upload(name string, it item) jobs.Upload {
	u := jobs.Upload{
		Name: name, FileName: it.Text, ContentType: it.ContentType, Content: content.File{SHA256: it.SHA256, Size: it.Size},
	}
	if it.IsFolder {
		u.Folder = p.Folders[it.SHA256]
	}
	return u
}

// items iterates over the fixed values, and over those of some rows.
func (p *plan) items(rows []int) iter.Seq[item] {
	return func(yield func(item) bool) {
		for _, list := range p.Fixed {
			for _, it := range list {
				if !yield(it) {
					return
				}
			}
		}
		for _, i := range rows {
			for _, it := range p.Rows[i].Cells.all() {
				if !yield(it) {
					return
				}
			}
		}
	}
}

// files returns the stored files that some rows need, with their names.
func (p *plan) files(rows []int) map[content.File]string {
	files, listed := map[content.File]string{}, map[string]bool{}
	if p.Split.isPending() {
		addFiles(files, p.Split.Request.Files)
	}
	for it := range p.items(rows) {
		if it.SHA256 != "" && !it.IsFolder {
			files[content.File{SHA256: it.SHA256, Size: it.Size}] = it.Text
		}
		if !it.IsFolder || listed[it.SHA256] {
			continue
		}
		listed[it.SHA256] = true
		for _, e := range p.Folders[it.SHA256] {
			if e.SHA256 != "" {
				files[content.File{SHA256: e.SHA256, Size: e.Size}] = e.Path
			}
		}
	}
	return files
}

// countSourceRows returns for each source how many of its rows the plan knows. A source adds new rows at its end.
func (p *plan) countSourceRows() map[string]int {
	rows := map[string]int{}
	for i := range p.Rows {
		for _, it := range p.Rows[i].Cells.all() {
			if it.Sweep != "" {
				rows[it.Sweep] = max(rows[it.Sweep], int(it.Row)+1)
			}
		}
	}
	return rows
}

func isResource(name string) bool { return strings.HasPrefix(name, definition.ResourcePrefix) }
