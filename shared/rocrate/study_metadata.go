package rocrate

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"consort/shared/prov"
	"consort/shared/study"
	"consort/shared/userapi"
)

// studyGraph writes ro-crate-metadata.json of a study. It keeps only ids, so the root comes last.
type studyGraph struct {
	*Study
	*contents
	g              *entityWriter
	names          *plan // only for its iri
	parts, actions []string
	made           map[madeFile]string // ids
	groups         [][]string          // ids for the groups of files of the current step
	subjectIDs     []string            // as in Subjects
}

func (s *Study) writeMetadata(to io.Writer, c *contents) error {
	g := beginMetadata(to)
	if err := s.addEntities(g, c); err != nil {
		return err
	}
	return g.end()
}

// addEntities also tells Check what the metadata of any published crate must state. So mark English as prose; a change
// of any other value needs a new StudyFormat.
func (s *Study) addEntities(g *entityWriter, c *contents) error {
	namespaces, err := prov.Namespaces(s.Authority)
	if err != nil {
		return err
	}
	m := &studyGraph{Study: s, contents: c, g: g, names: &plan{namespaces: map[string]string{}}, made: map[madeFile]string{}}
	m.subjectIDs = make([]string, len(s.Subjects))
	for _, ns := range namespaces {
		m.names.namespaces[ns.Prefix] = ns.IRI
	}
	for i := range s.Codes {
		m.addCode(i)
	}
	owner := ""
	for step := range s.Steps {
		m.groups = nil
		err := s.EachJob(step, func(j JobItems) error {
			owner = m.addJob(j)
			return m.g.err
		})
		if err != nil {
			return err
		}
	}
	for _, d := range c.documents {
		m.parts = append(m.parts, m.g.add(fileEntity(d)))
	}
	page := fileEntity(file{id: pageFile, mediaType: "text/html"})
	page["name"] = prose("A page for people")
	m.parts = append(m.parts, m.g.add(page))

	root := newEntity("./", "Dataset")
	root["name"], root["description"], root["datePublished"] = prose(s.title()), s.Methods, timeText(s.ended())
	root.link("conformsTo", profileProcess)
	root.link("author", m.addAuthors(owner)...)
	root.link("mainEntity", m.mainEntities()...)
	root.link("mentions", m.actions...)
	root.link("hasPart", m.parts...)
	m.g.addRoot(root, s.Licences()...)
	return m.g.err
}

// addItem returns the id of a file: its place, that of the same content, or else an address that names its SHA-256.
func (m *studyGraph) addItem(item Item) string {
	f := file{id: m.idOf(item.SHA256), name: item.Path, mediaType: item.ContentType, sha256: item.SHA256, size: &item.Size}
	write := m.g.add
	switch isHere := m.hasPlace(item.Place); {
	case isHere && item.Kind == OfResult:
		f.id, write = relative(item.Place), m.g.write
	case isHere:
		f.id = relative(item.Place)
	case m.byHash[item.SHA256] != "":
		return f.id
	default:
		f.note = "This file is not in the crate."
	}
	if e := fileEntity(f); !m.g.ids[f.id] {
		if f.note != "" {
			e["description"] = prose(f.note)
		}
		if item.Input != nil {
			e.put("contentUrl", webAddress(item.Input.URL))
		}
		m.parts = append(m.parts, write(e))
	}
	return f.id
}

func (m *studyGraph) idOf(sha string) string {
	if place := m.byHash[sha]; place != "" {
		return relative(place)
	}
	return m.names.iri(prov.ContentID(sha))
}

func (m *studyGraph) codeIRI(ref string) string {
	name, version, _ := strings.Cut(ref, "@")
	return m.names.iri(prov.DefinitionID(name, version))
}

func (m *studyGraph) addCode(i int) {
	code := &m.Codes[i]
	name, version := study.SplitRef(code.Ref)
	e := newEntity(m.codeIRI(code.Ref), "SoftwareApplication")
	e["name"], e["softwareVersion"], e["sha256"] = name, version, code.Digest
	e["url"] = cmp.Or(webAddress(code.Doc), m.codeIRI(code.Ref))
	if e.put("description", cmp.Or(code.Command, code.Title)); code.CodeLicence != "" {
		m.g.addLicence(e, code.CodeLicence)
	}
	var authors, works, files []string
	for _, author := range code.Authors {
		authors = append(authors, m.g.addPerson(m.names.iri(prov.PersonID(author, "")), author, ""))
	}
	for _, cite := range code.Cite {
		works = append(works, m.g.addCitation(cite))
	}
	for _, item := range m.CodeItems(i) {
		files = append(files, m.addItem(item))
	}
	e.link("author", authors...)
	e.link("citation", works...)
	e.link("hasPart", files...)
	m.g.add(e)
}

// addJob returns the id of its owner.
func (m *studyGraph) addJob(j JobItems) string {
	var results, notes []string
	members := map[*userapi.RecordInput][]string{}
	for _, item := range j.Items {
		if id := m.addItem(item); item.Kind == OfResult {
			results = append(results, id)
			m.noteResult(j, item, id)
			m.noteSubject(j.ID, item, id)
		} else if item.Input.IsList {
			members[item.Input] = append(members[item.Input], id)
		}
	}
	e, user := newEntity(m.names.iri(prov.JobID(j.ID)), "CreateAction"), cmp.Or(j.Owner, anonymous)
	if results == nil {
		e["@type"] = "ActivateAction"
	}
	e["name"] = prose(strings.TrimSpace(study.Title(&m.Steps[j.Step]) + " " + j.Row))
	e["description"], e["actionStatus"] = describeJob(j), statusCompleted
	e["startTime"], e["endTime"] = timeText(firstTime(j.Started, j.Created)), timeText(j.Ended)
	owner := m.g.addPerson(m.names.iri(prov.UserID(user)), user, "")
	if j.Site != "" {
		e.link("participant", m.g.add(entity{"@id": m.names.iri(prov.SiteID(j.Site)), "@type": "Organization", "name": j.Site}))
	}
	for i, note := range j.Notes {
		notes = append(notes, m.g.addValue(fmt.Sprintf("#%s-note-%d", j.ID, i+1), "note", note, ""))
	}
	read, ofProject := m.addProject(j)
	e.link("agent", owner)
	e.link("instrument", m.codeIRI(j.Code))
	e.link("object", append(m.addObjects(j, members), read...)...)
	e.link("result", results...)
	e.link("additionalProperty", append(notes, ofProject...)...)
	m.actions = append(m.actions, m.g.write(e))
	return owner
}

func (m *studyGraph) addObjects(j JobItems, members map[*userapi.RecordInput][]string) (ids []string) {
	for i, in := range j.Inputs {
		id := m.idOf(in.SHA256)
		if in.IsList && !m.g.ids[id] {
			e := entity{"@id": id, "@type": "Dataset", "name": in.FileName}
			e.link("hasPart", members[&j.Inputs[i]]...)
			m.parts = append(m.parts, m.g.add(e))
		}
		if in.SHA256 != "" {
			ids = append(ids, id)
		}
	}
	for _, p := range slices.Concat(j.Values, j.Defaults) {
		e := entity{"@id": m.names.iri(prov.ParameterID(j.ID, p.Name)), "@type": "PropertyValue", "name": p.Name}
		switch len(p.Values) {
		case 0:
			e["description"] = prose("A secret: its value is not recorded.")
		case 1:
			e["value"] = p.Values[0]
		default:
			e["value"] = p.Values
		}
		ids = append(ids, m.g.write(e))
	}
	return ids
}
