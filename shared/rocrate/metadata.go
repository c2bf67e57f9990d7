package rocrate

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"consort/shared/lazyregexp"
	"consort/shared/prov"
	"consort/shared/study"
)

// IRIs of the specifications that a crate conforms to.
const (
	contextCrate   = "https://w3id.org/ro/crate/1.1/context"
	contextRun     = "https://w3id.org/ro/terms/workflow-run/context"
	specCrate      = "https://w3id.org/ro/crate/1.1"
	profileProcess = "https://w3id.org/ro/wfrun/process/0.5"
	termsRun       = "https://w3id.org/ro/terms/workflow-run#"
)

// noLicence is the description of the licence if the definition has none, because RO-Crate requires one.
const noLicence = "No licence was declared for these results: ask their owner before using them."

const noLicenceID = "#no-licence"

// entity is an item of the JSON-LD graph. Properties without a value are left out.
type entity map[string]any

func (e entity) id() string { return e["@id"].(string) }

// prose is a value in Consort's own words. The check of a crate ignores prose, so its wording can change.
type prose string

// reference is a value that names another entity.
type reference struct {
	ID string `json:"@id"`
}

// put sets a property, unless the text is empty.
func (e entity) put(key, text string) {
	if text != "" {
		e[key] = text
	}
}

// link sets a property to references. A single one is not in a list.
func (e entity) link(key string, ids ...string) {
	refs := make([]reference, 0, len(ids))
	for _, id := range ids {
		refs = append(refs, reference{id})
	}
	switch len(refs) {
	case 0:
	case 1:
		e[key] = refs[0]
	default:
		e[key] = refs
	}
}

func newEntity(id, typ string) entity { return entity{"@id": id, "@type": typ} }

// writeMetadata writes ro-crate-metadata.json, one entity after the other.
func (p *plan) writeMetadata(w io.Writer) error {
	g := beginMetadata(w)
	p.addRoot(g)
	p.addAction(g)
	p.addDefinition(g)

	for _, in := range p.inputs {
		p.addInput(g, in)
	}
	for _, f := range p.files {
		p.addFile(g, f)
	}
	for _, d := range p.folders {
		p.addFolder(g, d)
	}

	for i, f := range p.documents {
		e := fileEntity(f)
		e.put("description", p.Documents[i].Description)
		e.link("about", p.jobIRI())
		g.add(e)
	}

	return g.end()
}

func beginMetadata(w io.Writer) *entityWriter {
	g := &entityWriter{out: w, ids: map[string]bool{}}
	_, g.err = fmt.Fprintf(w, "{\"@context\": [%q, %q],\n\"@graph\": [", contextCrate, contextRun)
	g.addDescriptor()
	return g
}

func (g *entityWriter) addDescriptor() {
	descriptor := newEntity(metadataFile, "CreativeWork")
	descriptor.link("about", "./")
	descriptor.link("conformsTo", specCrate)
	g.add(descriptor)
}

func (g *entityWriter) end() error {
	if g.err == nil {
		_, g.err = io.WriteString(g.out, "\n]}\n")
	}
	if g.err != nil {
		return fmt.Errorf("writing the metadata: %w", g.err)
	}
	return nil
}

// entityWriter writes entities. It ignores an entity whose id was already written, and everything after an error.
type entityWriter struct {
	out   io.Writer
	visit func(entity) error // if set, it receives the entities in place of out
	ids   map[string]bool
	err   error

	scratch bytes.Buffer
}

// add writes an entity and returns its id.
func (g *entityWriter) add(e entity) string {
	id := e.id()
	if !g.ids[id] {
		g.ids[g.write(e)] = true
	}
	return id
}

// write is add for an entity that no other has the id of.
func (g *entityWriter) write(e entity) string {
	id := e.id()
	if g.err != nil {
		return id
	}
	if g.visit != nil {
		g.err = g.visit(e)
		return id
	}

	if len(g.ids) > 0 {
		g.writeText(",")
	}
	separator := "\n{"
	for _, key := range slices.Sorted(maps.Keys(e)) {
		g.writeText(separator)
		g.writeValue(key)
		g.writeText(":")
		g.writeValue(e[key])
		separator = ","
	}
	g.writeText("}")
	return id
}

// writeValue writes a value as JSON. It writes references one by one, because a list can name all files of a job.
func (g *entityWriter) writeValue(value any) {
	if refs, _ := value.([]reference); len(refs) > 0 {
		separator := "["
		for _, r := range refs {
			g.writeText(separator)
			g.writeValue(r)
			separator = ","
		}
		g.writeText("]")
		return
	}

	if g.err != nil {
		return
	}
	g.scratch.Reset()
	j := json.NewEncoder(&g.scratch)
	j.SetEscapeHTML(false)
	if g.err = j.Encode(value); g.err == nil {
		_, g.err = g.out.Write(bytes.TrimRight(g.scratch.Bytes(), "\n"))
	}
}

func (g *entityWriter) writeText(text string) {
	if g.err == nil {
		_, g.err = io.WriteString(g.out, text)
	}
}

// addValue adds a PropertyValue and returns its id.
func (g *entityWriter) addValue(id, name, value, unit string) string {
	e := newEntity(id, "PropertyValue")
	e["name"], e["value"] = prose(name), value
	e.put("unitText", unit)
	return g.add(e)
}

func (p *plan) jobIRI() string { return p.iri(prov.JobID(p.Job.ID)) }

// definitionTitle returns title and version of the definition.
func (p *plan) definitionTitle() string {
	d := &p.Job.Definition
	return strings.TrimSpace(cmp.Or(d.Title, d.Name) + " " + d.Version)
}

// summary describes the job in one sentence.
func (p *plan) summary() string {
	text := fmt.Sprintf("Job %s of %s %s, %s", p.Job.ID, p.Job.Definition.Name, p.Job.Definition.Version, p.Job.Phase)
	if p.attempt != nil && p.attempt.Site != "" {
		text += " at " + p.attempt.Site
	}
	if n := p.Job.CountAttempts(); n > 1 {
		text += fmt.Sprintf(" after %d attempts", n)
	}
	if p.Job.ReusedFrom != "" {
		text += "; its results are those of job " + p.Job.ReusedFrom
	}
	return text + "."
}

func (p *plan) addRoot(g *entityWriter) {
	e := newEntity("./", "Dataset")
	e["name"] = cmp.Or(p.Name, p.definitionTitle()+": "+p.Job.ID)
	e["description"] = cmp.Or(p.Description, p.summary())
	e["datePublished"] = timeText(firstTime(p.Published, p.time))
	e.put("identifier", p.jobIRI())
	e.link("conformsTo", profileProcess)
	e.link("author", p.addOwner(g))
	e.link("mentions", p.jobIRI())

	var parts []string
	for _, in := range p.inputs {
		parts = append(parts, in.id)
	}
	for _, f := range p.documents {
		parts = append(parts, f.id)
	}
	e.link("hasPart", append(parts, p.resultIDs()...)...)
	g.addRoot(e, p.Job.Definition.ResultsLicence)
}

// addRoot adds the root with its licence and its profile.
func (g *entityWriter) addRoot(e entity, licences ...string) {
	if cmp.Or(licences...) != "" {
		g.addLicence(e, licences...)
	} else {
		none := newEntity(noLicenceID, "CreativeWork")
		none["name"], none["description"] = prose("No licence"), prose(noLicence)
		g.add(none)
		e.link("license", noLicenceID)
	}

	g.add(e)

	profile := newEntity(profileProcess, "CreativeWork")
	profile["name"], profile["version"] = prose("Process Run Crate"), "0.5"
	g.add(profile)
}

// resultIDs returns the ids of the results and logs.
func (p *plan) resultIDs() []string {
	var ids []string
	for _, f := range p.files {
		ids = append(ids, f.id)
	}
	for _, d := range p.folders {
		ids = append(ids, d.id)
	}
	return ids
}

// spdxID matches one licence of the SPDX list, but no expression with several.
var spdxID = lazyregexp.New(`^[A-Za-z0-9.-]+$`)

// licenceURL returns the address of a licence's text, or "".
func licenceURL(licence string) string {
	if spdxID.MatchString(licence) && !strings.HasPrefix(licence, "LicenseRef-") {
		return "https://spdx.org/licenses/" + licence
	}
	return webAddress(licence)
}

// addLicence sets the licences of an entity. Each is an SPDX expression or a URL.
func (g *entityWriter) addLicence(of entity, licences ...string) {
	var ids []string
	for _, licence := range licences {
		e := newEntity(cmp.Or(licenceURL(licence), "#"+url.PathEscape(licence)), "CreativeWork")
		e["name"] = licence
		e["description"] = prose("A licence, as an SPDX expression: " + licence)
		if webAddress(licence) != "" {
			e["description"] = prose("The licence at " + licence)
		}
		ids = append(ids, g.add(e))
	}
	of.link("license", ids...)
}

// addPerson adds a person and returns the id: the ORCID, or else the given one.
func (g *entityWriter) addPerson(id, name, orcidText string) string {
	e := newEntity(cmp.Or(study.ORCIDURL(orcidText), id), "Person")
	e["name"] = name
	return g.add(e)
}

// anonymous is the name of the owner of jobs without one, as in the provenance.
const anonymous = "anonymous"

func (p *plan) addOwner(g *entityWriter) string {
	u := p.Job.Owner
	user := cmp.Or(u.ID, anonymous)
	return g.addPerson(p.iri(prov.UserID(user)), cmp.Or(u.Name, user), u.ORCID)
}

// addDefinition adds the definition as the application that ran.
func (p *plan) addDefinition(g *entityWriter) {
	d := &p.Job.Definition
	e := newEntity(p.definitionIRI(), "SoftwareApplication")
	e["name"] = cmp.Or(d.Title, d.Name)
	e["url"] = cmp.Or(webAddress(d.Doc), p.definitionIRI())
	e["softwareVersion"] = cmp.Or(d.Version, "unknown")
	e.put("description", d.Description)
	e.put("sha256", d.Digest)
	if d.CodeLicence != "" {
		g.addLicence(e, d.CodeLicence)
	}

	var authors, contributors, works []string
	for i, who := range d.People {
		id := g.addPerson("#person-"+strconv.Itoa(i+1), who.Name, who.ORCID)
		switch who.Role {
		case "", "Author", "Creator":
			authors = append(authors, id)
		default:
			contributors = append(contributors, id)
		}
	}
	for _, cite := range d.Cite {
		works = append(works, g.addCitation(cite))
	}

	e.link("author", authors...)
	e.link("contributor", contributors...)
	e.link("citation", works...)
	e.link("softwareRequirements", p.addSoftware(g)...)
	g.add(e)
}

// addSoftware adds the programs that the site reported for the code.
func (p *plan) addSoftware(g *entityWriter) []string {
	if p.attempt == nil {
		return nil
	}
	var ids []string
	for _, s := range p.attempt.Software {
		id := p.iri(prov.SoftwareID(s.Name, s.Version))
		e := newEntity(id, "SoftwareApplication")
		e["name"], e["url"], e["softwareVersion"] = s.Name, id, cmp.Or(s.Version, "unknown")
		e.put("sha256", strings.TrimPrefix(s.Digest, "sha256:"))
		e.put("description", s.Comment)
		ids = append(ids, g.add(e))
		for _, pkg := range s.Packages {
			e := newEntity(id+"/"+pkg.SHA256, "SoftwareApplication")
			e["name"], e["url"], e["softwareVersion"], e["sha256"] = pkg.Name, id, cmp.Or(pkg.Version, "unknown"), pkg.SHA256
			ids = append(ids, g.add(e))
		}
	}
	return ids
}

// addCitation adds a work to cite, such as "doi:10.1000/182", and returns its id.
func (g *entityWriter) addCitation(cite string) string {
	e := newEntity(cmp.Or(study.CitationURL(cite), "#"+url.PathEscape(cite)), "ScholarlyArticle")
	e["name"] = cite
	return g.add(e)
}

// definitionIRI returns the IRI of the version of the definition.
func (p *plan) definitionIRI() string {
	return p.iri(prov.DefinitionID(p.Job.Definition.Name, p.Job.Definition.Version))
}

func fileEntity(f file) entity {
	e := newEntity(f.id, "File")
	e.put("name", f.name)
	e["encodingFormat"] = f.mediaType
	if f.mediaType == "" {
		e["encodingFormat"] = guessMediaType(f.name)
	}
	e.put("sha256", f.sha256)
	e.put("description", f.note)
	if f.size != nil {
		e["contentSize"] = strconv.FormatInt(*f.size, 10)
	}
	return e
}

func (p *plan) addFile(g *entityWriter, f file) {
	e := fileEntity(f)
	if f.url != "" && f.url != f.id {
		e["contentUrl"] = f.url
	}
	p.addDestruction(e)
	g.add(e)
}

// addDestruction adds to the description of a file that it was deleted.
func (p *plan) addDestruction(e entity) {
	t := p.Job.Destroyed
	if t.IsZero() {
		return
	}
	text := "Destroyed on " + timeText(t)
	if p.Job.Reason != "" {
		text += ": " + p.Job.Reason
	}
	if note, ok := e["description"].(string); ok {
		text = note + " " + text
	}
	e["description"] = text + "."
}

func (p *plan) addFolder(g *entityWriter, d folder) {
	e := newEntity(d.id, "Dataset")
	e["name"] = d.name
	var parts []string
	for _, f := range d.files {
		p.addFile(g, f)
		parts = append(parts, f.id)
	}
	e.link("hasPart", parts...)
	e.put("description", d.note)
	p.addDestruction(e)
	g.add(e)
}

func (p *plan) addInput(g *entityWriter, in input) {
	e := fileEntity(file{
		id: in.id, name: cmp.Or(in.facts.Name, in.facts.Result, in.facts.Role), mediaType: in.facts.MediaType,
		sha256: in.facts.SHA256, size: in.facts.Size,
	})
	use := "Input " + in.facts.Role
	if in.isDoubtful {
		use += ", which may have been read"
	}
	use += ". "
	if in.facts.Unhashed {
		e["@type"] = "Dataset"
		delete(e, "encodingFormat")
		use += prov.UnhashedNote + " "
	}
	e["description"] = strings.TrimSpace(use + retractionNote(in.facts.Retracted))
	g.add(e)
}

// timeText formats a time as the profile recommends: with milliseconds and a numeric offset.
func timeText(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.000-07:00") }
