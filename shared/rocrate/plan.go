package rocrate

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"consort/shared/prov"
)

// file is a result, a member of a collection, a log or a document.
type file struct {
	id             string // of the entity in the metadata
	path           string // in the zip file, or "" if it is not there
	url            string
	result, member string // id of the result, and path in the collection
	name           string
	mediaType      string
	sha256         string
	size           *int64
	note           string // for people
}

// provenanceLog is the log with the provenance that the code wrote.
const provenanceLog = "provenance"

// folder is a collection.
type folder struct {
	id, path string
	name     string
	note     string
	files    []file
}

// input is an input file of the job.
type input struct {
	id         string
	facts      *prov.Input
	isDoubtful bool // a script may have read it
}

// plan has the id and path of everything in the crate.
type plan struct {
	*Crate
	namespaces map[string]string // IRIs by prefix
	time       time.Time         // of all files in the zip file
	attempt    *prov.Attempt     // see decisiveAttempt
	usedIDs    map[string]bool
	paths      pathSet
	inputs     []input
	files      []file // results with one file, then logs
	folders    []folder
	documents  []file // their size and SHA-256 are known after writing
}

func newPlan(c *Crate) (*plan, error) {
	job := &c.Job
	if job.ID == "" || job.Definition.Name == "" {
		return nil, fmt.Errorf("%w: a job id and a definition are needed", ErrIncomplete)
	}
	namespaces, err := prov.Namespaces(c.Authority)
	if err != nil {
		return nil, err
	}

	p := &plan{Crate: c, namespaces: map[string]string{}, usedIDs: map[string]bool{}, paths: pathSet{}}
	for _, ns := range namespaces {
		p.namespaces[ns.Prefix] = ns.IRI
	}
	if p.time = firstTime(job.Ended, job.Started, job.Created, c.Published); p.time.IsZero() {
		return nil, fmt.Errorf("%w: the job has no time", ErrIncomplete)
	}

	p.attempt = decisiveAttempt(job.Attempts)
	for i := range job.Inputs {
		p.planInput(&job.Inputs[i], false)
	}
	for i, f := range job.Project.Files {
		p.planInput(&job.Project.Files[i].Input, f.Access != prov.AccessRead)
	}
	for i := range job.Results {
		p.planResult(&job.Results[i])
	}

	for _, l := range job.Logs {
		f := file{result: l.ID, name: l.ID + ".log", mediaType: "text/plain", sha256: l.SHA256, size: l.Size}
		if l.ID == provenanceLog {
			f.name, f.mediaType = l.ID+".json", "application/json"
		}
		if l.Size != nil && l.FullSize > *l.Size {
			f.note = fmt.Sprintf("A part of the %d bytes that the code wrote.", l.FullSize)
		}
		p.files = append(p.files, p.planFile(f))
	}

	for _, d := range c.Documents {
		path := p.paths.chooseFile("provenance", d.Name)
		p.documents = append(p.documents, file{id: relative(path), path: path, name: d.Name, mediaType: d.MediaType})
	}
	p.usedIDs, p.paths = nil, nil // they are large, and the plan is complete
	return p, nil
}

func firstTime(times ...time.Time) time.Time {
	for _, t := range times {
		if !t.IsZero() {
			return t.UTC()
		}
	}
	return time.Time{}
}

// decisiveAttempt returns the committed attempt, or else the last one that started, or else nil.
func decisiveAttempt(attempts []prov.Attempt) *prov.Attempt {
	var last *prov.Attempt
	for i := range attempts {
		a := &attempts[i]
		if a.Outcome == prov.OutcomeCommitted {
			return a
		}
		if !a.Started.IsZero() {
			last = a
		}
	}
	return last
}

func (p *plan) iri(q prov.QName) string { return p.namespaces[q.Prefix] + q.Local }

// chooseID returns the first of the wanted ids that is free, or else the last one.
func (p *plan) chooseID(wanted ...string) string {
	for _, id := range wanted {
		if id != "" && !p.usedIDs[id] {
			p.usedIDs[id] = true
			return id
		}
	}
	return wanted[len(wanted)-1]
}

// planInput chooses the id of an input: its public address, or else the IRI of its entity.
func (p *plan) planInput(in *prov.Input, isDoubtful bool) {
	var address, entity string
	switch {
	case in.Job != "":
		entity = p.iri(prov.ResultID(in.Job, in.Result))
	case in.Owner != nil:
		entity = p.iri(prov.ProjectFileID(*in.Owner, in.SHA256, in.Name))
	case in.URL != "":
		address, entity = webAddress(prov.PublicURL(in.URL)), p.iri(prov.ExternalID(in.URL, in.SHA256))
	default:
		entity = p.iri(prov.UploadID(in.Upload))
	}
	if p.usedIDs[entity] {
		return // the same file in another role is already there
	}
	p.inputs = append(p.inputs, input{p.chooseID(address, entity), in, isDoubtful})
}

// webAddress returns an absolute address that is a valid id, or "".
func webAddress(s string) string {
	u, err := url.Parse(s)
	if err != nil || u.Host == "" || !slices.Contains([]string{"https", "http", "ftp", "s3"}, u.Scheme) {
		return ""
	}
	return escapeIRI(u.String())
}

// escapeIRI escapes the characters that an IRI cannot contain (RFC 3987). It does not change escapes.
func escapeIRI(s string) string {
	var b strings.Builder
	for i := range len(s) {
		if c := s[i]; c <= ' ' || c >= 0x7f || strings.IndexByte("\"<>\\^`{|}", c) >= 0 {
			fmt.Fprintf(&b, "%%%02X", c)
		} else {
			b.WriteByte(c)
		}
	}
	return b.String()
}

// planResult adds a result as a file or a folder.
func (p *plan) planResult(r *prov.Result) {
	if !r.Collection && len(r.Members) == 0 {
		p.files = append(p.files, p.planFile(file{
			result: r.ID, name: cmp.Or(r.Name, r.ID), mediaType: r.MediaType, sha256: r.SHA256, size: r.Size,
			note: retractionNote(r.Retracted),
		}))
		return
	}
	f := folder{
		id: p.chooseID(p.iri(prov.ResultID(p.Job.ID, r.ID))), name: cmp.Or(r.Name, r.ID),
		note: retractionNote(r.Retracted),
	}
	if p.packsFiles() {
		f.path = p.paths.chooseFolder(r.ID)
		f.id = p.chooseID(relative(f.path))
	}
	for i := range r.Members {
		m := &r.Members[i]
		f.files = append(f.files, p.planFile(file{
			result: r.ID, member: m.Path, name: m.Path, mediaType: m.MediaType, sha256: m.SHA256, size: m.Size,
		}))
	}
	p.folders = append(p.folders, f)
}

// retractionNote warns people not to use a file.
func retractionNote(r *prov.Retraction) string {
	if r == nil {
		return ""
	}
	text := "Retracted on " + timeText(r.Time)
	if r.By != "" {
		text += " by " + r.By
	}
	if r.Reason != "" {
		text += ": " + r.Reason
	}
	return text + "."
}

// packsFiles reports whether the zip file contains the files of the job.
func (p *plan) packsFiles() bool { return p.Open != nil && p.Job.Destroyed.IsZero() }

// planFile chooses the path and the id of a file. The id is its path in the zip file, or else its address, or else
// the IRI of its entity.
func (p *plan) planFile(f file) file {
	entity := prov.ResultID(p.Job.ID, f.result)
	if f.member != "" {
		entity = prov.MemberID(p.Job.ID, f.result, f.member)
	}
	if p.URL != nil && p.Job.Destroyed.IsZero() {
		f.url = webAddress(p.URL(f.result, f.member))
	}
	if p.packsFiles() {
		f.path = p.paths.chooseFile("data", f.result, f.name)
		f.id = p.chooseID(relative(f.path))
		return f
	}
	f.id = p.chooseID(f.url, p.iri(entity))
	return f
}

// relative returns the id of a file in the zip file.
func relative(path string) string { return (&url.URL{Path: path}).EscapedPath() }
