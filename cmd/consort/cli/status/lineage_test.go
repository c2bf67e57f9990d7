package status

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"
)

func TestEarlierRuns(t *testing.T) {
	const (
		build   = "make <m <k >mo >fo >exe; sim <exe >out; "
		partial = build + "edit m; make <m <fo ?mo >mo >exe; sim <exe >out; "
		cache   = "f <raw >cache >out; f <cache >out; "
		bands   = "add:g <g >res; add:r <r <res >res; s <res >out; edit g; "
		fit     = "fit:A >chain; plot:A <chain >A; "
		nights  = "edit raw/0/a.dat; f <raw/1/a.dat <raw/2/a.dat >out; "
	)
	for _, c := range []struct{ events, text, commands string }{
		{partial + "edit k", "[fo] may be out of date: fo has data from before k changed", ""},
		{partial + "edit k; rm fo", "fo is missing", "make sim"},
		{build + "make", "[out] up to date", ""},
		{build + "make; edit k", "again: exe, fo, mo", ""},
		{build + "make; edit k; rm exe; rm fo; rm mo", "exe is missing", "make sim"},
		{cache + "edit notes", "[cache] left over", ""},
		{cache + "edit raw", "[out] may be out of date", ""},
		{"f <raw >old; f >out; edit raw", "[old] left over", ""},
		{"f <raw >c; " + strings.Repeat("f <c >c; ", 120) + "edit raw", "before raw changed", ""},
		{bands + "edit notes", "If add:g appends to an existing res", "add:g add:r s"},
		{bands + "add:g <g <res >res", "res must be deleted first", ""},
		{bands + "add:g <g <res >res; rm res", "res is missing", "add:g add:r s"},
		{"p:in >db; p:cal <gain <db >db; edit gain", "needs the original db", "p:in p:cal"},
		{"w <n >z/0 >z/1; edit n; w <n <z/1 >z/0 -z/1", "[z/0] up to date", ""},
		{"f:1 <p >x; f:2 ?x >x; edit p", "[x] up to date", ""},
		{fit + "fit:B >chain; plot:B <chain >B", "A was produced from fit:A, but its input chain now comes from fit:B", ""},
		{fit + "fit:B >chain", "chain now comes from fit:B", "plot:A"},
		{fit + "plot:B <chain >B; fit:B >chain; plot:B <chain >B", "chain has changed", "plot:A"},
		{nights + "edit raw/3/b.dat", "[out] up to date", ""},
		{nights + "edit raw/3/a.dat", "may be out of date: raw/3/a.dat is new", "f"},
		{"f ?notes >out !blind !partial", "unknown: reads were not observed", ""},
		{"f ?notes >out !blind; edit notes", "unknown: notes has changed", "f"},
	} {
		w := newWorld(t)
		w.do(c.events)
		w.record.Prune(w.dir)
		r, lines := w.report()
		lines += strings.Join(r.Warnings, "\n")
		commands := strings.ReplaceAll(strings.Join(r.Commands, " "), "consort run ", "")
		if !strings.Contains(lines, c.text) || commands != c.commands {
			t.Errorf("%s\n%s\nand the commands %q; want %q and %q", c.events, lines, commands, c.text, c.commands)
		}
	}
}

// model knows the sources that have gone into each file. The source "edited" stands for all that have changed since.
type model map[string]map[string]bool

// next returns a random event. Each stage has two commands and two files, and reads from itself and the earlier stages.
func (m model) next(random *rand.Rand) string {
	source := fmt.Sprint("src", random.IntN(4))
	if random.IntN(5) == 0 {
		for _, sources := range m {
			sources["edited"] = sources["edited"] || sources[source]
		}
		return "edit " + source
	}

	stage := random.IntN(3)
	event := fmt.Sprintf("s%d:%d <%s", stage, random.IntN(2), source)
	sources := map[string]bool{source: true}
	for range 2 {
		if file := fmt.Sprintf("f%d%d", random.IntN(stage+1), random.IntN(2)); m[file] != nil {
			event += " <" + file
			for name, isUsed := range m[file] {
				sources[name] = sources[name] || isUsed
			}
		}
	}
	for range random.IntN(3) {
		file := fmt.Sprintf("f%d%d", stage, random.IntN(2))
		event += " >" + file
		m[file] = maps.Clone(sources)
	}
	return event
}

func TestUpToDateMeansUnchangedSources(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	for range 60 {
		w := newWorld(t)
		m := model{}
		var events string
		for range 14 {
			event := m.next(random)
			events += event + "; "
			w.do(event)

			r, lines := w.report()
			if strings.Contains(fmt.Sprint(r.Warnings), "which a later step writes") { // see breakCycles
				continue
			}
			for _, e := range r.Entries {
				for _, file := range e.Files {
					if e.State == UpToDate && m[file]["edited"] {
						t.Fatalf("%s\n%swant another state for %s, because a source has changed", events, lines, file)
					}
				}
			}
		}
	}
}
