package state

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"consort/coordinator/command"
)

func TestSplitWords(t *testing.T) {
	tests := []struct {
		text string
		want []string
	}{
		{"", nil},
		{" -_/. ", nil},
		{"M31_r.fits m31", []string{"m31", "r", "fits"}},
		{"Über-Größe ΑΒ", []string{"über", "grösse", "αβ"}},
		{"Gro\u0308ße", []string{"grösse"}}, // as file names from a Mac can be
		{"ΑΝΔΡΟΜΕΔΑΣ ανδρομεδας", []string{"ανδρομεδασ"}},
		{"M３１", []string{"m31"}}, // wide digits
		{"北京大学2m", []string{"北", "京", "大", "学", "2m"}},
		{"a大", []string{"a", "大"}},
		{"a\xffb\x00c", []string{"a", "b", "c"}},
		{strings.Repeat("x", 33) + " " + strings.Repeat("é", 20), []string{strings.Repeat("x", 32), strings.Repeat("é", 16)}},
	}
	for _, test := range tests {
		if got := splitWords(test.text); !slices.Equal(got, test.want) {
			t.Errorf("%q: %q, want %q", test.text, got, test.want)
		}
	}
}

// TestStoredWords checks that index keys come from the stored words. A version with other rules for words must remove
// the keys that this one wrote.
func TestStoredWords(t *testing.T) {
	old := prefixWords(ListQuery{}).text("stored").newest(0).raw(jobID(1))
	if keys := indexKeys(&Job{Id: jobID(1), Label: "label", LabelWords: []string{"stored"}}); !slices.ContainsFunc(keys,
		func(k key) bool { return string(k) == string(old) }) {
		t.Errorf("no key for the stored word in %q", keys)
	}
}

// pages returns the jobs of all pages of a list, and the number of pages.
func (w *testStore) pages(q ListQuery) (found []string, pages int) {
	w.t.Helper()
	w.view(func(v *View) error {
		for {
			page, err := v.Page(q)
			if err != nil {
				return err
			}
			for _, j := range page.Jobs {
				found = append(found, j.Id)
			}
			pages++
			if q.Cursor = page.Next; page.Next == "" {
				return nil
			}
			if len(page.Jobs) > q.Limit {
				w.t.Fatalf("a page has %d jobs", len(page.Jobs))
			}
		}
	})
	return found, pages
}

func TestSearch(t *testing.T) {
	w := newTestStore(t).setUp()
	create := func(n int, owner, label string, inputs ...*command.Input) {
		c := createJob(n)
		c.Owner, c.Label, c.Inputs, c.Run = owner, label, inputs, false
		w.ok(c)
	}
	w.ok(&command.PublishDefinition{Name: "wide-fold", Version: "1", Digest: "d"})
	w.ok(&command.PublishDefinition{Name: "wide-fold", Version: "2", Digest: "e"})
	w.completed(1)
	create(2, "alice", "Andromeda, first run")
	create(3, "bob", "andromeda second")
	create(4, "alice", "folded", &command.Input{Name: "image", FileName: "M31_r.fits", Sha256: sha("m31"), Size: 1})
	create(5, "alice", "", &command.Input{Name: "image", Source: command.Input_URL, Url: "https://a/M33.fits",
		FileName: "M33.fits"})
	create(6, "alice", "to be archived")
	create(7, "alice", "to be deleted")
	create(8, "alice", "old name")
	create(9, "alice", "", &command.Input{Name: "more", Source: command.Input_PARAMETERS, FileName: "values", Sha256: sha("v")})
	other := createJob(10)
	other.Definition, other.Version, other.Digest = "wide-fold", "2", "e"
	w.ok(other)
	w.archive(6)
	w.ok(&command.DeleteJobs{Ids: []string{jobID(7)}})
	label := "new name"
	w.ok(&command.UpdateJob{Id: jobID(8), Label: &label, SetInputs: []*command.Input{
		{Name: "image", FileName: "late.fits", Sha256: sha("late"), Size: 1}}})

	tests := []struct {
		search string
		query  ListQuery
		want   []int
	}{
		{"andromeda", ListQuery{AllOwners: true}, []int{3, 2}},
		{"ANDRO", ListQuery{Owner: "alice"}, []int{2}},
		{"run andro", ListQuery{Owner: "alice"}, []int{2}},
		{"dromeda", ListQuery{AllOwners: true}, nil},
		{"andromeda third", ListQuery{AllOwners: true}, nil},
		{"andromeda", ListQuery{AllOwners: true, Phases: []string{"QUEUED"}}, nil},
		{"andromeda", ListQuery{AllOwners: true, Definition: "other"}, nil},
		{"m31_r.fits", ListQuery{Owner: "alice"}, []int{4}},
		{"fits", ListQuery{Owner: "alice"}, []int{8, 5, 4}},
		{sha("m31"), ListQuery{Owner: "alice"}, []int{4}},
		{sha("m31")[:9], ListQuery{Owner: "alice"}, []int{4}},
		{sha("m31")[:7], ListQuery{Owner: "alice"}, nil},
		{sha("answer1"), ListQuery{Owner: "alice"}, []int{1}},
		{strings.ToUpper(sha("plot")), ListQuery{AllOwners: true}, []int{1}},
		{sha("plot"), ListQuery{Owner: "bob"}, nil},
		{sha("v"), ListQuery{AllOwners: true}, nil},
		{jobID(3), ListQuery{AllOwners: true}, []int{3}},
		{jobID(3), ListQuery{Owner: "alice"}, nil},
		{jobID(7), ListQuery{Owner: "alice"}, nil},
		{jobID(0)[:8], ListQuery{Owner: "bob"}, []int{3}},
		{jobID(0)[:7], ListQuery{Owner: "bob"}, nil},
		{"archived", ListQuery{Owner: "alice"}, nil},
		{"archived", ListQuery{Owner: "alice", Phases: []string{"ARCHIVED"}}, []int{6}},
		{jobID(6), ListQuery{Owner: "alice"}, []int{6}},
		{jobID(6), ListQuery{Owner: "alice", Phases: []string{"ARCHIVED"}}, []int{6}},
		{jobID(6), ListQuery{Owner: "alice", Phases: []string{"QUEUED"}}, nil},
		{jobID(6), ListQuery{Owner: "bob"}, nil},
		{"archived " + jobID(6), ListQuery{Owner: "alice"}, []int{6}},
		{"fold", ListQuery{Owner: "alice"}, []int{10, 4}},
		{"wide-fold", ListQuery{Owner: "alice"}, []int{10}},
		{"fold", ListQuery{AllOwners: true, Definition: "probe"}, []int{4}},
		{"probe", ListQuery{AllOwners: true}, []int{9, 8, 5, 4, 3, 2, 1}},
		{"PROBE andromeda", ListQuery{AllOwners: true}, []int{3, 2}},
		{"probe", ListQuery{AllOwners: true, Definition: "wide-fold"}, nil},
		{"deleted", ListQuery{Owner: "alice"}, nil},
		{"old", ListQuery{Owner: "alice"}, nil},
		{"new late", ListQuery{Owner: "alice"}, []int{8}},
		{"?!", ListQuery{AllOwners: true}, nil},
		{"", ListQuery{AllOwners: true, Site: "obs"}, []int{1}},
	}
	for _, test := range tests {
		var want []string
		for _, n := range test.want {
			want = append(want, jobID(n))
		}
		q := test.query
		q.Search, q.Limit = test.search, 2
		if got, _ := w.pages(q); !slices.Equal(got, want) {
			t.Errorf("%q in %+v: %v, want %v", test.search, test.query, got, want)
		}
		q.Limit = 0
		if got := w.list(q); !slices.Equal(got, want) {
			t.Errorf("list of %q in %+v: %v, want %v", test.search, test.query, got, want)
		}
	}
}

// TestSearchArchivedByID checks that the id of an archived job finds it on the first page, however many there are.
func TestSearchArchivedByID(t *testing.T) {
	w := newTestStore(t).setUp()
	var batch []Entry
	for n := range maxPageReads + 10 {
		c := createJob(n)
		c.Run = false
		batch = append(batch, w.entry(command.New("", c)),
			w.entry(command.New("", &command.ArchiveJobs{Ids: []string{c.Id}, DueUs: maxTimeUs})))
	}
	if _, err := w.s.ApplyBatch(batch); err != nil {
		t.Fatal(err)
	}
	for _, phases := range [][]string{nil, {"ARCHIVED"}} {
		got, pages := w.pages(ListQuery{Owner: "alice", Search: jobID(3), Phases: phases, Limit: 50})
		if len(got) != 1 || pages != 1 {
			t.Errorf("%v: %v on %d pages", phases, got, pages)
		}
	}
}

// TestSearchCollection checks that the SHA-256 of a file in a collection finds its job, once it is a result.
func TestSearchCollection(t *testing.T) {
	w := newTestStore(t).setUp()
	epoch := w.running(1)
	files := []*command.File{{Output: "tiles", Path: "a.fits", Sha256: sha("tile"), Size: 4}}
	w.ok(&command.StageManifest{Job: jobID(1), Epoch: epoch, Site: "obs", Files: files})
	find := func(owner, search string, want ...string) {
		t.Helper()
		diff(t, want, w.list(ListQuery{Owner: owner, Search: search}))
	}
	find("alice", sha("tile"))
	c := w.staged(1, epoch)
	c.Manifest = &command.Manifest{Parts: 1, Hash: command.ManifestHash([][]byte{command.PartHash(files)}),
		Outputs: []*command.Output{{Id: "tiles", Collection: true}}}
	w.ok(&command.StageManifest{Job: jobID(1), Epoch: epoch, Site: "obs", Files: files}) // in place of that of staged
	w.ok(c)
	find("alice", sha("tile"), jobID(1))
	find("alice", sha("tile")[:9], jobID(1))
	find("alice", sha("tile")[:9]+" probe", jobID(1))
	find("bob", sha("tile"))
}

// TestSearchManyInputs checks that a job is found by each of its inputs.
func TestSearchManyInputs(t *testing.T) {
	w := newTestStore(t).setUp()
	c := createJob(1)
	for i := range MaxInputs {
		name := fmt.Sprintf("ngc891_r_%04d.fits", i)
		c.Inputs = append(c.Inputs,
			&command.Input{Name: "exposures", FileName: name, Sha256: sha(name), Size: 1, Upload: name})
	}
	w.ok(c)
	for _, in := range c.Inputs {
		for _, search := range []string{in.FileName, in.Sha256} {
			if got := w.list(ListQuery{Owner: "alice", Search: search}); len(got) != 1 {
				t.Errorf("%q: %d jobs", search, len(got))
			}
		}
	}
	w.ok(&command.DeleteJobs{Ids: []string{jobID(1)}})
}

// TestFrequentWords checks each way to find jobs: a word that few jobs have, one that many have, and the start of many
// different words.
func TestFrequentWords(t *testing.T) {
	w := newTestStore(t).setUp()
	const jobs = 2*maxSearchedKeys + 100
	var batch []Entry
	for n := range jobs {
		c := createJob(n)
		c.Label = fmt.Sprintf("survey n%04d", n)
		c.Run = n%2 == 0
		batch = append(batch, w.entry(command.New("", c)))
	}
	if _, err := w.s.ApplyBatch(batch); err != nil {
		t.Fatal(err)
	}
	tests := []struct {
		search   string
		phases   []string
		want     int
		maxPages int
	}{
		{"survey", nil, jobs, jobs/100 + 1},
		{"survey", []string{"PENDING"}, jobs / 2, jobs/100 + 1},
		{"survey n", nil, jobs, jobs/100 + 1},
		{"n", nil, jobs, jobs/100 + 1},
		{"n00", nil, 100, 1},
		{"survey n0000", nil, 1, 1},
		{"survey", []string{"HELD"}, 0, jobs/maxPageReads + 1},
		{jobID(0)[:8] + " n0001", nil, 1, 1},
		{jobID(0)[:8], []string{"QUEUED"}, jobs / 2, jobs/100 + 1},
	}
	for _, test := range tests {
		got, pages := w.pages(ListQuery{Owner: "alice", Search: test.search, Phases: test.phases, Limit: 100})
		if len(got) != test.want || pages > test.maxPages {
			t.Errorf("%q %v: %d jobs on %d pages, want %d on at most %d", test.search, test.phases, len(got), pages, test.want,
				test.maxPages)
		}
		if !slices.IsSortedFunc(got, func(a, b string) int { return strings.Compare(b, a) }) ||
			len(slices.Compact(got)) != test.want {
			t.Errorf("%q %v: not newest first, or repeated", test.search, test.phases)
		}
	}
}

// TestSearchStartOfManyWords checks a search that many words and many jobs match, but none of the newest jobs. Each
// page must be full, so no other jobs were read.
func TestSearchStartOfManyWords(t *testing.T) {
	w := newTestStore(t).setUp()
	const matching, limit = maxSearchedKeys/2 + 100, 100 // each job has two keys
	var batch []Entry
	var want []string
	for n := range matching + maxPageReads {
		c := createJob(n)
		c.Label = "night 8"
		if n < matching {
			c.Label = fmt.Sprintf("night 7%02d, field 7%d", n%100, n/500)
			want = append(want, c.Id)
		}
		batch = append(batch, w.entry(command.New("", c)))
	}
	if _, err := w.s.ApplyBatch(batch); err != nil {
		t.Fatal(err)
	}
	slices.Reverse(want)

	q := ListQuery{Owner: "alice", Search: "night 7", Limit: limit}
	got, pages := w.pages(q)
	diff(t, want, got)
	diff(t, matching/limit, pages)

	q.Limit, q.AfterUs = 0, w.head(jobID(10)).CreatedUs
	diff(t, want[:matching-11], w.list(q))
}
