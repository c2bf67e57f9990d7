package helppage

import (
	"cmp"
	"fmt"
	"io/fs"
	"math"
	"path"
	"slices"
	"strings"
)

const (
	maxQuery = 500 // letters
	maxHits  = 20
)

// The score of a section is a sum of BM25 scores. TestQuestions shows what a change of these weights does.
const (
	saturation  = 0.9  // k1 of BM25
	lengthShare = 0.35 // b of BM25

	headingWeight = 3    // of a word in a heading; a word in the text has 1
	synonymWeight = 0.7  // of a word that the reader has not typed
	weakWeight    = 0.4  // of one of weakWords
	phraseWeight  = 0.25 // of a compound, or of two words in the reader's order
	passageWeight = 0.4  // of the best passage; it finds one row of a long table
	pageWeight    = 0.7  // of the whole page
	topicWeight   = 2    // of the page's title, its headings and its line in topics.txt
	outlineWeight = 0.5  // of a heading among these; the title has 1
	topWeight     = 0.5  // added to topicWeight for the top of a page, where a reader of its topic begins
	literalFactor = 2    // for a section that contains the query as it was typed
	cueFactor     = 1.2  // for the pages of the readers who ask in such words
	repeatFactor  = 0.7  // for each better hit on the same page
)

// audience is the readers of a folder.
type audience struct {
	readers string
	factor  float64  // puts the pages for users first among similar hits
	cues    []string // words that are typical of their questions
}

var audiences = map[string]audience{
	".":          {"For everybody", 0.95, nil},
	"users":      {"For users", 1, []string{"my"}},
	"authors":    {"For code authors", 0.93, authorCues},
	"sites":      {"For site administrators", 0.88, []string{"our", "we", "agent"}},
	"operators":  {"For operators", 0.88, []string{"our", "we", "server", "coordinator", "coordinators", "user", "users"}},
	"reference":  {"Reference", 0.85, authorCues},
	"developers": {"For developers", 0.6, nil},
}

var authorCues = []string{"my code", "my script", "my program", "my tool", "my definition"}

func (a audience) factorFor(query string) float64 {
	if slices.ContainsFunc(a.cues, func(cue string) bool { return containsLiteral(query, cue) }) {
		return a.factor * cueFactor
	}
	return a.factor
}

// searchIndex finds sections of the manual. It does not change.
type searchIndex struct {
	sections []*section
	synonyms map[string][]string

	ofTopics   corpus[*manualPage]
	ofPages    corpus[*manualPage]
	ofSections corpus[*section]
	ofPassages corpus[passage]
}

type passage struct {
	section *section
	number  int
}

func newSearchIndex(manual fs.FS) (*searchIndex, error) {
	pages, err := readManual(manual)
	x, topics := &searchIndex{synonyms: readSynonyms()}, readTopics()
	for _, p := range pages {
		title := analyse(p.title)
		x.ofTopics.add(p, title, 1)
		for _, topic := range topics[p.file] {
			x.ofTopics.add(p, analyse(topic), 1)
		}
		for _, s := range p.sections {
			x.sections = append(x.sections, s)
			heading := analyse(cmp.Or(s.heading, p.title))
			x.ofTopics.add(p, analyse(s.heading), outlineWeight)
			x.ofPages.add(p, heading, headingWeight)
			x.ofSections.add(s, heading, headingWeight)
			x.ofSections.add(s, title, 1)
			for _, topic := range topics[p.file+"#"+s.anchor] {
				x.ofSections.add(s, analyse(topic), headingWeight)
			}

			for i, text := range s.passages {
				body := analyse(text)
				x.ofPages.add(p, body, 1)
				x.ofSections.add(s, body, 1)
				x.ofPassages.add(passage{s, i}, body, 1)
			}
		}
	}
	return x, err
}

// analysed is a text as the index stores it.
type analysed struct{ terms, phrases []string }

func analyse(text string) analysed {
	stems := terms(text)
	return analysed{stems, phrases(text, stems)}
}

// corpus scores documents of one kind with BM25. The zero value is empty.
type corpus[D comparable] struct {
	counts      map[string]map[D]float64 // weighted, by term or phrase
	lengths     map[D]float64
	totalLength float64
}

func (c *corpus[D]) add(document D, text analysed, weight float64) {
	if c.counts == nil {
		c.counts, c.lengths = map[string]map[D]float64{}, map[D]float64{}
	}
	for _, term := range slices.Concat(text.terms, text.phrases) {
		if c.counts[term] == nil {
			c.counts[term] = map[D]float64{}
		}
		c.counts[term][document] += weight
	}
	c.lengths[document] += float64(len(text.terms))
	c.totalLength += float64(len(text.terms))
}

// queryPart is a term or a phrase of a query.
type queryPart struct {
	typed    string
	synonyms []string
	weight   float64
}

// terms returns the typed term and its synonyms, with the weight of each.
func (p queryPart) terms() map[string]float64 {
	all := map[string]float64{}
	for _, other := range p.synonyms {
		all[other] = p.weight * synonymWeight
	}
	all[p.typed] = p.weight
	return all
}

func (c *corpus[D]) scores(query []queryPart) map[D]float64 {
	n, sums := float64(len(c.lengths)), map[D]float64{}
	rarityOf := func(term string) float64 {
		found := float64(len(c.counts[term]))
		return math.Log(1 + (n-found+0.5)/(found+0.5))
	}

	for _, part := range query {
		best := map[D]float64{}
		for term, weight := range part.terms() {
			rarity := min(rarityOf(part.typed), rarityOf(term)) // a rare synonym must not beat the word that was typed
			for document, count := range c.counts[term] {
				halfSaturation := saturation * (1 - lengthShare + lengthShare*c.lengths[document]*n/c.totalLength)
				best[document] = max(best[document], weight*rarity*count/(count+halfSaturation))
			}
		}
		for document, score := range best {
			sums[document] += score
		}
	}
	return sums
}

func (x *searchIndex) parse(query string) (parts []queryPart) {
	text := analyse(query)
	words := word.FindAllString(strings.ToLower(query), -1)
	for i := 1; i < len(words); i++ { // "back up" and "log in" are also written as one word
		if joined := stem(words[i-1] + words[i]); len(words[i-1]) > 2 && x.ofTopics.counts[joined] != nil {
			text.terms = append(text.terms, joined)
		}
	}
	for _, term := range slices.Compact(slices.Sorted(slices.Values(text.terms))) {
		part := queryPart{term, x.synonyms[term], 1}
		if slices.Contains(weakWords(), term) {
			part.weight = weakWeight
		}
		parts = append(parts, part)
	}
	for _, phrase := range slices.Compact(slices.Sorted(slices.Values(text.phrases))) {
		parts = append(parts, queryPart{typed: phrase, weight: phraseWeight})
	}
	return parts
}

// match is a section that fits a query.
type match struct {
	*section
	passage string // that fits best
	score   float64
}

// search returns the sections that fit a query, the best first.
func (x *searchIndex) search(query string) (matches []match) {
	parts, literal := x.parse(query), literalOf(query)
	pages, sections, passages := x.ofPages.scores(parts), x.ofSections.scores(parts), x.ofPassages.scores(parts)
	topics := x.ofTopics.scores(parts)
	for _, s := range x.sections {
		m, best, factor := match{section: s}, 0.0, 1.0
		for i, text := range s.passages {
			score := passages[passage{s, i}]
			if (score > 0 || len(parts) == 0) && containsLiteral(text, literal) {
				score, factor = literalFactor*score+1, literalFactor
			}
			if i == 0 || score > best {
				m.passage, best = text, score
			}
		}
		if best+sections[s] == 0 && (s.heading != "" || topics[s.page] == 0) {
			continue
		}
		if len(s.passages) == 0 && s.heading == "" { // the page begins with a heading
			m.passage = s.page.firstPassage()
		}
		m.score = sections[s] + passageWeight*best + pageWeight*pages[s.page] + topicWeight*topics[s.page]
		if s.heading == "" {
			m.score += topWeight * topics[s.page]
		}
		m.score *= factor * audiences[path.Dir(s.page.file)].factorFor(query)
		matches = append(matches, m)
	}

	byScore := func(a, b match) int { return cmp.Compare(b.score, a.score) }
	slices.SortStableFunc(matches, byScore)
	better := map[*manualPage]float64{}
	for i, m := range matches {
		matches[i].score *= math.Pow(repeatFactor, better[m.page])
		better[m.page]++
	}
	slices.SortStableFunc(matches, byScore)
	return matches
}

// literalOf returns the text that a passage can contain as it is.
func literalOf(query string) string {
	return strings.ToLower(oneLine(strings.Trim(query, "\"'`?“” ")))
}

// containsLiteral reports whether a text contains literal, and not only as a part of a longer word or flag.
func containsLiteral(text, literal string) bool {
	isInWord := func(b byte) bool { return b == '-' || b == '_' || 'a' <= b && b <= 'z' || '0' <= b && b <= '9' }
	text = " " + strings.ToLower(text) + " "
	for from := 0; literal != ""; {
		i := strings.Index(text[from:], literal)
		if i < 0 {
			break
		}
		if from += i + 1; !isInWord(text[from-2]) && !isInWord(text[from-1+len(literal)]) {
			return true
		}
	}
	return false
}

// searchForm is the form on each page of the manual.
type searchForm struct{ URL, Query string }

// searchPage is the answer to a query, ready to show.
type searchPage struct {
	Form searchForm
	Note string
	Hits []hit
}

type hit struct {
	URL, Title, Heading, Readers string
	Snippet                      []snippetPart
}

type snippetPart struct {
	Text    string
	IsMatch bool
}

// answer searches the manual. index is the path of /help.
func (x *searchIndex) answer(query, index string) *searchPage {
	p := new(searchPage)
	if letters := []rune(query); len(letters) > maxQuery {
		query, p.Note = string(letters[:maxQuery]), fmt.Sprintf("Only the first %d characters were searched for. ", maxQuery)
	}
	p.Form = searchForm{index, query}

	matches, parts := x.search(query), x.parse(query)
	if len(matches) == 0 {
		p.Note += "Nothing was found. Try other words, or look through the list of all help pages."
	} else if len(matches) > maxHits {
		p.Note += fmt.Sprintf("The best %d of %d sections:", maxHits, len(matches))
		matches = matches[:maxHits]
	}
	for _, m := range matches {
		p.Hits = append(p.Hits, hit{
			URL:     addressOf(index, m.page.file, m.anchor),
			Title:   m.page.title,
			Heading: m.heading,
			Readers: audiences[path.Dir(m.page.file)].readers,
			Snippet: snippet(m.passage, parts),
		})
	}
	return p
}

// snippet returns the words of a passage among which most fit the query.
func snippet(passage string, query []queryPart) (parts []snippetPart) {
	const length, lead = 40, 5 // words
	words := strings.Fields(passage)
	fits := make([]bool, len(words))
	for i, w := range words {
		fits[i] = slices.ContainsFunc(terms(w), func(term string) bool {
			return slices.ContainsFunc(query, func(p queryPart) bool { return p.typed == term || slices.Contains(p.synonyms, term) })
		})
	}

	start, most := 0, 0
	for i := range words {
		from, count := max(0, min(i-lead, len(words)-length)), 0
		for _, isMatch := range fits[from:min(from+length, len(words))] {
			if isMatch {
				count++
			}
		}
		if fits[i] && count > most {
			start, most = from, count
		}
	}

	end := min(start+length, len(words))
	if start > 0 {
		parts = append(parts, snippetPart{Text: "… "})
	}
	for i := start; i < end; i++ {
		parts = append(parts, snippetPart{words[i] + " ", fits[i]})
	}
	if end < len(words) {
		parts = append(parts, snippetPart{Text: "…"})
	}
	return parts
}
