package rocrate

import (
	"fmt"
	"net/url"
	"path"
	"slices"

	"consort/shared/study"
)

// Citation is what its authors state about a crate. Nobody signs it.
type Citation struct {
	Title    string         `json:"title,omitempty"`
	Authors  []study.Author `json:"authors,omitempty"`
	Licences []string       `json:"licences,omitempty"` // SPDX expressions or URLs; a reader may choose any of them
}

// Cite sets the citation, and words the methods and references for the crate. Call it after AddSource.
func (s *Study) Cite(c Citation) {
	for i, code := range s.Codes {
		if s.Source(code.Ref) == nil { // its lock is not published either
			s.Codes[i].Dependencies = nil
		}
	}
	s.Citation = c
	s.Methods = study.Methods(&s.Study)

	const mostAddresses = 100
	rest := ""
	if len(s.Addresses) > mostAddresses {
		s.Addresses = s.Addresses[:mostAddresses]
		rest = "\n% The records of the jobs have further addresses.\n"
	}
	s.BibTeX = study.BibTeX(&s.Study, c.Title, c.Authors) + rest
}

func (s *Study) title() string {
	if s.Citation.Title != "" {
		return s.Citation.Title
	}

	const mostNames = 4
	var names []string
	for _, subject := range s.AllSubjects() {
		name := path.Base(subject.Path)
		if !subject.IsFile() {
			name = "the results of " + study.StepLabel(&s.Study, &s.Steps[subject.Step])
		}
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	if len(names) > mostNames {
		names = append(names[:mostNames-1], study.Count(len(names)-mostNames+1, "more result"))
	}
	return "The workflow behind " + study.InWords(names)
}

// Licences returns the authors' licences, or else the one that the last code states for its results.
func (s *Study) Licences() []string {
	if len(s.Citation.Licences) > 0 {
		return s.Citation.Licences
	}

	licence := ""
	for _, code := range s.Codes {
		if s.Steps[len(s.Steps)-1].Codes[code.Ref] > 0 {
			licence = code.ResultsLicence
		}
	}
	if licence == "" {
		return nil
	}
	return []string{licence}
}

// addAuthors returns the ids of the stated authors, or else that of the jobs' owner.
func (m *studyGraph) addAuthors(owner string) (ids []string) {
	for i, author := range m.Citation.Authors {
		id := study.ORCIDURL(author.ORCID)
		if id == "" || m.g.ids[id] { // a copied iD must not merge two authors
			id = fmt.Sprint("#author-", i+1)
		}

		e := entity{"@id": id, "@type": "Person", "name": author.Name}
		e.put("givenName", author.Given)
		e.put("familyName", author.Family)
		if author.IsOrganisation {
			e["@type"] = "Organization"
		} else if name := author.Affiliation; name != "" {
			e.link("affiliation", m.g.add(entity{"@id": "#affiliation-" + url.PathEscape(name), "@type": "Organization", "name": name}))
		}
		ids = append(ids, m.g.add(e))
	}
	if ids == nil {
		return []string{owner}
	}
	return ids
}

// noteSubject remembers the id of a result, if the crate was made for that file.
func (m *studyGraph) noteSubject(job string, item Item, id string) {
	for i, subject := range m.Subjects {
		if subject.Names(job, item.RecordFile) {
			m.subjectIDs[i] = id
		}
	}
}

// mainEntities returns the ids of the files among the subjects, in the author's order.
func (m *studyGraph) mainEntities() (ids []string) {
	for _, id := range m.subjectIDs {
		if id != "" && !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	return ids
}
