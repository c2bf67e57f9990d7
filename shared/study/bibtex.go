package study

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"consort/shared/lazyregexp"
	"consort/shared/userapi"
)

var (
	notInKey = lazyregexp.New(`[^A-Za-z0-9:./-]`)
	asLaTeX  = strings.NewReplacer(`\`, `\textbackslash{}`, "{", `\textbraceleft{}`, "}", `\textbraceright{}`, "&", `\&`,
		"%", `\%`, "$", `\$`, "#", `\#`, "_", `\_`, "~", `\textasciitilde{}`, "^", `\textasciicircum{}`).Replace
	asVerbatim = strings.NewReplacer(`\`, "%5C", "{", "%7B", "}", "%7D", "^", "%5E", " ", "%20").Replace
)

// BibTeX returns an entry for each code, for each work that it cites, and for each address. An entry has only what the
// definition states, so a paper has only its identifier. Scripts get the title and authors of their project, if known.
func BibTeX(s *userapi.Study, title string, authors []Author) string {
	b := bibliography{isKnown: map[string]bool{}, keys: map[string]int{}}
	steps := map[string][]userapi.Step{} // by code
	for _, step := range s.Steps {
		for ref := range step.Codes {
			steps[ref] = append(steps[ref], step)
		}
	}

	for _, c := range s.Codes {
		if isScript(&c) {
			b.addScript(&c, steps[c.Ref], title, authors)
		} else {
			b.addCode(&c)
		}
	}
	for i, address := range s.Addresses {
		b.add(address, fmt.Sprint("data-", i+1), "howpublished", asLaTeX(address), "url", asVerbatim(address))
	}
	return strings.Join(b.entries, "\n")
}

type bibliography struct {
	entries []string
	isKnown map[string]bool // by the name of a work
	keys    map[string]int
}

// add takes the names and values of fields in turn.
func (b *bibliography) add(name, key string, fields ...string) {
	if b.isKnown[name] {
		return
	}
	b.isKnown[name] = true

	key = notInKey.ReplaceAllString(key, "-")
	b.keys[strings.ToLower(key)]++
	if b.keys[strings.ToLower(key)] > 1 {
		key = fmt.Sprint(key, "-", len(b.entries))
	}

	text := "@misc{" + key + ",\n"
	for pair := range slices.Chunk(fields, 2) {
		if pair[1] != "" {
			text += fmt.Sprintf("  %s = {%s},\n", pair[0], pair[1])
		}
	}
	b.entries = append(b.entries, text+"}\n")
}

func (b *bibliography) addCode(c *userapi.StudyCode) {
	var authors []Author
	for _, name := range c.Authors {
		authors = append(authors, Author{Name: name})
	}
	name, version := SplitRef(c.Ref)
	b.add(c.Ref, name+"-"+version, "title", "{"+asLaTeX(cmp.Or(c.Title, name))+"}", "author", bibAuthors(authors),
		"version", asLaTeX(version), "note", asLaTeX("Software "+name+", version "+version), "url", asVerbatim(c.Doc))

	for _, cite := range c.Cite {
		doi, isDOI := strings.CutPrefix(cite, "doi:")
		if !isDOI {
			doi = ""
		}
		b.add(cite, cite, "howpublished", asLaTeX(cite), "doi", asVerbatim(doi), "url", CitationURL(cite))
	}
}

// addScript dates a script by its last job. Versions that would look the same share an entry.
func (b *bibliography) addScript(c *userapi.StudyCode, steps []userapi.Step, title string, authors []Author) {
	year := ""
	for _, step := range steps {
		if !step.Ended.IsZero() {
			year = max(year, step.Ended.UTC().Format("2006"))
		}
	}

	name, version := SplitRef(c.Ref)
	note := strings.Join(append([]string{"Script " + Label(c)}, commitsOf(steps)...), ", ")
	b.add(note+year, name+"-"+version, "title", "{"+asLaTeX(cmp.Or(title, Label(c)))+"}", "author", bibAuthors(authors),
		"year", year, "note", asLaTeX(note))
}

func bibAuthors(authors []Author) string {
	var names []string
	for _, a := range authors {
		switch {
		case a.Family != "" && a.Given != "":
			parts := []string{bibName(a.Family, 0), bibName(a.Given, 0)}
			if a.Suffix != "" {
				parts = slices.Insert(parts, 1, bibName(a.Suffix, 0))
			}
			names = append(names, strings.Join(parts, ", "))
		case a.IsOrganisation || a.Family != "":
			names = append(names, "{"+asLaTeX(a.Name)+"}")
		default:
			names = append(names, bibName(a.Name, 1))
		}
	}
	return strings.Join(names, " and ")
}

// bibName adds braces where BibTeX would split a name.
func bibName(name string, mostCommas int) string {
	if strings.Contains(name, " and ") || strings.Count(name, ",") > mostCommas {
		return "{" + asLaTeX(name) + "}"
	}
	return asLaTeX(name)
}

// CiteResult returns the citation of a public result as a sentence, and as a BibTeX entry.
func CiteResult(r *userapi.PublicResult, year int) (text, entry string) {
	var authors []Author
	for name := range strings.SplitSeq(r.Author, ";") {
		if name = strings.TrimSpace(name); name != "" {
			authors = append(authors, Author{Name: name})
		}
	}

	b := bibliography{isKnown: map[string]bool{}, keys: map[string]int{}}
	b.add(r.Job, r.Job, "title", "{"+asLaTeX(r.Title)+"}", "author", bibAuthors(authors), "year", fmt.Sprint(year),
		"howpublished", asLaTeX(r.Identifier), "url", asVerbatim(r.Identifier))
	text = fmt.Sprintf("%s (%d). %s. %s", r.Author, year, strings.TrimSuffix(r.Title, "."), r.Identifier)
	return text, b.entries[0]
}
