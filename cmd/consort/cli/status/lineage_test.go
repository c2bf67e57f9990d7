package status

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func TestEarlierRuns(t *testing.T) {
	const (
		build   = "cc <m <k >mo >fo >exe; sim <exe >out; "
		partial = build + "edit m; cc <m <fo ?mo >mo >exe; sim <exe >out; "
		cache   = "f <raw >cache >out; f <cache >out; "
		bands   = "add:g <g >res; add:r <r <res >res; s <res >out; edit g; "
		fit     = "fit:A >chain; plot:A <chain >A; "
		nights  = "edit raw/0/a.dat; f <raw/1/a.dat <raw/2/a.dat >out; "
	)
	for _, c := range []struct{ events, text, commands string }{
		{partial + "edit k", "[fo] may be out of date: fo has data from before k changed", ""},
		{partial + "edit k; rm fo", "fo has data from before k changed", "cc sim"},
		{build + "cc", "[out] up to date", ""},
		{build + "cc; edit k", "again: exe, fo, mo", ""},
		{build + "cc; edit k; rm exe; rm fo; rm mo", "sim needs the deleted exe", "cc sim"},
		{cache + "edit notes", "[cache] left over", ""},
		{cache + "edit raw", "[out] may be out of date", ""},
		{"f <raw >old; f >out; edit raw", "[old] left over", ""},
		{"f <raw >c; " + strings.Repeat("f <c >c; ", 120) + "edit raw", "before raw changed", ""},
		{bands + "edit notes", "If add:g appends to existing files, delete these before you run the commands: res", "add:g add:r s"},
		{"add:g <g >a >b; add:r <r <a <b >a >b; edit g", "before you run the commands: a, b", "add:g add:r"},
		{bands + "add:g <g <res >res", "res must be deleted first", ""},
		{bands + "add:g <g <res >res; rm res", "res has data from before g changed", "add:g add:r s"},
		{"p:in >db; p:cal <gain <db >db; edit gain", "needs the original db", "p:in p:cal"},
		{"w <n >z/0 >z/1; edit n; w <n <z/1 >z/0 -z/1", "[z/0] up to date", ""},
		{"f:1 <p >x; f:2 ?x >x; edit p", "[x] up to date", ""},
		{fit + "fit:B >chain; plot:B <chain >B", "A was produced from fit:A, but its input chain now comes from fit:B", ""},
		{fit + "fit:B >chain", "[A] out of date: chain has changed", "plot:A"},
		{fit + "plot:B <chain >B; fit:B >chain; plot:B <chain >B", "chain has changed", "plot:A"},
		{nights + "edit raw/3/b.dat", "[out] up to date", ""},
		{nights + "edit raw/3/a.dat", "raw/3/a.dat is new", ""},
		{"f ?notes >out !blind !partial", "unknown: reads were not observed", ""},
		{"f ?notes >out !blind; edit notes", "unknown: notes has changed", "f"},
	} {
		w := newWorld(t)
		w.do(c.events)
		w.record.Prune(w.dir)
		r, lines := w.report()
		commands := strings.ReplaceAll(strings.Join(r.Commands, " "), "consort run ", "")
		if !strings.Contains(lines, c.text) || commands != c.commands {
			t.Errorf("%s\n%s\nand the commands %q; want %q and %q", c.events, lines, commands, c.text, c.commands)
		}
	}
}

// model knows the sources that have gone into each file. The source "edited" stands for all that have changed since.
type model map[string]map[string]bool

// next returns a random event. Each stage has two commands and two files. It mostly reads from itself and the earlier
// stages, and a command often repeats what it has done before.
func (m model) next(random *rand.Rand, earlier []string) string {
	source := fmt.Sprint("src", random.IntN(3))
	file := func(stage int) string { return fmt.Sprintf("f%d%d", stage, random.IntN(2)) }
	switch random.IntN(10) {
	case 0, 1:
		return "edit " + source
	case 2:
		return fmt.Sprintf("edit n%d/%c.dat", random.IntN(4), 'a'+random.IntN(2))
	case 3:
		return "rm " + file(random.IntN(3))
	case 4, 5:
		if earlier != nil {
			return earlier[random.IntN(len(earlier))]
		}
	}

	stage := random.IntN(3)
	event := fmt.Sprintf("s%d:%d <%s", stage, random.IntN(2), source)
	event += []string{"", "", " <n0/a.dat <n1/a.dat", " =n0/a.dat <n0/b.dat", " =n0/b.dat <n0/a.dat"}[random.IntN(5)]
	for _, from := range []int{random.IntN(stage + 1), random.IntN(3)} {
		event += " <" + file(from)
	}
	for range random.IntN(3) {
		event += " >" + file(stage)
	}
	return event
}

// play applies an event, and returns it without the reads of outputs that do not exist.
func (m model) play(event string) string {
	words := strings.Fields(event)
	switch words[0] {
	case "edit":
		for _, sources := range m {
			sources["edited"] = sources["edited"] || sources[words[1]]
		}
	case "rm":
		delete(m, words[1])
	}

	words = slices.DeleteFunc(words, func(word string) bool { return strings.HasPrefix(word, "<f") && m[word[1:]] == nil })
	sources := map[string]bool{}
	for _, word := range words[1:] {
		switch file := word[1:]; {
		case word[0] == '>':
			m[file] = maps.Clone(sources)
		case m[file] == nil:
			sources[file] = true
		default:
			for name, isUsed := range m[file] {
				sources[name] = sources[name] || isUsed
			}
		}
	}
	return strings.Join(words, " ")
}

// upToDate returns the files with that state, except those whose line names an assumption.
func upToDate(r *Report) (files []string) {
	for _, e := range r.Entries {
		if e.State == UpToDate && !strings.HasPrefix(e.Reason, "unless") {
			files = append(files, e.Files...)
		}
	}
	return files
}

// ignoresCycle reports whether breakCycles has warned.
func ignoresCycle(r *Report) bool {
	return strings.Contains(fmt.Sprint(r.Warnings), "which a later step writes")
}

// Each history is played at a site that observes reads, and at a blind one. Blind jobs receive all files, or only some.
// In some histories, the jobs of the second project change between both kinds of site.
func TestUpToDateMeansUnchangedSources(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	for round := range 80 {
		observed, blind := newWorld(t), newWorld(t)
		blind.isWithheld = func(string) bool { return random.IntN(3) < round%3 }
		m := model{}
		var events []string
		var played string
		for range 14 {
			event := m.play(m.next(random, events))
			events = append(events, event)
			observed.do(event)
			blind.isBlind = round%4 > 0 || random.IntN(2) == 0
			blind.do(event)
			played += fmt.Sprintf("%s (blind: %t); ", event, blind.isBlind)

			known, knownLines := observed.report()
			guessed, lines := blind.report()
			for _, file := range upToDate(known) {
				if m[file]["edited"] && !ignoresCycle(known) {
					t.Fatalf("%s\n%swant another state for %s, because a source has changed", played, knownLines, file)
				}
			}
			for _, file := range upToDate(guessed) {
				isWrong := m[file]["edited"] || !slices.Contains(upToDate(known), file)
				if isWrong && !ignoresCycle(guessed) {
					t.Fatalf("%s\nobserved:\n%sblind:\n%swant another state for %s at the blind site", played, knownLines, lines, file)
				}
			}
		}
	}
}
